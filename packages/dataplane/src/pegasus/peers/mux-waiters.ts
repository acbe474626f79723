import type { Clock } from "../flows/clock.ts";
import type { Mux } from "../flows/mux.ts";

/** The flows that wait for a peer's first link. */
export class MuxWaiters {
  readonly #clock: Clock;
  /** Each function removes itself when it is called. */
  readonly #answers = new Set<(mux: Mux | undefined) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#answers.size;
  }

  /** Calls `take` once: with the next answer, or with `undefined` after `waitMs`. */
  add(waitMs: number, take: (mux: Mux | undefined) => void): void {
    const answer = (result: Mux | undefined): void => {
      cancel();
      if (this.#answers.delete(answer)) take(result);
    };
    const cancel = this.#clock.after(waitMs, () => answer(undefined));
    this.#answers.add(answer);
  }

  answer(mux: Mux | undefined): void {
    for (const answer of [...this.#answers]) answer(mux);
  }
}
