/** The changed entries of a store, by key. `undefined` deletes the entry. */
export type Entries = ReadonlyMap<string, string | undefined>;

/** A key-value store for strings: a file, a database or memory. Only one program may use it at a time. */
export interface Backend {
  read(): Promise<ReadonlyMap<string, string>>;
  /** Resolves once all entries would survive a power cut. If it rejects, no entry was changed. Calls do not overlap. */
  write(entries: Entries): Promise<void>;
  close(): Promise<void>;
}

/**
 * Keeps the entries in memory. They survive `close`, so a test can open the backend again.
 * @example
 * ```ts
 * const node = await openNode({ kinds, store: memoryBackend() });
 * ```
 */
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

/** The key prefix of hints: entries that record where other devices were last reached. */
export const HINT_PREFIX = "peer ";
