import type { JsonObject, JsonValue, LiveRecord } from "@arctic/core";
import { HostError } from "../base/host-error.ts";
import { compareStamps, ranked, type Stamp, stampAfter, winnerOf } from "./change.ts";
import { editOf, mergedValue } from "./fields.ts";
import { itemIdOf, recordIdOf } from "./item-id.ts";
import { bodyOf, isDeletion, kindNameOf, rankOf, stampOf, valueIn } from "./item-record.ts";
import type { Entry } from "./items.ts";
import { isPacked } from "./packed-deletions.ts";
import { type CollectionOptions, DEFAULT_VALUE_BYTES } from "./schema.ts";
import { viewOf, withUnknownFields } from "./unknown-fields.ts";
import { upkeepOf } from "./upkeep.ts";

/** A writer's dependencies on its device. */
export interface WriterHost {
  readonly device: string;
  /** True for shared values. Their writers replace one record, so no fields are merged, and the writer keeps nothing about an id. */
  readonly isShared?: boolean;
  now(): number;
  /** When this run began, by the current wall clock. */
  startedAt(): number;
  /** True until the device has had time to recover the records that it lost in a restore. */
  isCatchingUp(): boolean;
  /** False for a record that another device has signed, as far as the record shows. */
  isOwn(record: LiveRecord): boolean;
  /** Signs a record, and begins to save it. Throws HostError. */
  sign(kind: string, id: string, body: JsonObject): LiveRecord;
  /** Runs writes that the application has not asked for. Absent if the collection needs none. */
  readonly aside?: (write: () => void) => void;
}

/** The signed bytes of a record besides its kind, id and body. */
const HEAD_BYTES = 216;
/** A record may be this much longer than `maxBytes`, for its head, id and stamp. */
const ENVELOPE_BYTES = 1_000;

/** Turns this device's changes of a collection into records, within the limits of its options. */
export class Writer {
  readonly #options: CollectionOptions;
  readonly #host: WriterHost;
  readonly #kind: string;
  readonly #durableKind: string;
  /** For each item, the highest stamp of this device's records, including unsaved records. */
  readonly #stampById = new Map<string, Stamp>();
  /** The changes that this run has made while it was catching up. */
  readonly #early = new WeakSet<LiveRecord>();

  constructor(name: string, options: CollectionOptions, host: WriterHost) {
    this.#options = options;
    this.#host = host;
    this.#kind = kindNameOf(name, Boolean(options.expires));
    this.#durableKind = kindNameOf(name, false);
  }

  /** Updates the highest stamp from a record of the collection, if this device wrote the record. */
  note(record: LiveRecord): void {
    const id = record.owner === this.#host.device && !this.#host.isShared ? itemIdOf(record.id) : undefined;
    if (id === undefined) return;
    const stamp = rankOf(record);
    const order = compareStamps(stamp, this.#stampById.get(id) ?? stamp);
    if (order < 0) return;
    if (isPacked(record)) this.#stampById.delete(id);
    else this.#stampById.set(id, stamp);
  }

  /**
   * True if a change made in this run has lost to a newly seen record that this device signed before a restore. That
   * happens only if a clock was wrong. Records from a running copy of the store do not qualify: they are dated within
   * this run, or name the change that they overwrite.
   */
  isLaterThan(winner: Entry, record: LiveRecord): boolean {
    if (!this.#early.has(winner.record) || record.body.over === winner.count) return false;
    const stamp = rankOf(record);
    const isNews = compareStamps(stamp, this.#stampById.get(winner.id) ?? winner) > 0;
    return isNews && (stamp.at < this.#host.startedAt() || stamp.at > this.#host.now());
  }

  /** Signs a change again, with a stamp that beats these entries of its item. */
  repeat({ id, record }: Entry, entries: readonly Entry[]): void {
    try {
      this.#signChange(id, entries, valueIn(record));
    } catch (error) {
      // If the device cannot write, drop the change. The device then shows the same value as the other devices.
      if (!(error instanceof HostError)) throw error;
    }
  }

  /** Signs the records that an item needs after another device's change, if any. */
  keepUp(id: string, entries: readonly Entry[], replaced: readonly LiveRecord[]): void {
    for (const { kind, body } of upkeepOf(entries, this.#host.device, replaced))
      this.#host.aside?.(() => this.#sign(kind, id, body));
  }

  /**
   * Signs the records that give an item this value, or delete it. Throws HostError.
   * @param entries the item's records so far
   */
  write(id: string, entries: readonly Entry[], value: JsonValue | undefined): readonly LiveRecord[] {
    if (value !== undefined) this.#checkSize(id, this.#bodyOf(id, entries, value));
    const { schema } = this.#options;
    const before = ranked(entries).map(({ record }) => record);
    const stored = typeof value === "object" ? mergedValue(before) : undefined;
    const whole = value && stored ? withUnknownFields(schema, stored, value) : value;
    const fieldsAt = (stamp: Stamp): JsonObject =>
      whole && stored && !this.#host.isShared
        ? editOf(before, whole, stamp, JSON.parse(viewOf(schema, stored) ?? "null"))
        : {};
    const records = this.#signChange(id, entries, whole, fieldsAt);
    if (this.#host.isCatchingUp()) for (const record of records) this.#early.add(record);
    return records;
  }

  /** @param fieldsAt returns further fields for the value's body */
  #signChange(
    id: string,
    entries: readonly Entry[],
    value: JsonValue | undefined,
    fieldsAt = (_: Stamp): JsonObject => ({}),
  ): readonly LiveRecord[] {
    const others = entries.filter(({ device, record }) => device !== this.#host.device || record.kind !== this.#kind);
    const body = this.#bodyOf(id, entries, value);
    const fields = fieldsAt(stampOf({ body }));
    if (this.#kind === this.#durableKind || (value !== undefined && others.every(isEndedAmong(entries))))
      return [this.#sign(this.#kind, id, { ...body, ...fields })];
    // This device's record will expire. Add a durable deletion ranked just below it, so that older values do not
    // reappear afterwards.
    const { value: _value, text: _text, ...deletion } = body;
    const above = { ...body, ...fields, count: Math.min(Number(body.count) + 1, Number.MAX_SAFE_INTEGER) };
    return [this.#sign(this.#kind, id, above), this.#sign(this.#durableKind, id, deletion)];
  }

  #bodyOf(id: string, entries: readonly Entry[], value: JsonValue | undefined): JsonObject {
    const own = this.#stampById.get(id);
    const stamp = stampAfter(own === undefined ? entries : [...entries, own], Math.floor(this.#host.now()));
    return bodyOf(stamp, own?.count ?? 0, value);
  }

  #sign(kind: string, id: string, body: JsonObject): LiveRecord {
    const record = this.#host.sign(kind, recordIdOf(id), body);
    this.note(record);
    return record;
  }

  #checkSize(id: string, body: JsonObject): void {
    const { maxBytes = DEFAULT_VALUE_BYTES } = this.#options;
    const bytes = HEAD_BYTES + new TextEncoder().encode(this.#kind + recordIdOf(id) + JSON.stringify(body)).length;
    const advice = this.#host.isShared ? "Split the value" : "Raise the collection's maxBytes, or split the value";
    if (bytes > maxBytes + ENVELOPE_BYTES)
      throw new HostError("record_too_large", `the value is longer than ${maxBytes} bytes of JSON. ${advice}`);
  }
}

/**
 * Returns a predicate for entries that cannot show a value again: deletions, and entries that a durable deletion beats.
 */
function isEndedAmong(entries: readonly Entry[]): (entry: Entry) => boolean {
  const deletions = entries.filter(({ record }) => isDeletion(record) && record.kind.endsWith("!"));
  return (entry) => isDeletion(entry.record) || winnerOf([entry, ...deletions]) !== entry;
}
