/**
 * Limits the memory of all sessions of a worker. It counts received bytes that wait for slow readers, queued bytes that
 * wait for a link, and sent bytes that are not acknowledged yet.
 */
export class MemoryBudget {
  /** The sessions' muxes. */
  readonly users = new Set<MemoryUser>();
  #receivedBytes = 0;
  #queuedBytes = 0;
  #sentBytes = 0;

  /** @param bytes negative if they were passed on. */
  addReceived(bytes: number): void {
    this.#receivedBytes += bytes;
  }

  /** @param bytes negative if they were sent. */
  addQueued(bytes: number): void {
    this.#queuedBytes += bytes;
    if (bytes > 0) this.enforce();
  }

  /** @param bytes negative if they were acknowledged. */
  addSent(bytes: number): void {
    this.#sentBytes += bytes;
  }

  /** Receive windows must not grow. */
  get isReceivingShort(): boolean {
    return this.#receivedBytes > SHORT_BYTES;
  }

  /** Channels must keep fewer unacknowledged bytes. */
  get isSendingShort(): boolean {
    return this.#sentBytes > SHORT_BYTES;
  }

  /** If the worker is over its budget, resets the largest flow of the session that uses the most memory. */
  enforce(): void {
    if (this.#receivedBytes + this.#queuedBytes <= MAX_BYTES) return;
    const [largest] = [...this.users].sort((a, b) => b.waitingBytes - a.waitingBytes);
    largest?.resetLargestFlow();
  }
}

export interface MemoryUser {
  /** Bytes that wait for readers or for a link. */
  readonly waitingBytes: number;
  /** Resets the flow with the most waiting bytes. */
  resetLargestFlow(): void;
}

const SHORT_BYTES = 128 * 1024 * 1024;
const MAX_BYTES = 512 * 1024 * 1024;
