/** The application's callbacks for one kind of event. */
export class Listeners<Event extends unknown[] = []> {
  readonly #all = new Set<(...event: Event) => void>();

  /** Returns a function that unsubscribes. A listener that is added twice is called twice. */
  add(listener: (...event: Event) => void): () => void {
    const own = (...event: Event) => listener(...event);
    this.#all.add(own);
    return () => void this.#all.delete(own);
  }

  /**
   * Calls all listeners. If a listener throws, the others still run, and its error is rethrown as an uncaught error.
   */
  call(...event: Event): void {
    for (const listener of [...this.#all])
      try {
        listener(...event);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
  }
}
