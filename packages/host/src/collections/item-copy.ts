/**
 * The application's copy of an item. The application may modify the copy before it calls `put`; the next `get` or
 * `list` then returns the saved value again. Only a value that has been read can have been modified, so `list` checks
 * only those values.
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

/** An item's hidden method that lends its contents. */
const LEND = Symbol("lend");

/** All items share these accessors, and therefore their hidden class. */
const ACCESSORS = { value: accessorOf("value"), at: accessorOf("at"), complaint: accessorOf("complaint") };

function accessorOf(
  name: string,
): PropertyDescriptor & ThisType<{ [LEND](toAssign: boolean): Record<string, unknown> }> {
  return {
    enumerable: true,
    configurable: true,
    get() {
      return this[LEND](false)[name];
    },
    set(value: unknown) {
      this[LEND](true)[name] = value;
    },
  };
}

export class ItemCopy {
  /** An object whose `value` and `at` are accessors. */
  readonly item: Item<unknown> | InvalidItem;
  /** The item's saved `id` and `by`. */
  readonly id: string;
  readonly by: string;
  readonly isValid: boolean;
  readonly #make: () => Item<unknown> | InvalidItem;
  readonly #onLend: (copy: ItemCopy) => void;
  #contents: Item<unknown> | InvalidItem;
  /** The state in which `#contents` was made: its value, and the time in its date. */
  #snapshot: Snapshot;
  readonly #atMs: number;
  #isAssigned = false;
  #isLent = false;

  /**
   * @param make returns a new copy of the saved item.
   * @param onLend is called at the first read, and at the first read after each `takeBack`.
   */
  constructor(make: () => Item<unknown> | InvalidItem, onLend: (copy: ItemCopy) => void) {
    this.#make = make;
    this.#onLend = onLend;
    const first = make();
    this.#contents = first;
    this.#snapshot = new Snapshot(first.value);
    this.#atMs = first.at.getTime();
    this.id = first.id;
    this.by = first.by;
    this.isValid = !("complaint" in first);
    const item: Record<string, unknown> = { id: first.id };
    Object.defineProperty(item, "value", ACCESSORS.value).by = first.by;
    Object.defineProperty(item, "at", ACCESSORS.at);
    if (!this.isValid) Object.defineProperty(item, "complaint", ACCESSORS.complaint);
    Object.defineProperties(item, {
      [LEND]: { value: (toAssign: boolean) => this.#lend(toAssign) },
      [INSPECT]: { value: withoutGetters },
    });
    this.item = item as unknown as Item<unknown>;
  }

  /** True if the application has added a property to the item itself, deleted a property, or replaced `id` or `by`. */
  get isMarked(): boolean {
    const { item } = this;
    return Object.keys(item).length !== (this.isValid ? 4 : 5) || item.id !== this.id || item.by !== this.by;
  }

  /** True if the application has read the copy and modified it. The modified copy must no longer be listed. */
  get isChanged(): boolean {
    return this.#isLent && !this.#isIntact();
  }

  /** Notes that the copy was found unchanged. It needs no further check until it is read again. */
  takeBack(): void {
    this.#isLent = false;
  }

  #isIntact(): boolean {
    return !this.#isAssigned && Object.is(this.#contents.at.getTime(), this.#atMs) && this.#snapshot.isIntact;
  }

  #lend(toAssign: boolean): Item<unknown> {
    if (!this.#isLent) {
      // An earlier reader may have kept the value and modified it since, so check it before lending it again.
      if (!this.#isIntact()) {
        this.#contents = this.#make();
        this.#snapshot = new Snapshot(this.#contents.value);
      }
      this.#isLent = true;
      this.#onLend(this);
    }
    this.#isAssigned ||= toAssign;
    return this.#contents;
  }
}

function withoutGetters(this: Item<unknown>): Item<unknown> {
  return { ...this };
}
