import { recordKey } from "@arctic/core";
import { type Change, type Store, type StoredState, StoreError } from "@arctic/core/host";
import type { Backend } from "./backend.ts";

/** A node's state in the entries of a backend: one for each record and known peer, and a few single ones. */
export class EntryStore implements Store {
  readonly refusal = undefined;
  readonly #backend: Backend;
  /** The parsed entries of the backend. The node shares these objects. */
  readonly #saved: Map<string, unknown>;
  /** Changes that are not written yet. */
  #pending = new Map<string, unknown>();
  #writing: Promise<void> = Promise.resolve();

  private constructor(backend: Backend, saved: Map<string, unknown>) {
    this.#backend = backend;
    this.#saved = saved;
  }

  static async open(backend: Backend): Promise<EntryStore> {
    const entries = await backend.read();
    return new EntryStore(backend, new Map([...entries].map(([key, text]) => [key, JSON.parse(text)])));
  }

  /** A single value that `set` has kept. */
  get(name: string): unknown {
    return this.#saved.get(name);
  }

  /** Keeps a single value beside the node's state. It is saved with the next `flush`. */
  set(name: string, value: unknown): void {
    this.#pending.set(name, value);
  }

  /** Returns a function that rolls back to the entries that are saved now. The next `flush` saves the rollback. */
  checkpoint(): () => void {
    const before = new Map(this.#saved);
    return () => {
      this.#pending = new Map(before);
      for (const key of this.#saved.keys()) if (!before.has(key)) this.#pending.set(key, undefined);
    };
  }

  load(): StoredState {
    this.#pending.clear();
    this.#writing = this.#writing.catch(() => undefined);
    const under = (prefix: string) =>
      [...this.#saved].flatMap(([key, value]) => (key.startsWith(prefix) ? [value] : []));
    return {
      records: under("record ") as StoredState["records"],
      book: under("peer ") as StoredState["book"],
      flags: (this.#saved.get("flags") ?? {}) as StoredState["flags"],
      license: this.#saved.get("license") as StoredState["license"],
    };
  }

  write({ records = [], drop = [], book = [], license, flags }: Change): void {
    for (const key of drop) this.#pending.set(`record ${key}`, undefined);
    for (const record of records) this.#pending.set(`record ${recordKey(record)}`, record);
    for (const entry of book) this.#pending.set(`peer ${entry.peer}`, entry);
    if (license !== undefined) this.#pending.set("license", license);
    if (flags !== undefined) this.#pending.set("flags", flags);
  }

  /** After a failure it rejects until the next `load`, because later changes may follow from the lost ones. */
  flush(): Promise<void> {
    const entries = this.#pending;
    if (entries.size > 0) {
      this.#pending = new Map();
      this.#writing = this.#writing.then(() => this.#save(entries));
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

  async #save(entries: ReadonlyMap<string, unknown>): Promise<void> {
    const texts = [...entries].map(([key, value]) => [key, value && JSON.stringify(value)] as const);
    try {
      await this.#backend.write(new Map(texts) as Map<string, string | undefined>);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new StoreError(/quota|full|space/i.test(reason) ? "full" : "failed", reason);
    }
    for (const [key, value] of entries)
      if (value === undefined) this.#saved.delete(key);
      else this.#saved.set(key, value);
  }
}
