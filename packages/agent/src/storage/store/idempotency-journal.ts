import { AsyncLocalStorage } from "node:async_hooks";
import type { Store, StoreChange, StoredOutcome } from "./store.ts";

/** The journal's entry for a request that is being executed. */
export interface JournalEntry {
  readonly outcome: StoredOutcome;
  /** True once the request has stored a change, and this entry with it. */
  isStored: boolean;
}

/** A store that keeps a journal of the requests that have changed something. */
export interface JournalingStore extends Store {
  /**
   * Runs a request's work. The first change that it stores includes the journal entry, in the same transaction. So the
   * entry exists if and only if the request changed something, even if the agent is killed meanwhile.
   */
  journaled<T>(entry: JournalEntry, work: () => Promise<T>): Promise<T>;
}

export function createJournalingStore(store: Store): JournalingStore {
  const running = new AsyncLocalStorage<{ entry: JournalEntry | undefined }>();
  const withEntry = (change: StoreChange, keep: (change: StoreChange) => void): void => {
    const entry = running.getStore()?.entry;
    if (entry === undefined || entry.isStored) keep(change);
    else {
      keep({ ...change, outcomes: [...(change.outcomes ?? []), entry.outcome] });
      entry.isStored = true;
    }
  };
  return {
    get refusal() {
      return store.refusal;
    },
    load: () => store.load(),
    commit: (change) => withEntry(change, (complete) => store.commit(complete)),
    write: (change) => withEntry(change, (complete) => store.write(complete)),
    flush: () => store.flush(),
    probe: () => store.probe(),
    close: () => store.close(),
    async journaled(entry, work) {
      const scope: { entry: JournalEntry | undefined } = { entry };
      try {
        return await running.run(scope, work);
      } finally {
        // Timers that the work has started keep its context, but their changes do not belong to the request.
        scope.entry = undefined;
      }
    },
  };
}
