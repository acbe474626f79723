import { TokenBucket } from "@arctic/core/internal/base";
import type { Clock } from "../flows/clock.ts";

/**
 * A retry budget for the dials that no flow waits for. It bounds the cost of absent peers, whatever their number. The peer with the
 * fewest failures goes first, so a short outage of one peer does not wait behind a long outage of hundreds.
 */

export const RETRIES_PER_SECOND = 5;
/** This many retries may start at once after a quiet time. */
export const RETRY_BURST = 32;
/** Peers with at least this many failures take turns. */
const MANY_FAILURES = 8;
const INTERVAL_MS = 1000 / RETRIES_PER_SECOND;

/** Returns `false` if no dial was needed. Such a retry does not spend any budget. */
type Retry = () => unknown;

export class RetryQueue {
  readonly #clock: Clock;
  /** One queue for each number of failures, oldest retry first. */
  readonly #waiting = Array.from({ length: MANY_FAILURES + 1 }, () => new Set<Retry>());
  readonly #budget = new TokenBucket(RETRY_BURST, 1 / INTERVAL_MS);
  #isPaused = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `dial` after `delayMs`, or later if the budget is spent. Returns a function that cancels it. */
  after(delayMs: number, failures: number, dial: Retry): () => void {
    const queue = this.#waiting[Math.min(failures, MANY_FAILURES)];
    const cancel = this.#clock.after(delayMs, () => {
      queue?.add(dial);
      this.#run();
    });
    return () => {
      cancel();
      queue?.delete(dial);
    };
  }

  #run(): void {
    while (!this.#isPaused) {
      const queue = this.#waiting.find(({ size }) => size > 0);
      const [dial] = queue ?? [];
      if (dial === undefined) return;
      if (this.#budget.waitMs(1, this.#clock.nowMs()) > 0) {
        this.#pause();
        return;
      }
      queue?.delete(dial);
      if (dial() !== false) this.#budget.add(-1);
    }
  }

  #pause(): void {
    this.#isPaused = true;
    this.#clock.after(INTERVAL_MS, () => {
      this.#isPaused = false;
      this.#run();
    });
  }
}
