/** An error may list every address and relay, so it is cut to this length. */
const MAX_ERROR_LENGTH = 1_000;

/** What is known about the absence of all links to a peer. Pure. */
export class Outage {
  #since: number | undefined;
  #reason: string | undefined;
  #patienceMs = 0;

  get reason(): string | undefined {
    return this.#reason?.slice(0, MAX_ERROR_LENGTH);
  }

  /** Whether the peer may just be out of reach for a moment. */
  mayEndSoon(nowMs: number): boolean {
    return this.#since === undefined || nowMs - this.#since < this.#patienceMs;
  }

  /**
   * Notes a lost link or a failed dial.
   * @param patienceMs how long after its start an outage with this cause may still end soon.
   */
  note(reason: string, patienceMs: number, nowMs: number): void {
    this.#since ??= nowMs;
    this.#reason = reason;
    this.#patienceMs = patienceMs;
  }

  /** Notes that a link is up. */
  end(): void {
    this.#since = undefined;
  }
}
