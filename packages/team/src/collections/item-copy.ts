/**
 * The application's copy of an item. The application may modify the copy before it calls `put`; the next `get` or
 * `list` then returns the saved value again. Only a copy that has been read can have been modified, so `list` checks
 * only those copies.
 */
import { Snapshot } from "./snapshot.ts";

/** An item of a collection. */
export interface Item<Value> {
  readonly id: string;
  readonly value: Value;
  /** The member that last changed the item. */
  readonly by: string;
  readonly at: Date;
}

/** An item that this device's schema refuses. Its value is the stored JSON. */
export interface InvalidItem extends Item<unknown> {
  /** The schema's error message for the value. */
  readonly complaint: string;
}

/** Without this method, Node, Bun and Deno print `[Getter]` in place of a value. */
const INSPECT = Symbol.for("nodejs.util.inspect.custom");

export class ItemCopy {
  /** A frozen object whose `value` and `at` are getters. */
  readonly item: Item<unknown> | InvalidItem;
  readonly #make: () => Item<unknown> | InvalidItem;
  readonly #onLend: () => void;
  #snapshot: Snapshot<Item<unknown> | InvalidItem>;
  #isLent = false;

  /**
   * @param make returns a new copy of the saved item.
   * @param onLend is called at the first read, and at the first read after each `takeBack`.
   */
  constructor(make: () => Item<unknown> | InvalidItem, onLend: () => void) {
    this.#make = make;
    this.#onLend = onLend;
    this.#snapshot = new Snapshot(make());
    const first = this.#snapshot.value;
    const lend = () => this.#lend();
    const item = {
      id: first.id,
      get value() {
        return lend().value;
      },
      by: first.by,
      get at() {
        return lend().at;
      },
      ...("complaint" in first ? { complaint: first.complaint } : {}),
    };
    this.item = Object.freeze(Object.defineProperty(item, INSPECT, { value: withoutGetters }));
  }

  /** True if the application has read the copy and modified it. The modified copy must no longer be listed. */
  get isChanged(): boolean {
    return this.#isLent && !this.#snapshot.isIntact;
  }

  /** Notes that the copy was found unchanged. It needs no further check until it is read again. */
  takeBack(): void {
    this.#isLent = false;
  }

  #lend(): Item<unknown> {
    if (!this.#isLent) {
      // An earlier reader may have kept the value and modified it since, so check it before lending it again.
      if (!this.#snapshot.isIntact) this.#snapshot = new Snapshot(this.#make());
      this.#isLent = true;
      this.#onLend();
    }
    return this.#snapshot.value;
  }
}

function withoutGetters(this: Item<unknown>): Item<unknown> {
  return { ...this };
}
