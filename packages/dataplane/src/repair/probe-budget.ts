/** Keeps the cost of a path's probes proportional to its traffic. A path without traffic earns no probes. Pure. */

/** A probe and its answer on the wire. */
export const PROBE_BYTES = 160;

/** The shares of the traffic that routine probes, and all other probes, may cost in the long run. */
const SHARE = { routine: 0.1, borrowed: 0.25 } as const;
/** The tunnel's traffic is reported twice a second. This much credit spreads the probes over the time in between. */
const MOST_ROUTINE_PROBES = 12;
/** A burst is an advance on future traffic. Its size is proportional to the traffic's rate, within these bounds. */
const BURST_PROBES = { perBytePerMs: 300, fewest: 25, most: 500 } as const;
/** The time constant of the moving average of the rate. */
const RATE_MS = 2_000;

export class ProbeBudget {
  #routineProbes = 0;
  #owedProbes = 0;
  #rate = { bytesPerMs: 0, at: 0 };

  /** Credits the budget for bytes of user traffic on the path. */
  earn(bytes: number, now: number): void {
    const probes = bytes / PROBE_BYTES;
    this.#routineProbes = Math.min(MOST_ROUTINE_PROBES, this.#routineProbes + probes * SHARE.routine);
    this.#owedProbes = Math.max(0, this.#owedProbes - probes * SHARE.borrowed);
    this.#rate = { bytesPerMs: this.bytesPerMs(now) + bytes / RATE_MS, at: now };
  }

  /** The recent rate of the users' traffic. */
  bytesPerMs(now: number): number {
    return this.#rate.bytesPerMs * Math.exp((this.#rate.at - now) / RATE_MS);
  }

  get hasRoutineProbe(): boolean {
    return this.#routineProbes >= 1;
  }

  /** The number of probes that a burst may have now. Zero if they would be too few to find a loss. */
  burstProbes(now: number): number {
    const probes = Math.floor(this.#advance(now) - this.#owedProbes);
    return probes < BURST_PROBES.fewest ? 0 : probes;
  }

  /** Whether the budget allows a headroom retest. Retests may borrow as much again as a burst. */
  mayRetest(now: number): boolean {
    return this.#owedProbes < 2 * this.#advance(now);
  }

  spendRoutineProbe(): void {
    this.#routineProbes -= 1;
  }

  /** Charges the cost of a burst's probe, or of a train of the headroom test. */
  borrow(bytes: number): void {
    this.#owedProbes += bytes / PROBE_BYTES;
  }

  #advance(now: number): number {
    return Math.min(BURST_PROBES.most, this.bytesPerMs(now) * BURST_PROBES.perBytePerMs);
  }
}
