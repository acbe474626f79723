/** Tells a transfer from messages, by the bytes that a flow sends without a pause. Pure. */

/** A flow becomes bulk if its current burst plus its queue exceed this size. */
const BULK_BYTES = 64 * 1024;
/** The burst's size decays at this rate while the path keeps up with the flow. */
const DECAY_BYTES_PER_MS = 100;
/** A message up to this size fits the window of a link that is mostly idle. */
const SHORT_MESSAGE_BYTES = 4 * 1024;
/**
 * A burst ends if the flow has had nothing to send for half a round trip, or for this long. Such a pause means that the
 * sender was waiting for a request.
 */
const PAUSE_MS = 30;
/** If a flow was bulk within this time, its small writes count as part of the transfer, not as interactive. */
const AFTER_BULK_MS = 5000;

export class Burst {
  #bytes = 0;
  #sentAt = 0;
  /** When the flow last sent, or got new data for an empty queue. */
  #activeAt = 0;
  #bulkAt = Number.NEGATIVE_INFINITY;

  isBulk(queuedBytes: number): boolean {
    return this.#bytes + queuedBytes > BULK_BYTES;
  }

  isShortMessage(queuedBytes: number): boolean {
    return this.#bytes + queuedBytes <= SHORT_MESSAGE_BYTES;
  }

  /** Whether the last data was sent long after any bulk data. */
  get isInteractive(): boolean {
    return this.#sentAt - this.#bulkAt > AFTER_BULK_MS;
  }

  /** Call it when an empty queue gets data. */
  resume(nowMs: number, roundTripMs: number): void {
    const pauseMs = nowMs - this.#activeAt;
    const hasEnded = pauseMs > Math.min(PAUSE_MS, roundTripMs / 2);
    this.#bytes = hasEnded ? 0 : Math.max(0, this.#bytes - pauseMs * DECAY_BYTES_PER_MS);
    this.#activeAt = nowMs;
  }

  noteSent(bytes: number, nowMs: number): void {
    this.#bytes += bytes;
    this.#sentAt = nowMs;
    this.#activeAt = nowMs;
  }

  /** Records that the data just sent was bulk data. */
  noteBulk(): void {
    this.#bulkAt = this.#sentAt;
  }
}
