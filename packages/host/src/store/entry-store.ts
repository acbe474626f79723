import { recordKey, type SignedRecord } from "@arctic/core";
import { type Change, type Store, type StoredState, StoreError } from "@arctic/core/host";
import { messageOf } from "@arctic/core/internal/base";
import { frozenBeside } from "@arctic/core/internal/fleet";
import { damagedError } from "../base/host-error.ts";
import { inSlices } from "../base/slices.ts";
import { type Backend, type Entries, HINT_PREFIX } from "./backend.ts";

const RECORD_PREFIX = "record ";

/** Stores a node's state in a backend: one entry per record, one per known peer, and a few named values. */
export class EntryStore implements Store {
  readonly refusal = undefined;
  /** The store's name in messages. */
  readonly name: string;
  /** True while another tab has the connections. That tab saves the node's other state, and this store only records. */
  writesOnlyRecords = false;
  readonly #backend: Backend;
  /** The parsed entries of the backend. The node shares these objects. */
  readonly #saved: Map<string, unknown>;
  /** Changes that are not written yet. */
  #pending = new Map<string, unknown>();
  /** The changes of the next write. Later flushes add to them until it begins (group commit). */
  #queued: Map<string, unknown> | undefined;
  /** The changes of the write that is under way. */
  #saving: ReadonlyMap<string, unknown> | undefined;
  #writing: Promise<void> = Promise.resolve();
  #hasFailed = false;
  /** The keys in which the backend differs from the cache since `replace`. Each write includes them until one succeeds. */
  #replaced: ReadonlySet<string> | undefined;

  private constructor(backend: Backend, name: string, saved: Map<string, unknown>) {
    this.name = name;
    this.#backend = backend;
    this.#saved = saved;
  }

  /** Rejects with HostError if the entries are damaged, and then closes the backend. */
  static async open(backend: Backend, name: string): Promise<EntryStore> {
    try {
      const saved = new Map<string, unknown>();
      let record: SignedRecord | undefined;
      await inSlices(await backend.read(), ([key, text]) => {
        const value = objectIn(text);
        if (value !== undefined && key.startsWith(RECORD_PREFIX)) {
          // The node would copy a record that is not frozen.
          record = frozenBeside(value as SignedRecord, record);
          saved.set(key, record);
        } else if (value !== undefined) saved.set(key, value);
        else if (!key.startsWith(HINT_PREFIX)) throw damagedError(name, `its entry "${key}" cannot be read`);
      });
      const lacking = ["profile", "license"].find((key) => !saved.has(key));
      if (saved.size > 0 && lacking !== undefined) throw damagedError(name, `it lacks its ${lacking}`);
      return new EntryStore(backend, name, saved);
    } catch (error) {
      await backend.close();
      throw error;
    }
  }

  /** Returns a named value that was saved with `set`. */
  get(name: string): unknown {
    return this.#saved.get(name);
  }

  /** Sets a named value alongside the node's state. `undefined` deletes it. The next `flush` saves the change. */
  set(name: string, value: unknown): void {
    this.#pending.set(name, value);
  }

  /** The saved entries, as the backend has them. */
  entries(): ReadonlyMap<string, string> {
    return new Map([...this.#saved].map(([key, value]) => [key, JSON.stringify(value)]));
  }

  /** True if a record with this key is saved. */
  hasRecord(key: string): boolean {
    return this.#saved.has(RECORD_PREFIX + key);
  }

  /** Deletes all entries with the next `flush`. */
  clear(): void {
    this.#pending = new Map([...this.#saved.keys()].map((key) => [key, undefined]));
  }

  /** Replaces all entries. `load` returns the new state at once, and the backend gets all of it in one write. */
  replace(values: Readonly<Record<string, object>>, records: readonly SignedRecord[]): void {
    const before = [this.#saved, this.#queued, this.#saving, this.#replaced].flatMap((keys) => [
      ...(keys?.keys() ?? []),
    ]);
    for (const changes of [this.#saved, this.#queued, this.#pending]) changes?.clear();
    for (const [name, value] of Object.entries(values)) this.#saved.set(name, value);
    for (const record of records) this.#saved.set(RECORD_PREFIX + recordKey(record), record);
    this.#replaced = new Set([...before, ...this.#saved.keys()]);
    this.#pending = new Map(Object.entries(values));
  }

  /** Updates the cache with entries that another tab has saved in the same backend. Returns the changes of records. */
  adopt(entries: Entries): { readonly records: readonly SignedRecord[]; readonly dropped: readonly string[] } {
    const records: SignedRecord[] = [];
    const dropped: string[] = [];
    for (const [key, text] of entries) {
      const value = text === undefined ? undefined : objectIn(text);
      const isRecord = value !== undefined && key.startsWith(RECORD_PREFIX);
      if (value === undefined) this.#saved.delete(key);
      else if (!isRecord || !this.#isSettled(key, value as SignedRecord)) this.#saved.set(key, value);
      if (isRecord) records.push(value as SignedRecord);
      else if (key.startsWith(RECORD_PREFIX)) dropped.push(key.slice(RECORD_PREFIX.length));
    }
    return { records, dropped };
  }

  /**
   * Returns the saved state. After a failure, it also drops the unsaved changes, so that the store accepts new changes.
   */
  load(): StoredState {
    if (this.#hasFailed) {
      this.#hasFailed = false;
      this.#pending.clear();
      this.#queued = undefined;
      this.#writing = Promise.resolve();
    }
    // After a failure, the driver rewrites the removals and then calls `load`. Start saving them now; the driver's next
    // flush reports the result.
    this.flush().catch(() => undefined);
    const under = (prefix: string) => {
      const values: unknown[] = [];
      this.#saved.forEach((value, key) => {
        if (key.startsWith(prefix)) values.push(value);
      });
      return values;
    };
    return {
      records: under(RECORD_PREFIX) as StoredState["records"],
      book: under(HINT_PREFIX) as StoredState["book"],
      flags: (this.#saved.get("flags") ?? {}) as StoredState["flags"],
      license: this.#saved.get("license") as StoredState["license"],
    };
  }

  write({ records = [], drop = [], book = [], license, flags }: Change): void {
    if (!this.writesOnlyRecords) for (const key of drop) this.#pending.set(RECORD_PREFIX + key, undefined);
    for (const record of records) {
      const key = RECORD_PREFIX + recordKey(record);
      if (!this.#isSettled(key, record)) this.#pending.set(key, record);
    }
    if (this.writesOnlyRecords) return;
    for (const entry of book) this.#pending.set(HINT_PREFIX + entry.peer, isBlank(entry) ? undefined : entry);
    if (license !== undefined) this.#pending.set("license", license);
    if (flags !== undefined) this.#pending.set("flags", flags);
  }

  /**
   * Saves the pending changes. After a failure it rejects until the next `load`, because later changes may depend on
   * the lost changes.
   */
  flush(): Promise<void> {
    const entries = this.#pending;
    this.#pending = new Map();
    if (this.#queued !== undefined) for (const [key, value] of entries) this.#queued.set(key, value);
    else if (entries.size > 0) {
      this.#queued = entries;
      this.#writing = this.#writing.then(() => {
        if (this.#queued === entries) this.#queued = undefined;
        return this.#save(entries);
      });
    }
    return this.#writing;
  }

  probe(): void {
    // The next write shows whether the backend works again.
  }

  async close(): Promise<void> {
    await this.flush().catch(() => undefined);
    await this.#backend.close();
  }

  /** True if the backend has exactly this record, and no pending change will replace it. */
  #isSettled(key: string, { signature }: SignedRecord): boolean {
    if ((this.#saved.get(key) as SignedRecord | undefined)?.signature !== signature) return false;
    return ![this.#pending, this.#queued, this.#saving].some((changes) => changes?.has(key));
  }

  async #save(changes: ReadonlyMap<string, unknown>): Promise<void> {
    const replaced = this.#replaced;
    const entries = replaced
      ? new Map([...[...replaced].map((key) => [key, this.#saved.get(key)] as const), ...changes])
      : changes;
    const texts = [...entries].map(([key, value]) => [key, value && JSON.stringify(value)] as const);
    this.#saving = entries;
    try {
      await this.#backend.write(new Map(texts) as Map<string, string | undefined>);
    } catch (error) {
      this.#hasFailed = true;
      throw error instanceof StoreError ? error : new StoreError("failed", messageOf(error));
    } finally {
      this.#saving = undefined;
    }
    // A replacement during this write has made its entries obsolete.
    if (this.#replaced !== replaced) return;
    this.#replaced = undefined;
    for (const [key, value] of entries)
      if (value === undefined) this.#saved.delete(key);
      else this.#saved.set(key, value);
  }
}

function isBlank({ provenAddresses, reachability, lastHandshakeAt, lastSeenAt }: StoredState["book"][number]): boolean {
  return provenAddresses.length === 0 && reachability === "idle" && (lastHandshakeAt ?? lastSeenAt) === undefined;
}

function objectIn(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}
