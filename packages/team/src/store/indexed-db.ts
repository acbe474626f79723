import { StoreError } from "@arctic/core/host";
import { lockPage } from "../base/page-lock.ts";
import { reasonOf, TeamError } from "../base/team-error.ts";
import type { Backend } from "./backend.ts";

const TABLE = "entries";

/** A backend in a database of the browser. The page holds a lock on it, so that two tabs never write as one device. */
export async function indexedDbBackend(name: string): Promise<Backend> {
  const release = await lockPage(`arctic-team ${name}`);
  if (release === undefined)
    throw new TeamError("store_in_use", `${name} is open in another tab: close it there, or use another name`);
  // Without this the browser may evict the database. It may ask its user, so nothing waits for the answer.
  void navigator.storage?.persist?.().catch(() => undefined);
  const opening = indexedDB.open(name, 1);
  opening.onupgradeneeded = () => opening.result.createObjectStore(TABLE);
  const database = await resultOf(opening).catch((error: unknown) => {
    release();
    throw new TeamError("store_failed", `${name} cannot be opened: ${reasonOf(error)}`);
  });
  return {
    async read() {
      const entries = database.transaction(TABLE).objectStore(TABLE);
      const [keys, texts] = await Promise.all([resultOf(entries.getAllKeys()), resultOf(entries.getAll())]);
      return new Map(keys.map((key, at) => [String(key), String(texts[at])]));
    },
    write: (entries) =>
      new Promise((resolve, reject) => {
        const transaction = database.transaction(TABLE, "readwrite", { durability: "strict" });
        const table = transaction.objectStore(TABLE);
        for (const [key, text] of entries) text === undefined ? table.delete(key) : table.put(text, key);
        transaction.oncomplete = () => resolve();
        transaction.onabort = () => {
          const { error } = transaction;
          if (error?.name === "QuotaExceededError")
            reject(new StoreError("full", "the disk, or this site's quota of it, is full"));
          else reject(error ?? new Error("the browser refused to save"));
        };
      }),
    close() {
      database.close();
      release();
      return Promise.resolve();
    },
  };
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
