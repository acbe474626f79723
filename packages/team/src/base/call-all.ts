/** Calls all listeners. If a listener throws, the others still run, and its error is rethrown as an uncaught one. */
export function callAll(listeners: Iterable<() => void>): void {
  for (const listener of [...listeners])
    try {
      listener();
    } catch (error) {
      queueMicrotask(() => {
        throw error;
      });
    }
}
