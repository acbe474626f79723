import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import type { Endpoint } from "../frames/frame.ts";

/**
 * Ends the half-open connections that clients and servers keep after this gateway's reboot (RFC 9293, section 3.5.1).
 *
 * A reset needs the exact sequence number, which was lost with the socket. So the gateway sends an ACK with a random
 * sequence number. The endpoint answers with the number that it expects, and the kernel, which has no such connection,
 * resets that answer. If the same ports belong to a new connection by then, the ACK does no harm.
 */

/** A connection as seen from this gateway's lost socket. */
export interface HalfOpenConnection {
  /** The address on whose behalf the gateway sent packets. */
  readonly source: Endpoint;
  /** The client or server that still has the connection. */
  readonly destination: Endpoint;
  /** The mark that routes the connection's packets. */
  readonly mark: number;
}

/** Bounds the number of connections that a peer can make this host queue. */
const MAX_WAITING = 65_536;
const BATCH_SIZE = 200;

export class HalfOpenResets {
  readonly #clock: Clock;
  readonly #sendAck: (connection: HalfOpenConnection) => void;
  readonly #waiting: HalfOpenConnection[] = [];

  constructor(clock: Clock, sendAck: (connection: HalfOpenConnection) => void) {
    this.#clock = clock;
    this.#sendAck = sendAck;
  }

  add(connection: HalfOpenConnection): void {
    if (this.#waiting.length >= MAX_WAITING) return;
    if (this.#waiting.push(connection) === 1) this.#scheduleBatch();
  }

  #scheduleBatch(): void {
    this.#clock.after(TIMERS.halfOpenBatchMs, () => {
      const batch = this.#waiting.splice(0, BATCH_SIZE);
      for (const delayMs of TIMERS.halfOpenAttemptsAtMs) {
        this.#clock.after(delayMs, () => {
          for (const connection of batch) this.#sendAck(connection);
        });
      }
      if (this.#waiting.length > 0) this.#scheduleBatch();
    });
  }
}
