/**
 * Keeps a gateway's plan and device key unchanged while its cluster merges into another one. A peer that has just moved
 * knows no networks, devices or failovers, so it would interrupt all traffic and discard its failover's key.
 */
import type { Clock } from "../base/host/clock.ts";

/** Bounds the time during which a removal in the new cluster does not reach this host's data plane. */
const HOLD_LIMIT_MS = 60_000;

export class MoveHold {
  readonly #clock: Clock;
  readonly #sources: (() => unknown)[] = [];
  #held: { readonly values: readonly unknown[]; readonly isOver: () => boolean } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isHolding(): boolean {
    return this.#held?.isOver() === false;
  }

  /** Returns a function that calls `source`, except during a hold: it then returns the value from before the move. */
  around<T>(source: () => T): () => T {
    const index = this.#sources.push(source) - 1;
    return () => {
      if (this.#held?.isOver()) this.#held = undefined;
      return this.#held === undefined ? source() : (this.#held.values[index] as T);
    };
  }

  /** Holds the present values until `hasSynced` returns true, and for at most a minute. Holds nothing if `move` throws. */
  during(move: () => void, hasSynced: () => boolean): void {
    const values = this.#sources.map((source) => source());
    const endsAtMs = this.#clock.elapsedMs() + HOLD_LIMIT_MS;
    this.#held = { values, isOver: () => false };
    try {
      move();
    } catch (error) {
      this.#held = undefined;
      throw error;
    }
    this.#held = { values, isOver: () => this.#clock.elapsedMs() >= endsAtMs || hasSynced() };
  }
}
