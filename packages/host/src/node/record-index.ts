import { isTombstone, type LiveRecord, type SignedRecord } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { frozen } from "../base/frozen.ts";
import { validate } from "../base/schema.ts";
import { compareTexts, SortedView } from "../base/sorted-view.ts";
import type { Change, Entry } from "./contract.ts";
import { contentIn } from "./kind.ts";

/** A live record, with the entry that the application sees for it. */
interface Indexed {
  readonly record: LiveRecord;
  readonly id: string;
  /** Absent if the schema refuses the value. */
  readonly entry: Entry<unknown> | undefined;
}

/** Finds the live records of one kind by the application's ids. */
export class RecordIndex {
  readonly #schema: StandardSchemaV1;
  /** By owner and record id. */
  readonly #byRecord = new Map<string, Map<string, Indexed>>();
  /**
   * By owner and application id, newest first. A key has several records if a restored node reused an id that it had
   * forgotten.
   */
  readonly #byId = new Map<string, readonly Indexed[]>();
  /** By owner and application id: the entry as of the last `takeChanges`, if a record has changed since. */
  readonly #previousById = new Map<string, Entry<unknown> | undefined>();
  readonly #view = new SortedView(
    (key) => this.#byId.get(key)?.[0]?.entry,
    (a, b) => compareTexts(a.id, b.id) || compareTexts(a.owner, b.owner),
    (entry) => entry,
  );
  #list: readonly Entry<unknown>[] = Object.freeze([]);

  constructor(schema: StandardSchemaV1) {
    this.#schema = schema;
  }

  /** The number of ids, including those whose value the schema refuses. */
  get size(): number {
    return this.#byId.size;
  }

  /** Indexes a record as the current version for its owner and record id. */
  apply(record: SignedRecord): void {
    const before = this.#byRecord.get(record.owner)?.get(record.id);
    if (before?.record === record) return;
    if (before !== undefined) this.#remove(before);
    if (isTombstone(record)) return;
    // A renewed record has the same content, so it is not parsed again.
    const isSame = before !== undefined && before.record.body.json === record.body.json;
    const indexed = isSame ? { ...before, record } : this.#read(record);
    if (indexed !== undefined) this.#add(indexed);
  }

  drop(owner: string, recordId: string): void {
    const indexed = this.#byRecord.get(owner)?.get(recordId);
    if (indexed !== undefined) this.#remove(indexed);
  }

  /** Returns how the entries have changed since the last call, and updates `list`. */
  takeChanges(): readonly Change<unknown>[] {
    const changes: Change<unknown>[] = [];
    for (const [key, before] of this.#previousById) {
      const after = this.#byId.get(key)?.[0]?.entry;
      if (after === before) continue;
      this.#view.invalidate(key, after === undefined);
      if (after !== undefined) changes.push(Object.freeze({ type: "put", ...after, previous: before?.value }));
      else if (before !== undefined)
        changes.push(Object.freeze({ type: "delete", id: before.id, owner: before.owner, previous: before.value }));
    }
    this.#previousById.clear();
    return changes;
  }

  /** Replaces all records. */
  reload(records: readonly LiveRecord[]): void {
    const kept = new Set(records.map(({ owner, id }) => keyOf(owner, id)));
    for (const [owner, owned] of this.#byRecord)
      for (const [id, indexed] of owned) if (!kept.has(keyOf(owner, id))) this.#remove(indexed);
    for (const record of records) this.apply(record);
  }

  /** An owner's records with an application's id, the latest first. */
  recordsOf(owner: string, id: string): readonly LiveRecord[] {
    return this.#byId.get(keyOf(owner, id))?.map(({ record }) => record) ?? [];
  }

  get(owner: string, id: string): Entry<unknown> | undefined {
    return this.#byId.get(keyOf(owner, id))?.[0]?.entry;
  }

  list(): readonly Entry<unknown>[] {
    if (this.#view.update()) this.#list = Object.freeze(this.#view.shown.slice());
    return this.#list;
  }

  #read(record: LiveRecord): Indexed | undefined {
    const content = contentIn(record.body.json);
    if (content === undefined) return undefined;
    const { id } = content;
    const result = validate(this.#schema, content.value);
    const entry = "value" in result ? frozen({ id, value: result.value, owner: record.owner }) : undefined;
    return { record, id, entry };
  }

  #willChange(key: string): void {
    if (!this.#previousById.has(key)) this.#previousById.set(key, this.#byId.get(key)?.[0]?.entry);
  }

  #add(indexed: Indexed): void {
    const { record, id } = indexed;
    const key = keyOf(record.owner, id);
    this.#willChange(key);
    const all = (this.#byId.get(key) ?? []).concat(indexed);
    all.sort((a, b) => b.record.version - a.record.version || compareTexts(a.record.id, b.record.id));
    this.#byId.set(key, all);
    this.#byRecord.set(record.owner, (this.#byRecord.get(record.owner) ?? new Map()).set(record.id, indexed));
  }

  #remove(indexed: Indexed): void {
    const { record, id } = indexed;
    const key = keyOf(record.owner, id);
    this.#willChange(key);
    const others = this.#byId.get(key)?.filter((other) => other !== indexed) ?? [];
    if (others.length === 0) this.#byId.delete(key);
    else this.#byId.set(key, others);
    const owned = this.#byRecord.get(record.owner);
    if (owned?.delete(record.id) && owned.size === 0) this.#byRecord.delete(record.owner);
  }
}

function keyOf(owner: string, id: string): string {
  return [owner, id].join(" ");
}
