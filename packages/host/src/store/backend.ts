/** The changed entries of a store by key. `undefined` deletes. */
export type Entries = ReadonlyMap<string, string | undefined>;

/** Keeps texts under keys: a file, a database or nothing at all. Only one program may use it at a time. */
export interface Backend {
  read(): Promise<ReadonlyMap<string, string>>;
  /** Resolves once all entries would survive a power cut. Rejects if none was changed. One call at a time. */
  write(entries: Entries): Promise<void>;
  close(): Promise<void>;
}

/** Keeps the entries in memory. They survive `close`, so a test can open the backend again. */
export function memoryBackend(): Backend {
  const textByKey = new Map<string, string>();
  return {
    read: () => Promise.resolve(new Map(textByKey)),
    write(entries) {
      for (const [key, text] of entries)
        if (text === undefined) textByKey.delete(key);
        else textByKey.set(key, text);
      return Promise.resolve();
    },
    close: () => Promise.resolve(),
  };
}

/** The keys of entries that say where other devices were last found. */
export const HINT_PREFIX = "peer ";
