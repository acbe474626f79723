import { canonicalJson, type LiveRecord, type PeerId } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { validateStored } from "../base/schema.ts";
import { type ItemChange, ranked, winnerOf } from "./change.ts";
import { isEdit, mergedValue } from "./fields.ts";
import { type InvalidItem, type Item, ItemCopy } from "./item-copy.ts";
import { itemIdOf, recordIdOf } from "./item-id.ts";
import { ItemList } from "./item-list.ts";
import { compareRanks, isDeletion, stampOf, timeOf, valueIn } from "./item-record.ts";
import { isPacked } from "./packed-deletions.ts";

/** One device's record of an item. */
export interface Entry extends ItemChange {
  readonly id: string;
  readonly by: string;
  readonly record: LiveRecord;
  /** The copy of this change that the application was given. A renewed record inherits it. */
  readonly given: { copy?: ItemCopy | undefined };
  /** In a winner: its value as JSON, if other devices' records have newer fields. */
  readonly merged?: string;
}

export interface ItemsOptions {
  readonly schema: StandardSchemaV1;
  /** Whether each member has items of its own, so that two members may use one id. */
  readonly isPerMember: boolean;
  readonly memberOf: (device: PeerId) => string;
  readonly mayWrite: (member: string) => boolean;
  /** Whether the node holds exactly this record. */
  readonly isHeld: (record: LiveRecord) => boolean;
  /** Returns the deletions of an id that are packed in pages. */
  readonly packedOf: (recordId: string) => readonly LiveRecord[];
  /** Called when an item's value changes. An absent entry means that the item has no value. */
  readonly onElect?: ((before: Entry | undefined, after: Entry | undefined) => void) | undefined;
  /** Called when a record takes the place of an earlier record of its writer. */
  readonly onReplace?: ((before: LiveRecord, after: LiveRecord) => void) | undefined;
}

/**
 * Derives a collection's items from its records. Each record is written by one device. An item is the winner among the
 * records with its id, with the newer fields of the others, whether or not the schema accepts it, so all devices with the same records agree on the item.
 */
export class Items {
  readonly #options: ItemsOptions;
  #entriesByItem = new Map<string, Entry[]>();
  /** The winning entries that are not deletions. */
  readonly #winnerByItem = new Map<string, Entry>();
  readonly #countByDevice = new Map<string, number>();
  /** The copies whose values `get` has returned since the last `list`. */
  readonly #lent = new Set<ItemCopy>();
  /** The member and the right of each device with entries, when its first entry was added. */
  readonly #writerByDevice = new Map<PeerId, string>();
  readonly #valid = this.#listOf(true);
  readonly #invalid = this.#listOf(false);

  constructor(options: ItemsOptions) {
    this.#options = options;
  }

  /** True if a device with entries now belongs to another member, or if its right to write has changed. */
  get hasWritersChanged(): boolean {
    return [...this.#writerByDevice].some(([device, writer]) => writer !== this.#writerOf(device));
  }

  /** The number of items that have a value. */
  get size(): number {
    return this.#winnerByItem.size;
  }

  /** The number of items that have a value, and whose latest change this device has made. */
  countBy(device: string): number {
    return this.#countByDevice.get(device) ?? 0;
  }

  /** Applies a record that became current. True if the items have changed. */
  apply(record: LiveRecord): boolean {
    const entry = this.#entryOf(record);
    if (entry === undefined) return false;
    if (isPacked(record)) return this.#elect(this.#keyOf(entry.id, entry.by));
    const before = this.#entryAt(entry);
    // A record's notice may arrive after its successor's.
    const isOutdated = before && (compareRanks(before.record, record) || before.version - entry.version) > 0;
    if (before?.record === record || (isOutdated && !this.#options.isHeld(record))) return false;
    if (before !== undefined) this.#options.onReplace?.(before.record, record);
    this.#add(before !== undefined && isSameChange(before, entry) ? { ...entry, given: before.given } : entry);
    return this.#elect(this.#keyOf(entry.id, entry.by));
  }

  /** Forgets a record that has left the registry. True if the items have changed. */
  drop(kind: string, device: string, recordId: string): boolean {
    const key = this.#keyOf(itemIdOf(recordId) ?? "", this.#options.memberOf(device as PeerId));
    const isGone = ({ record }: Entry) =>
      record.kind === kind && record.owner === device && !this.#options.isHeld(record);
    const rest = this.#entriesByItem.get(key)?.filter((entry) => !isGone(entry)) ?? [];
    if (rest.length === 0) this.#entriesByItem.delete(key);
    else this.#entriesByItem.set(key, rest);
    return this.#elect(key);
  }

  /** Returns the item's winning entry if this record, which is not applied yet, has the same writer and beats it. */
  winnerBeatenBy(record: LiveRecord): Entry | undefined {
    const entry = this.#entryOf(record);
    const entries = entry === undefined ? [] : this.entriesOf(entry.id, entry.by);
    // A page counts as soon as the registry has it.
    const winner = winnerOf(entries.filter((one) => !isPacked(one.record) || one.device !== record.owner));
    return winner?.device === record.owner && compareRanks(record, winner.record) > 0 ? winner : undefined;
  }

  /** Replaces all records. True if the items have changed. */
  reload(records: readonly LiveRecord[]): boolean {
    const before = this.#entriesByItem;
    this.#entriesByItem = new Map();
    this.#writerByDevice.clear();
    for (const record of records) {
      const entry = this.#entryOf(record);
      if (entry === undefined) continue;
      const same = before.get(this.#keyOf(entry.id, entry.by))?.find((one) => isSameChange(one, entry));
      this.#add(same === undefined ? entry : { ...entry, given: same.given });
    }
    const keys = new Set([...before.keys(), ...this.#entriesByItem.keys()]);
    return [...keys].map((key) => this.#elect(key)).includes(true);
  }

  /** Returns an item's entries from the members that may write it. */
  entriesOf(id: string, member: string): readonly Entry[] {
    return this.#counted(this.#entriesByItem.get(this.#keyOf(id, member)) ?? [], id, member);
  }

  /** Returns the entries of each item, as `entriesOf` does. */
  *entriesByItem(): Generator<readonly Entry[]> {
    for (const entries of this.#entriesByItem.values()) yield this.#counted(entries);
  }

  /** An item's value, if it fits the schema. */
  get(id: string, member: string): unknown {
    const key = this.#keyOf(id, member);
    let copy = this.#copyOf(key);
    if (copy?.isValueChanged) {
      this.#dropCopy(copy);
      copy = this.#copyOf(key);
    }
    if (!copy?.isValid) return undefined;
    if (typeof copy.value === "object") this.#lent.add(copy);
    return copy.value;
  }

  /** The items that fit the schema, in the order of their ids. Returns the same array until something changes. */
  list(): readonly Item<unknown>[] {
    this.#checkLentCopies();
    return this.#valid.list();
  }

  /** Like `list`, for the items that the schema rejects. */
  invalid(): readonly InvalidItem[] {
    this.#checkLentCopies();
    return this.#invalid.list() as readonly InvalidItem[];
  }

  #listOf(isValid: boolean): ItemList {
    return new ItemList(
      (key) => {
        const copy = this.#copyOf(key);
        return copy?.isValid === isValid ? copy : undefined;
      },
      (copy) => this.#dropCopy(copy),
    );
  }

  #writerOf(device: PeerId): string {
    const member = this.#options.memberOf(device);
    return `${member} ${this.#options.mayWrite(member)}`;
  }

  #checkLentCopies(): void {
    if (this.#lent.size === 0) return;
    for (const copy of this.#lent) if (copy.isValueChanged) this.#dropCopy(copy);
    this.#lent.clear();
  }

  /** Makes the next reader get a new copy of an item, unless this copy is outdated already. */
  #dropCopy(copy: ItemCopy): void {
    const key = this.#keyOf(copy.id, copy.by);
    const given = this.#winnerByItem.get(key)?.given;
    this.#lent.delete(copy);
    if (given?.copy !== copy) return;
    given.copy = undefined;
    this.#invalidate(key);
  }

  #invalidate(key: string, isGone = false): void {
    this.#valid.invalidate(key, isGone);
    this.#invalid.invalidate(key, isGone);
  }

  /** Finds the winner of an item. True if the item has changed. */
  #elect(key: string): boolean {
    const before = this.#winnerByItem.get(key);
    const after = shownOf(this.#counted(this.#entriesByItem.get(key) ?? []));
    if (after?.given === before?.given && after?.merged === before?.merged) return false;
    if (after === undefined) this.#winnerByItem.delete(key);
    else this.#winnerByItem.set(key, after);
    if (before) this.#countByDevice.set(before.device, this.countBy(before.device) - 1);
    if (after) this.#countByDevice.set(after.device, this.countBy(after.device) + 1);
    // Drop the old winner's copy. That entry may win again, and its copy may be modified in the meantime.
    if (before?.given.copy) {
      this.#lent.delete(before.given.copy);
      before.given.copy = undefined;
    }
    this.#invalidate(key, after === undefined);
    this.#options.onElect?.(before, after);
    return true;
  }

  #copyOf(key: string): ItemCopy | undefined {
    const winner = this.#winnerByItem.get(key);
    if (winner === undefined) return undefined;
    winner.given.copy ??= new ItemCopy(this.#itemOf(winner));
    return winner.given.copy;
  }

  #itemOf({ id, by, record, merged }: Entry): Item<unknown> | InvalidItem {
    const { schema } = this.#options;
    const ofMerge = merged === undefined ? undefined : validateStored(schema, JSON.parse(merged));
    // Two valid edits may together break a rule that spans fields. The later edit then shows as a whole.
    const result = ofMerge && "value" in ofMerge ? ofMerge : validateStored(schema, valueIn(record));
    const at = timeOf(record);
    return "value" in result ? { id, value: result.value, by, at } : { id, value: valueIn(record), by, at, ...result };
  }

  #entryOf(record: LiveRecord): Entry | undefined {
    const id = itemIdOf(record.id);
    const { owner: device, version } = record;
    const { count, at, era } = stampOf(record);
    if (id === undefined) return undefined;
    if (!this.#writerByDevice.has(device as PeerId))
      this.#writerByDevice.set(device as PeerId, this.#writerOf(device as PeerId));
    return { id, by: this.#options.memberOf(device as PeerId), device, version, count, at, era, record, given: {} };
  }

  #entryAt(entry: Entry): Entry | undefined {
    return this.#entriesByItem.get(this.#keyOf(entry.id, entry.by))?.find((one) => isSameKey(one, entry));
  }

  #add(entry: Entry): void {
    const key = this.#keyOf(entry.id, entry.by);
    const others = this.#entriesByItem.get(key)?.filter((one) => !isSameKey(one, entry)) ?? [];
    this.#entriesByItem.set(key, [...others, entry]);
  }

  /** Adds an item's packed deletions to its held entries, and leaves out the members that may not write it. */
  #counted(held: readonly Entry[], id = held[0]?.id, member = held[0]?.by): readonly Entry[] {
    const { packedOf, isPerMember, mayWrite } = this.#options;
    const packed = id === undefined ? [] : packedOf(held[0]?.record.id ?? recordIdOf(id));
    const entries = [...held, ...packed.flatMap((record) => this.#entryOf(record) ?? [])];
    return entries.filter(({ by }) => mayWrite(by) && (!isPerMember || by === member));
  }

  #keyOf(id: string, member: string): string {
    return this.#options.isPerMember ? `${member} ${id}` : id;
  }
}

/** Returns the winner among an item's entries, unless it is a deletion. */
function shownOf(entries: readonly Entry[]): Entry | undefined {
  const order = ranked(entries);
  const [winner] = order;
  if (winner === undefined || isDeletion(winner.record)) return undefined;
  if (order.length === 1 || !isEdit(winner.record)) return winner;
  const merged = JSON.stringify(mergedValue(order.map(({ record }) => record)));
  return merged === JSON.stringify(valueIn(winner.record)) ? winner : { ...winner, merged };
}

function isSameKey(a: Entry, b: Entry): boolean {
  return a.device === b.device && a.record.kind === b.record.kind;
}

/** True if two entries represent the same change. Their records differ if the device has renewed its record. */
function isSameChange(a: Entry, b: Entry): boolean {
  if (!isSameKey(a, b) || a.by !== b.by) return false;
  if (a.record === b.record) return true;
  return "at" in a.record.body && a.count === b.count && canonicalJson(a.record.body) === canonicalJson(b.record.body);
}

/** True if the item with these entries is not deleted. */
export function hasValue(entries: readonly Entry[]): boolean {
  const winner = winnerOf(entries);
  return winner !== undefined && !isDeletion(winner.record);
}
