import type { Clock } from "../flows/clock.ts";
import type { Mux } from "../flows/mux.ts";

/** The flows that wait for a peer's first link. */
export class MuxWaiters {
  readonly #clock: Clock;
  /** Each function removes itself when it is called. */
  readonly #isUrgentByAnswer = new Map<(mux: Mux | undefined) => void, boolean>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#isUrgentByAnswer.size;
  }

  get isUrgent(): boolean {
    return [...this.#isUrgentByAnswer.values()].includes(true);
  }

  /** Calls `take` once: with the next answer, or with `undefined` after `waitMs`. */
  add(waitMs: number, take: (mux: Mux | undefined) => void, isUrgent: boolean): void {
    const answer = (result: Mux | undefined): void => {
      cancel();
      if (this.#isUrgentByAnswer.delete(answer)) take(result);
    };
    const cancel = this.#clock.after(waitMs, () => answer(undefined));
    this.#isUrgentByAnswer.set(answer, isUrgent);
  }

  answer(mux: Mux | undefined): void {
    for (const answer of [...this.#isUrgentByAnswer.keys()]) answer(mux);
  }
}
