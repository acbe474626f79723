import { StoreError } from "@arctic/core/host";
import { messageOf } from "@arctic/core/internal/base";
import { HostError } from "../base/host-error.ts";
import { lockPage } from "../base/page-lock.ts";
import type { Backend, Entries } from "./backend.ts";

export interface IndexedDbBackend extends Backend {
  /** Reads the given entries, after all writes that any tab has begun. */
  readKeys(keys: readonly string[]): Promise<Entries>;
}

/**
 * Tells other tabs the keys of a write. `saving` comes before the commit, so that they learn of the write even if this tab
 * ends. `saved` comes once the write holds the table, so that any later read waits for it.
 */
type Announce = (stage: "saving" | "saved", keys: readonly string[]) => void;

const TABLE = "entries";

/**
 * A backend in an IndexedDB database. It reopens the database if the browser has closed the connection, as browsers do
 * for suspended tabs.
 * @param announce lets several tabs share the database. Without it, no other tab can open the database.
 */
export async function indexedDbBackend(name: string, announce?: Announce): Promise<IndexedDbBackend> {
  const release = await lockPage(`arctic-team ${name}`, announce === undefined ? "exclusive" : "shared");
  if (release === undefined)
    throw new HostError("store_in_use", `${name} is open in another tab: close it there, or use another name`);
  // Ask the browser not to evict the database. The browser may prompt its user, so do not wait for the answer.
  void navigator.storage?.persist?.().catch(() => undefined);
  let database = await openDatabase(name, true).catch((error: unknown) => {
    release();
    throw new HostError("store_failed", `${name} cannot be opened: ${messageOf(error)}`);
  });
  let isClosed = false;

  /** Runs a transaction. If it fails, runs it once more on a new connection. */
  async function transact<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (isClosed || error instanceof StoreError) throw error;
      const reopened = await openDatabase(name, false);
      database.close();
      database = reopened;
      if (isClosed) database.close();
      return run();
    }
  }

  return {
    read: () =>
      transact(async () => {
        const [keys, texts] = await commit(database.transaction(TABLE), (table) =>
          Promise.all([resultOf(table.getAllKeys()), resultOf(table.getAll())]),
        );
        return new Map(keys.map((key, at) => [String(key), String(texts[at])]));
      }),
    readKeys: (keys) =>
      transact(async () => {
        const texts = await commit(database.transaction(TABLE), (table) =>
          Promise.all(keys.map((key) => resultOf<string | undefined>(table.get(key)))),
        );
        return new Map(keys.map((key, at) => [key, texts[at]]));
      }),
    write: (entries) => transact(() => writeEntries(database, entries, announce)),
    async close() {
      isClosed = true;
      database.close();
      release();
    },
  };
}

/**
 * Opens the database.
 * @param mayCreate false if the database must exist, because a new database would get only the later changes, and would
 * lack the device's keys
 */
function openDatabase(name: string, mayCreate: boolean): Promise<IDBDatabase> {
  const opening = indexedDB.open(name, 1);
  return new Promise((resolve, reject) => {
    opening.onupgradeneeded = () => {
      if (mayCreate) {
        opening.result.createObjectStore(TABLE);
        return;
      }
      reject(new Error("the database was deleted. Reload the page, and join with a new invite"));
      opening.transaction?.abort();
    };
    opening.onsuccess = () => {
      // An open connection would block the deletion of the database.
      opening.result.onversionchange = () => opening.result.close();
      resolve(opening.result);
    };
    opening.onerror = () => reject(opening.error);
  });
}

/**
 * Makes a transaction's requests, and commits it in the same task. Otherwise the browser holds the table until this tab
 * has handled each result, and a frozen tab blocks all other tabs.
 */
function commit<T>(transaction: IDBTransaction, request: (table: IDBObjectStore) => T): T {
  const requested = request(transaction.objectStore(TABLE));
  transaction.commit();
  return requested;
}

function writeEntries(database: IDBDatabase, entries: Entries, announce: Announce | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const transaction = database.transaction(TABLE, "readwrite", { durability: "strict" });
    const keys = [...entries.keys()];
    announce?.("saving", keys);
    const [first] = commit(transaction, (table) =>
      [...entries].map(([key, text]) => (text === undefined ? table.delete(key) : table.put(text, key))),
    );
    first?.addEventListener("success", () => announce?.("saved", keys));
    transaction.oncomplete = () => resolve();
    transaction.onabort = () => {
      const { error } = transaction;
      if (error?.name === "QuotaExceededError")
        reject(new StoreError("full", "the disk, or this site's quota of it, is full"));
      else reject(error ?? new Error("the browser refused to save"));
    };
  });
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
