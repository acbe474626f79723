/** Runs one operation at a time, in the order of their arrival. */
export class OperationQueue {
  #last: Promise<unknown> = Promise.resolve();
  /** The number of queued and running operations. */
  #count = 0;
  #isClosed = false;

  get isIdle(): boolean {
    return this.#count === 0;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Queues an operation. A closed queue refuses it, because it would recreate what the data plane removes when it
   * stops.
   */
  add<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(new Error("the data plane is stopping"));
    this.#count += 1;
    const result = this.#last.then(work, work);
    this.#last = result
      .catch(() => {})
      .finally(() => {
        this.#count -= 1;
      });
    return result;
  }

  /** Resolves when the queued operations have ended. */
  close(): Promise<unknown> {
    this.#isClosed = true;
    return this.#last;
  }
}

/**
 * Lets concurrent callers share one read. The read starts after each caller's call, so no caller gets state from before
 * its call.
 */
export function coalesced<T>(read: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return () => {
    if (next !== undefined) return next;
    next = running.then(() => {
      next = undefined;
      return read();
    });
    running = next.catch(() => {});
    return next;
  };
}
