import { ProtocolError } from "./frame.ts";

/**
 * Credit-based flow control for one direction of a flow. The receiver grants new credit for the bytes that it has
 * passed on. It also enlarges the window up to several times the path's bandwidth-delay product, because data waits at the
 * receiver until lost packets of other channels have arrived.
 */

/**
 * Bytes that a flow may send before the first CREDIT. This is part of the protocol: both sides must use the same value.
 */
export const INITIAL_WINDOW_BYTES = 256 * 1024;
/** The largest window that the protocol allows. */
export const MAX_WINDOW_BYTES = 64 * 1024 * 1024;

const GROWTH_ROUND_TRIPS = 2;

export class SendWindow {
  #available = INITIAL_WINDOW_BYTES;

  /** Bytes that may be sent now. */
  get available(): number {
    return this.#available;
  }

  /** @throws RangeError if `bytes` exceeds the available credit, which is a bug in the caller. */
  spend(bytes: number): void {
    if (bytes > this.#available) throw new RangeError(`${bytes} bytes sent on a credit of ${this.#available}`);
    this.#available -= bytes;
  }

  /** @throws ProtocolError if the credit would exceed the largest window. */
  grant(bytes: number): void {
    if (this.#available + bytes > MAX_WINDOW_BYTES) throw new ProtocolError("a CREDIT exceeds the largest window");
    this.#available += bytes;
  }
}

export class ReceiveWindow {
  #size = INITIAL_WINDOW_BYTES;
  /** Credit for bytes that have not arrived yet. */
  #granted = INITIAL_WINDOW_BYTES;
  #buffered = 0;
  /** When the last quarter of the window was complete, and the bytes that have arrived since. */
  #quarterAt: number | undefined;
  #arrived = 0;

  /** Bytes received and not yet passed on. */
  get buffered(): number {
    return this.#buffered;
  }

  get size(): number {
    return this.#size;
  }

  /** @throws ProtocolError if the sender exceeds its credit. */
  receive(bytes: number): void {
    if (bytes > this.#granted) throw new ProtocolError("DATA exceeds its credit");
    this.#granted -= bytes;
    this.#buffered += bytes;
    this.#arrived += bytes;
  }

  /** Records that bytes were passed on. */
  consume(bytes: number): void {
    this.#buffered -= bytes;
  }

  /**
   * Returns the credit to send now, which is 0 until it reaches a quarter of the window. The window first doubles if a
   * quarter of it has arrived within {@link GROWTH_ROUND_TRIPS} and the reader keeps up.
   * @param outOfOrderBytes the buffered bytes that wait for a lost packet, not for the reader.
   * @param roundTripMs 0 if the window must not grow.
   */
  credit(outOfOrderBytes: number, nowMs: number, roundTripMs: number): number {
    const quarter = this.#size / 4;
    if (this.#arrived >= quarter && this.#buffered - outOfOrderBytes < quarter) {
      const isFast = nowMs - (this.#quarterAt ?? nowMs) < GROWTH_ROUND_TRIPS * roundTripMs;
      if (isFast && this.#size < MAX_WINDOW_BYTES) this.#size *= 2;
      this.#arrived = 0;
      this.#quarterAt = nowMs;
    }
    const owed = this.#size - this.#granted - this.#buffered;
    if (owed < quarter) return 0;
    this.#granted += owed;
    return owed;
  }
}
