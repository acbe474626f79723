import type { Listeners } from "../base/listeners.ts";

/**
 * Calls a listener with a snapshot, immediately and whenever an event has replaced the snapshot. Returns a function
 * that unsubscribes.
 */
export function subscribeTo<T>(events: Listeners, read: () => T, listener: (snapshot: T) => void): () => void {
  let last: T | undefined;
  const update = () => {
    const snapshot = read();
    if (snapshot === last) return;
    last = snapshot;
    listener(snapshot);
  };
  const unsubscribe = events.add(update);
  try {
    update();
  } catch (error) {
    unsubscribe();
    throw error;
  }
  return unsubscribe;
}
