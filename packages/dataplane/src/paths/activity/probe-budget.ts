import { PROBE_BUDGET_TIMING } from "../../base/timing/activity.ts";

/**
 * Keeps the cost of the probes to one peer proportional to the users' traffic with that peer. Each purpose has its own
 * share, so that no purpose starves another. A path without traffic earns nothing, and gets only the probes that
 * docs/reference/dataplane.md lists for an idle path. Pure.
 */

/** A probe of the loss and its answer on the wire. */
export const PROBE_BYTES = 160;

/** What each purpose may cost in the long run, as a multiple of the users' bytes. */
const SHARE = {
  /** The routine probes of the loss, and its bursts and tests. Only sent bytes earn them. */
  routine: 0.1,
  borrowed: 0.25,
  /** The probes that let a metered path fail over within a second, and single checks of a path and its MTU. */
  watch: 1,
  checks: 1,
  /**
   * The fast probes of uplinks. Proxied TCP earns few, because its links detect a dead uplink by themselves. Tunnelled
   * traffic earns many, because a call has no other protection.
   */
  uplinks: { links: 0.15, tunnel: 10, meteredTunnel: 1 },
} as const;

/** The tunnel's traffic is reported twice a second. This much credit spreads the probes over the time in between. */
const MOST_ROUTINE_PROBES = 12;
/** A burst is an advance on future traffic. Its size is proportional to the traffic's rate, within these bounds. */
const BURST_PROBES = { perBytePerMs: 300, fewest: 25, most: 500 } as const;
/** The credit for checks that a path begins with and can save up, and the debt that it can run up. */
const CHECK_BYTES = { most: 12_000, least: -4_000 } as const;

/** The users' bytes on the wire. */
export interface Earnings {
  readonly carrier: "links" | "tunnel";
  readonly sent: number;
  readonly received: number;
}

export class ProbeBudget {
  #routineProbes = 0;
  #owedProbes = 0;
  #checkBytes: number = CHECK_BYTES.most;
  readonly #sent = new MovingRate(PROBE_BUDGET_TIMING.rateMs.fast);
  readonly #forUplinks = new MovingRate(PROBE_BUDGET_TIMING.rateMs.fast);
  readonly #forWatch = new MovingRate(PROBE_BUDGET_TIMING.rateMs.slow);

  earn({ carrier, sent, received }: Earnings, isMetered: boolean, now: number): void {
    const probes = sent / PROBE_BYTES;
    this.#routineProbes = Math.min(MOST_ROUTINE_PROBES, this.#routineProbes + probes * SHARE.routine);
    this.#owedProbes = Math.max(0, this.#owedProbes - probes * SHARE.borrowed);
    this.#sent.add(sent, now);
    const bytes = sent + received;
    this.#checkBytes = Math.min(CHECK_BYTES.most, this.#checkBytes + bytes * SHARE.checks);
    this.#forWatch.add(bytes * SHARE.watch, now);
    this.#forUplinks.add(bytes * SHARE.uplinks[carrier === "tunnel" && isMetered ? "meteredTunnel" : carrier], now);
  }

  /** The recent rate at which users send. */
  bytesPerMs(now: number): number {
    return this.#sent.bytesPerMs(now);
  }

  /** The rate that the probes of uplinks may have now, in bytes per millisecond. */
  uplinkAllowance(now: number): number {
    return this.#forUplinks.bytesPerMs(now);
  }

  /** The rate that the close watch of a metered path may have now, in bytes per millisecond. */
  watchAllowance(now: number): number {
    return this.#forWatch.bytesPerMs(now);
  }

  get hasCheck(): boolean {
    return this.#checkBytes > 0;
  }

  spendOnCheck(bytes: number): void {
    this.#checkBytes = Math.max(CHECK_BYTES.least, this.#checkBytes - bytes);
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

/** An exponentially weighted moving average of a rate. Its integral over time equals the bytes that were added. Pure. */
class MovingRate {
  readonly #timeConstantMs: number;
  #bytesPerMs = 0;
  #at = 0;

  constructor(timeConstantMs: number) {
    this.#timeConstantMs = timeConstantMs;
  }

  add(bytes: number, now: number): void {
    this.#bytesPerMs = this.bytesPerMs(now) + bytes / this.#timeConstantMs;
    this.#at = now;
  }

  bytesPerMs(now: number): number {
    return this.#bytesPerMs * Math.exp((this.#at - now) / this.#timeConstantMs);
  }
}
