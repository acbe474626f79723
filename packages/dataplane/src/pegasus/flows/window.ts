import { INITIAL_WINDOW_BYTES } from "../frames/frame.ts";
import { ProtocolError } from "../frames/protocol-error.ts";

/**
 * Credit-based flow control for one direction of a flow. The receiver grants new credit for the bytes that it has
 * passed on. It also enlarges the window up to several times the path's bandwidth-delay product, because data waits at the
 * receiver until lost packets of other channels have arrived.
 */

/** The largest window that the protocol allows. */
export const MAX_WINDOW_BYTES = 64 * 1024 * 1024;

const GROWTH_ROUND_TRIPS = 2;

export class SendWindow {
  #available: number;
  /** Whether the receiver has asked to wait for its next CREDIT. */
  isHeld = false;

  constructor(bytes: number) {
    this.#available = bytes;
  }

  /** Bytes that may be sent now. */
  get available(): number {
    return this.availableWith(0);
  }

  /** Bytes that may be sent now, if the receiver allows `extraBytes` beyond the credit. */
  availableWith(extraBytes: number): number {
    return this.isHeld ? 0 : Math.max(0, this.#available + extraBytes);
  }

  /** @throws RangeError if `bytes` exceeds the available credit, which is a bug in the caller. */
  spend(bytes: number, extraBytes = 0): void {
    if (bytes > this.#available + extraBytes)
      throw new RangeError(`${bytes} bytes sent on a credit of ${this.#available}`);
    this.#available -= bytes;
  }

  /** @throws ProtocolError if the credit would exceed the largest window. */
  grant(bytes: number): void {
    if (this.#available + bytes > MAX_WINDOW_BYTES) throw new ProtocolError("a CREDIT exceeds the largest window");
    this.#available += bytes;
    this.isHeld = false;
  }
}

export class ReceiveWindow {
  #size: number;
  /** Credit for bytes that have not arrived yet. Negative if the sender has used an extra window. */
  #granted: number;
  #buffered = 0;
  /** When the last quarter of the window was complete, and the bytes that have arrived since. */
  #quarterAt: number | undefined;
  #arrived = 0;
  /** Whether the sender was asked to wait for the next CREDIT. */
  isHeld = false;

  constructor(size: number, granted = size) {
    this.#size = size;
    this.#granted = granted;
  }

  get granted(): number {
    return this.#granted;
  }

  /** Bytes received and not yet passed on. */
  get buffered(): number {
    return this.#buffered;
  }

  get size(): number {
    return this.#size;
  }

  /** @throws ProtocolError if the sender exceeds its credit by more than `extraBytes`. */
  receive(bytes: number, extraBytes = 0): void {
    if (bytes > this.#granted + extraBytes) throw new ProtocolError("DATA exceeds its credit");
    this.#granted -= bytes;
    this.#buffered += bytes;
    this.#arrived += bytes;
  }

  /** Records that bytes were passed on. */
  consume(bytes: number): void {
    this.#buffered -= bytes;
  }

  /**
   * Takes back credit that the sender has not used.
   * @throws ProtocolError if the sender did not have that much credit.
   */
  takeBack(bytes: number, leastSize: number): void {
    if (bytes > this.#granted) throw new ProtocolError("a RETURN exceeds the credit");
    this.#granted -= bytes;
    this.#size = Math.max(leastSize, this.#size - bytes);
  }

  /**
   * Returns the credit to send now, which is 0 until it reaches a quarter of the window. The window first doubles if a
   * quarter of it has arrived within {@link GROWTH_ROUND_TRIPS} and the reader keeps up. It shrinks by a quarter if
   * more than half of it waits for the reader, because such a queue only costs memory.
   * @param outOfOrderBytes the buffered bytes that wait for a lost packet, not for the reader.
   * @param mostBytes the largest window that there is memory for. A larger window shrinks as its credit is used.
   */
  credit(outOfOrderBytes: number, nowMs: number, roundTripMs: number, mostBytes = MAX_WINDOW_BYTES): number {
    const quarter = Math.min(this.#size, mostBytes) / 4;
    const unread = this.#buffered - outOfOrderBytes;
    const isTooLarge = unread > 2 * quarter && 3 * quarter >= INITIAL_WINDOW_BYTES;
    if (this.#arrived >= quarter && (unread < quarter || isTooLarge)) {
      if (isTooLarge) this.#size = Math.floor(3 * quarter);
      else if (nowMs - (this.#quarterAt ?? nowMs) < GROWTH_ROUND_TRIPS * roundTripMs) this.#size *= 2;
      this.#arrived = 0;
      this.#quarterAt = nowMs;
    }
    this.#size = Math.min(this.#size, mostBytes, MAX_WINDOW_BYTES);
    const owed = this.#size - this.#granted - this.#buffered;
    const isReleased = this.isHeld && this.#buffered === outOfOrderBytes;
    if (owed < quarter && !isReleased) return 0;
    const bytes = Math.max(owed, isReleased ? 1 : 0);
    this.isHeld = false;
    this.#granted += bytes;
    return bytes;
  }
}
