/**
 * The application's copy of an item. The application may modify the copy before it calls `put`; a collection that finds the
 * copy modified makes a new one.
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

export class ItemCopy {
  readonly item: Item<unknown> | InvalidItem;
  /** The item's fields, as they were made. */
  readonly id: string;
  readonly by: string;
  readonly value: unknown;
  readonly isValid: boolean;
  readonly #atMs: number;
  /** Absent for a value that cannot be modified. */
  readonly #snapshot: Snapshot | undefined;

  constructor(item: Item<unknown> | InvalidItem) {
    this.item = item;
    this.id = item.id;
    this.by = item.by;
    this.value = item.value;
    this.isValid = !("complaint" in item);
    this.#atMs = item.at.getTime();
    this.#snapshot = typeof item.value === "object" ? new Snapshot(item.value) : undefined;
  }

  get isValueChanged(): boolean {
    return this.#snapshot?.isIntact === false;
  }

  /** True if the application has modified the value, or has added, deleted or changed a field of the item itself. */
  get isChanged(): boolean {
    const { id, by, value, at } = this.item;
    const hasFields = id === this.id && by === this.by && Object.is(value, this.value) && Object.is(+at, this.#atMs);
    return !hasFields || Object.keys(this.item).length !== (this.isValid ? 4 : 5) || this.isValueChanged;
  }
}
