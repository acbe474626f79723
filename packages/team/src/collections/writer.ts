import type { JsonObject, JsonValue, LiveRecord } from "@arctic/core";
import { TeamError } from "../base/team-error.ts";
import { stampAfter, winnerOf } from "./change.ts";
import { itemIdOf, recordIdOf } from "./item-id.ts";
import { bodyOf, isDeletion, kindNameOf, stampOf, valueIn } from "./item-record.ts";
import type { Entry } from "./items.ts";
import { type CollectionOptions, DEFAULT_MAX_ITEMS, DEFAULT_VALUE_BYTES } from "./schema.ts";
import { withUnknownFields } from "./unknown-fields.ts";

/** A writer's dependencies on its device. */
export interface WriterHost {
  readonly device: string;
  now(): number;
  /** Signs a record, and begins to save it. Throws TeamError. */
  sign(kind: string, id: string, body: JsonObject): LiveRecord;
}

/** A record may be this much longer than `maxBytes`. Devices of version 0.2 refuse longer ones. */
const ENVELOPE_BYTES = 1_000;
/** The signed bytes of a record besides its kind, id and body. */
const HEAD_BYTES = 216;

/** Turns this device's changes of a collection into records, within the limits of its options. */
export class Writer {
  readonly #options: CollectionOptions;
  readonly #host: WriterHost;
  readonly #kind: string;
  readonly #durableKind: string;
  /** The highest count of this device's records, also of those that are not saved yet. */
  readonly #countById = new Map<string, number>();

  constructor(name: string, options: CollectionOptions, host: WriterHost) {
    this.#options = options;
    this.#host = host;
    this.#kind = kindNameOf(name, Boolean(options.expires));
    this.#durableKind = kindNameOf(name, false);
  }

  /** Takes note of a record of the collection. */
  note(record: LiveRecord): void {
    const id = record.owner === this.#host.device ? itemIdOf(record.id) : undefined;
    if (id !== undefined) this.#countById.set(id, Math.max(this.#ownCountOf(id), stampOf(record).count));
  }

  /** Signs a record of this device again if an older change has replaced it. A running copy of the store can cause that by a renewal. */
  undoRollback(before: LiveRecord | undefined, record: LiveRecord): void {
    if (before === undefined || stampOf(before).count <= stampOf(record).count) return;
    try {
      this.#sign(before.kind, before.id, before.body);
    } catch (error) {
      // A device that cannot write shows what the others show.
      if (!(error instanceof TeamError)) throw error;
    }
  }

  /** True if an item with these entries has a value, or is about to have one. */
  exists(id: string, entries: readonly Entry[]): boolean {
    const winner = winnerOf(entries);
    const isBeingSaved = entries.every(({ count }) => count < this.#ownCountOf(id)) && this.#countById.has(id);
    return isBeingSaved || (winner !== undefined && !isDeletion(winner.record));
  }

  /**
   * Signs the records that give an item this value, or delete it. Throws TeamError.
   * @param entries the item's records so far
   */
  write(id: string, entries: readonly Entry[], value: JsonValue | undefined): readonly LiveRecord[] {
    const { device, now } = this.#host;
    const recordId = recordIdOf(id);
    const others = entries.filter((entry) => entry.device !== device || entry.record.kind !== this.#kind);
    const stamp = stampAfter(others, this.#ownCountOf(id), Math.floor(now()));
    if (value !== undefined) this.#checkLimits(id, bodyOf(stamp, value));
    const winner = winnerOf(entries);
    const whole =
      value && winner ? withUnknownFields(this.#options.schema, valueIn(winner.record) ?? null, value) : value;
    if (this.#kind === this.#durableKind || (value !== undefined && others.every(isEndedAmong(entries))))
      return [this.#sign(this.#kind, recordId, bodyOf(stamp, whole))];
    // This device's record will expire. A durable deletion just below it keeps the older values from coming back then.
    const above = { ...stamp, count: Math.min(stamp.count + 1, Number.MAX_SAFE_INTEGER) };
    return [
      this.#sign(this.#kind, recordId, bodyOf(above, whole)),
      this.#sign(this.#durableKind, recordId, bodyOf(stamp)),
    ];
  }

  #ownCountOf(id: string): number {
    return this.#countById.get(id) ?? 0;
  }

  #sign(kind: string, recordId: string, body: JsonObject): LiveRecord {
    const record = this.#host.sign(kind, recordId, body);
    this.note(record);
    return record;
  }

  #checkLimits(id: string, body: JsonObject): void {
    const { maxBytes = DEFAULT_VALUE_BYTES, maxItems = DEFAULT_MAX_ITEMS } = this.#options;
    const bytes = HEAD_BYTES + new TextEncoder().encode(this.#kind + recordIdOf(id) + JSON.stringify(body)).length;
    if (bytes > maxBytes + ENVELOPE_BYTES)
      throw new TeamError(
        "record_too_large",
        `the value is longer than ${maxBytes} bytes of JSON. Raise the collection's maxBytes, or split the value`,
      );
    if (!this.#countById.has(id) && this.#countById.size >= maxItems)
      throw new TeamError(
        "record_quota",
        `this device has written ${maxItems} different ids, deleted ones included. Raise the collection's maxItems`,
      );
  }
}

/** A test whether an entry can never show a value again: it has none, or a durable deletion beats it. */
function isEndedAmong(entries: readonly Entry[]): (entry: Entry) => boolean {
  const deletions = entries.filter(({ record }) => isDeletion(record) && record.kind.endsWith("!"));
  return (entry) => isDeletion(entry.record) || winnerOf([entry, ...deletions]) !== entry;
}
