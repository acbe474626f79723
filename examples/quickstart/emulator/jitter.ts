/** Delays packets by varying times that no queue causes. Pure: the caller passes the time, and the source of randomness. */

export interface Disorder {
  /** The longest added delay. */
  readonly jitterMs: number;
  /** The share of the packets that later packets overtake. */
  readonly reorderPercent: number;
}

const CHANGE_EVERY_MS = 10;
const LONGEST_LATENESS_MS = 10;

/** The jitter of one direction. */
export class Jitter {
  readonly #disorder: Disorder;
  readonly #random: () => number;
  #addedMs = 0;
  #changesAt = 0;
  #lastAt = 0;

  constructor(disorder: Disorder, random: () => number) {
    this.#disorder = disorder;
    this.#random = random;
  }

  /** Returns when a packet arrives that would otherwise arrive at `dueAt`. It overtakes no earlier packet. */
  delay(dueAt: number): number {
    if (dueAt >= this.#changesAt) {
      this.#addedMs = this.#random() * this.#disorder.jitterMs;
      this.#changesAt = dueAt + CHANGE_EVERY_MS;
    }
    this.#lastAt = Math.max(this.#lastAt, dueAt + this.#addedMs);
    return this.#lastAt;
  }

  /** Returns the further delay of a packet that is overtaken, and 0 for any other packet. */
  lateness(): number {
    return this.#random() * 100 < this.#disorder.reorderPercent ? this.#random() * LONGEST_LATENESS_MS : 0;
  }
}
