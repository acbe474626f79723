import type { LiveRecord, PeerId } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { type Change, winnerOf } from "./change.ts";
import { itemIdOf } from "./item-id.ts";
import { compareRanks, isDeletion, stampOf, timeOf, valueIn } from "./item-record.ts";
import { validate } from "./schema.ts";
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
  /** What the schema says about the value. */
  readonly complaint: string;
}

/** One device's record of an item. */
export interface Entry extends Change {
  readonly id: string;
  readonly by: string;
  readonly record: LiveRecord;
  /** The item as the application last got it. */
  given?: Snapshot<Item<unknown> | InvalidItem>;
}

export interface ItemsOptions {
  readonly schema: StandardSchemaV1;
  /** Whether each member has items of its own, so that two members may use one id. */
  readonly isPerMember: boolean;
  readonly memberOf: (device: PeerId) => string;
  readonly mayWrite: (member: string) => boolean;
  /** Whether the node holds this very record. */
  readonly isHeld: (record: LiveRecord) => boolean;
}

/**
 * The items that follow from the records of a collection. Each record has one writer, a device. An item is the winner among the records
 * under its id, whatever the schema says. So all devices with the same records agree on it.
 */
export class Items {
  readonly #options: ItemsOptions;
  #entriesByItem = new Map<string, Entry[]>();
  /** The entries that count and have a value, in the order of the list. */
  #winners: readonly Entry[] | undefined;
  #valid: readonly Item<unknown>[] = [];
  #invalid: readonly InvalidItem[] = [];

  constructor(options: ItemsOptions) {
    this.#options = options;
  }

  /** Applies a record that became current. True if the items may have changed. */
  apply(record: LiveRecord): boolean {
    const entry = this.#entryOf(record);
    if (entry === undefined) return false;
    const before = this.#entryAt(entry);
    // The news of a record may come after that of its successor.
    const isOutdated = before && (compareRanks(before.record, record) || before.version - entry.version) > 0;
    if (before?.record === record || (isOutdated && !this.#options.isHeld(record))) return false;
    this.#add(entry);
    return true;
  }

  /** The winner of an item, if this record has taken its place in the node. */
  winnerReplacedBy(record: LiveRecord): Entry | undefined {
    const entry = this.#options.isHeld(record) ? this.#entryOf(record) : undefined;
    const winner = entry && winnerOf(this.entriesOf(entry.id, entry.by));
    return entry && winner && winner.record !== record && isSameKey(winner, entry) ? winner : undefined;
  }

  /** Replaces all records. True if the items have changed. */
  reload(records: readonly LiveRecord[]): boolean {
    const before = new Set(this.#winners ?? this.#unsortedWinners());
    const known = new Map([...this.#entriesByItem.values()].flat().map((entry) => [entry.record, entry]));
    this.#entriesByItem = new Map();
    this.#winners = undefined;
    for (const record of records) {
      const same = known.get(record);
      const entry = same?.by === this.#options.memberOf(record.owner as PeerId) ? same : this.#entryOf(record);
      if (entry !== undefined) this.#add(entry);
    }
    const after = this.#unsortedWinners();
    return after.length !== before.size || after.some((entry) => !before.has(entry));
  }

  /** The records of an item that count. */
  entriesOf(id: string, member: string): readonly Entry[] {
    return this.#counted(this.#entriesByItem.get(this.#keyOf(id, member)) ?? []);
  }

  get(id: string, member: string): Item<unknown> | undefined {
    const winner = winnerOf(this.entriesOf(id, member));
    const item = winner === undefined || isDeletion(winner.record) ? undefined : this.#itemOf(winner);
    return item === undefined || "complaint" in item ? undefined : item;
  }

  /** The items that fit the schema, in the order of their ids. Returns the same list until something changes. */
  list(): readonly Item<unknown>[] {
    const items = this.#all().filter((item) => !("complaint" in item));
    if (!isSameList(items, this.#valid)) this.#valid = items;
    return this.#valid;
  }

  /** As `list`, for the other items. */
  invalid(): readonly InvalidItem[] {
    const items = this.#all().filter((item) => "complaint" in item);
    if (!isSameList(items, this.#invalid)) this.#invalid = items;
    return this.#invalid;
  }

  #all(): readonly (Item<unknown> | InvalidItem)[] {
    this.#winners ??= this.#unsortedWinners().sort((a, b) => compare(a.id, b.id) || compare(a.by, b.by));
    return this.#winners.map((entry) => this.#itemOf(entry));
  }

  #unsortedWinners(): Entry[] {
    const winners: Entry[] = [];
    for (const entries of this.#entriesByItem.values()) {
      const winner = winnerOf(this.#counted(entries));
      if (winner !== undefined && !isDeletion(winner.record)) winners.push(winner);
    }
    return winners;
  }

  #itemOf(entry: Entry): Item<unknown> | InvalidItem {
    if (entry.given?.isIntact) return entry.given.value;
    const { id, by, record } = entry;
    const result = validate(this.#options.schema, valueIn(record));
    const item = { id, value: "value" in result ? result.value : valueIn(record), by, at: timeOf(record) };
    entry.given = new Snapshot("value" in result ? item : { ...item, ...result });
    return entry.given.value;
  }

  #entryOf(record: LiveRecord): Entry | undefined {
    const id = itemIdOf(record.id);
    const { owner: device, version } = record;
    const { count, at, era } = stampOf(record);
    if (id === undefined) return undefined;
    return { id, by: this.#options.memberOf(device as PeerId), device, version, count, at, era, record };
  }

  #entryAt(entry: Entry): Entry | undefined {
    return this.#entriesByItem.get(this.#keyOf(entry.id, entry.by))?.find((one) => isSameKey(one, entry));
  }

  #add(entry: Entry): void {
    const key = this.#keyOf(entry.id, entry.by);
    const others = this.#entriesByItem.get(key)?.filter((one) => !isSameKey(one, entry)) ?? [];
    this.#entriesByItem.set(key, [...others, entry]);
    this.#winners = undefined;
  }

  #counted(entries: readonly Entry[]): readonly Entry[] {
    return entries.filter(({ by }) => this.#options.mayWrite(by));
  }

  #keyOf(id: string, member: string): string {
    return this.#options.isPerMember ? `${member} ${id}` : id;
  }
}

function isSameKey(a: Entry, b: Entry): boolean {
  return a.device === b.device && a.record.kind === b.record.kind;
}

function isSameList(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

function compare(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
