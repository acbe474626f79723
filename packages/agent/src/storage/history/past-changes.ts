/** Reads the history for the check of reopenings. The history is expendable: if it cannot be read, it counts as lost. */

import type { Change } from "@arctic/client/schema";
import type { HistoryStore } from "./history-store.ts";

/** Returns the changes of one item, newest first. */
export function changesOfItem(history: HistoryStore, type: string, id: string): Change[] {
  return unlessLost(() => history.changesOf(type, id));
}

/** Returns all changes of these types, newest first. */
export function changesOfTypes(history: HistoryStore, types: readonly string[]): Change[] {
  return unlessLost(() => history.read(types, undefined, Number.MAX_SAFE_INTEGER).map(({ change }) => change));
}

function unlessLost(read: () => Change[]): Change[] {
  try {
    return read();
  } catch {
    return [];
  }
}
