import type { Clock } from "../flows/clock.ts";
import { type AuthenticatedSocket, type DialError, isDialError } from "./network.ts";

/**
 * Looks for a better path to a peer while its links are indirect, or lead to an address that the peer may have left.
 */

export interface RenewalOptions {
  readonly clock: Clock;
  /** Starts a dial and returns the function that cancels it. Returns undefined if no link needs a better path. */
  readonly dial: (done: (result: AuthenticatedSocket | DialError) => void) => (() => void) | undefined;
  /** The pause after a failed dial, by the number of failed dials before it. */
  readonly delayMs: (failures: number) => number;
  readonly onFound: (socket: AuthenticatedSocket) => void;
}

export class Renewal {
  readonly #options: RenewalOptions;
  #cancel: (() => void) | undefined;
  #failures = 0;

  constructor(options: RenewalOptions) {
    this.#options = options;
  }

  /** Does nothing if a search is already running. */
  start(): void {
    this.#cancel ??= this.#options.dial((result) => {
      if (isDialError(result)) {
        this.#cancel = this.#options.clock.after(this.#options.delayMs(this.#failures), () => {
          this.#cancel = undefined;
          this.start();
        });
        this.#failures += 1;
        return;
      }
      this.#failures = 0;
      this.#cancel = undefined;
      this.#options.onFound(result);
      this.start();
    });
  }

  restart(): void {
    this.stop();
    this.start();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#failures = 0;
  }
}
