/** Elects one of several tabs by a Web Lock. See https://w3c.github.io/web-locks/. */
export class LeaderLock {
  readonly #name: string;
  readonly #onChange: () => void;
  /** Aborts the current request, whether it is queued or holds the lock. */
  #request = new AbortController();
  #isHeld = false;

  constructor(name: string, onChange: () => void) {
    this.#name = name;
    this.#onChange = onChange;
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Takes the lock if it is free, and queues for it otherwise. Resolves once that is decided. */
  start(): Promise<void> {
    return new Promise((resolve) => this.#ask({ ifAvailable: true }, resolve));
  }

  /** Takes the lock from its holder. The lock counts as held immediately. */
  steal(): void {
    if (this.#isHeld) return;
    this.#ask({ steal: true });
    this.#setHeld(true);
  }

  stop(): void {
    this.#request.abort();
    this.#isHeld = false;
  }

  /** Replaces the current request with a new request. Without options, the request waits in the queue. */
  #ask(options?: LockOptions, onAnswer?: () => void): void {
    this.#request.abort();
    this.#request = new AbortController();
    const { signal } = this.#request;
    const hold = async (lock: Lock | null) => {
      onAnswer?.();
      if (lock === null || signal.aborted) return;
      this.#setHeld(true);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    };
    const queueAgain = () => {
      if (signal.aborted) return;
      this.#setHeld(false);
      this.#ask();
    };
    navigator.locks.request(this.#name, options ?? { signal }, hold).then(queueAgain, (error: Error) => {
      onAnswer?.();
      // Another tab has stolen the lock. Any other error means that this page is ending.
      if (error.name === "AbortError") queueAgain();
    });
  }

  #setHeld(isHeld: boolean): void {
    if (isHeld === this.#isHeld) return;
    this.#isHeld = isHeld;
    this.#onChange();
  }
}
