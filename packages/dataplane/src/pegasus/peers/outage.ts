import * as TIMERS from "../flows/timers.ts";

/** An error may list every address and relay, so it is cut to this length. */
const MAX_ERROR_LENGTH = 1_000;

/** What is known about the absence of all links to a peer. Pure. */
export class Outage {
  #since: number | undefined;
  #reason: string | undefined;
  #isRefused = false;

  get reason(): string | undefined {
    return this.#reason?.slice(0, MAX_ERROR_LENGTH);
  }

  /**
   * Whether the peer may just be out of reach for a moment. It is not if its host refuses the link's port, or if open
   * flows have already been given up.
   */
  mayEndSoon(nowMs: number): boolean {
    return !this.#isRefused && nowMs - (this.#since ?? nowMs) < TIMERS.sessionResumeMs;
  }

  /**
   * Notes a lost link or a failed dial.
   * @param isRefused whether the peer's host has refused the connection.
   */
  note(reason: string, isRefused: boolean, nowMs: number): void {
    this.#since ??= nowMs;
    this.#reason = reason;
    this.#isRefused = isRefused;
  }

  /** Notes that a link is up. */
  end(): void {
    this.#since = undefined;
    this.#isRefused = false;
  }
}
