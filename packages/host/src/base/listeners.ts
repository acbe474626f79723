/** The application's callbacks for one kind of event. */
export class Listeners {
  readonly #all = new Set<() => void>();

  /** Returns a function that unsubscribes. A listener that is added twice is called twice. */
  add(listener: () => void): () => void {
    const own = () => listener();
    this.#all.add(own);
    return () => void this.#all.delete(own);
  }

  /**
   * Calls all listeners. If a listener throws, the others still run, and its error is rethrown as an uncaught error.
   */
  call(): void {
    for (const listener of [...this.#all])
      try {
        listener();
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
  }
}
