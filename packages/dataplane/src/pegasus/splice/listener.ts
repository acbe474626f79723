import { lastError, libc, SOCK_CLOEXEC, SOCK_NONBLOCK, wouldBlock } from "../../base/linux/libc.ts";
import * as TIMERS from "../flows/timers.ts";
import { closeDescriptor, type Polled, watchDescriptor } from "./poller.ts";

/** Accepts the connections of a listening, non-blocking descriptor. */

/** The worker serves its open connections between batches of this size. */
const ACCEPTS_PER_TURN = 32;

export class Listener implements Polled {
  #fd: number | undefined;
  readonly #take: (fd: number) => void;
  readonly #onFault: (reason: string) => void;
  #isRetryDue = false;

  /**
   * @param take receives each connection's non-blocking descriptor, and must close it eventually.
   * @param onFault called with the reason if accepting fails.
   */
  constructor(fd: number, take: (fd: number) => void, onFault: (reason: string) => void) {
    this.#fd = fd;
    this.#take = take;
    this.#onFault = onFault;
    watchDescriptor(fd, this);
  }

  ready(): void {
    if (!this.#isRetryDue) this.acceptNow();
  }

  /** Accepts a batch of the waiting connections. */
  acceptNow(): void {
    for (let accepted = 0; accepted < ACCEPTS_PER_TURN; accepted += 1) {
      if (this.#fd === undefined) return;
      const fd = libc().accept4(this.#fd, null, null, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd >= 0) this.#take(fd);
      else if (wouldBlock()) return;
      else {
        // Accepting fails if no descriptor is free. The connection waits in the backlog until other flows end.
        this.#onFault(lastError("accept", "a captured connection").message);
        this.#retry((task) => setTimeout(task, TIMERS.acceptRetryMs).unref());
        return;
      }
    }
    this.#retry(setImmediate);
  }

  /** The accepted connections stay open. */
  close(): void {
    if (this.#fd !== undefined) closeDescriptor(this.#fd);
    this.#fd = undefined;
  }

  #retry(later: (task: () => void) => unknown): void {
    if (this.#isRetryDue) return;
    this.#isRetryDue = true;
    later(() => {
      this.#isRetryDue = false;
      this.ready();
    });
  }
}
