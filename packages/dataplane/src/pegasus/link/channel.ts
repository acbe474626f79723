import { buffers, type PooledBuffer } from "../flows/buffer-pool.ts";
import { encodeAck, type Frame, FrameDecoder, ProtocolError } from "../flows/frame.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import type { PegasusLink } from "./link.ts";

/**
 * An ordered byte stream between two workers that survives the loss of its link. It keeps the bytes that the other side
 * has not acknowledged, and sends them again over the next link.
 */

export interface ChannelOptions {
  readonly memory: MemoryBudget;
  /** Receives all frames except ACK. @throws ProtocolError */
  readonly onFrame: (frame: Frame) => void;
  /** The channel accepts writes (again). */
  readonly onReady: () => void;
}

/** If this many bytes are unacknowledged, the channel accepts no writes. */
export const MAX_UNACKNOWLEDGED_BYTES = 8 * 1024 * 1024;
/** The same while the worker is short of memory. It must exceed the bytes that are acknowledged at once. */
const MAX_UNACKNOWLEDGED_SHORT_BYTES = 1024 * 1024;
const ACK_EVERY_BYTES = 512 * 1024;
/**
 * Smaller amounts are acknowledged after this delay, so that the sender can free its copies when the channel is idle.
 */
const ACK_DELAY_MS = 3000;

interface Sent extends PooledBuffer {
  /** Position in the stream after its last byte. */
  readonly end: number;
}

export class Channel {
  readonly #options: ChannelOptions;
  #decoder = new FrameDecoder();
  #link: PegasusLink | undefined;
  /** Written and not yet acknowledged, in order. */
  #kept: Sent[] = [];
  /** Index in `#kept` of the next write to give to the link. */
  #next = 0;
  #written = 0;
  #acknowledged = 0;
  /** Position in the stream up to which the link has the bytes. */
  #sent = 0;
  #isSending = false;
  #received = 0;
  #ackSentFor = 0;
  #ackTimer: NodeJS.Timeout | undefined;

  constructor(options: ChannelOptions) {
    this.#options = options;
  }

  get received(): number {
    return this.#received;
  }

  get link(): PegasusLink | undefined {
    return this.#link;
  }

  get isUp(): boolean {
    return this.#link !== undefined;
  }

  get isReady(): boolean {
    return (
      this.#link !== undefined &&
      !this.#isSending &&
      this.#next === this.#kept.length &&
      this.#written - this.#acknowledged < this.#maxUnacknowledged
    );
  }

  get writeBytes(): number {
    return this.#link?.writeBytes ?? 0;
  }

  get #maxUnacknowledged(): number {
    return this.#options.memory.isSendingShort ? MAX_UNACKNOWLEDGED_SHORT_BYTES : MAX_UNACKNOWLEDGED_BYTES;
  }

  /**
   * Continues over another link, after the bytes that the other side has received. @throws ProtocolError if it cannot
   * have received that many, or that few.
   */
  join(link: PegasusLink, received: number): void {
    if (received < this.#acknowledged || received > this.#written)
      throw new ProtocolError("it resumes a channel at an impossible offset");
    this.leave("another link took its place");
    this.#acknowledge(received);
    this.#next = 0;
    this.#sent = received;
    this.#link = link;
    this.#send();
    if (this.isReady) this.#options.onReady();
  }

  /** Closes the link. Unacknowledged bytes wait for the next one. */
  leave(reason: string): void {
    const link = this.#link;
    this.#link = undefined;
    this.#isSending = false;
    link?.close(reason);
  }

  close(reason: string): void {
    this.leave(reason);
    clearTimeout(this.#ackTimer);
    this.#options.memory.addSent(this.#acknowledged - this.#written);
    this.#acknowledged = this.#written;
    this.#kept = [];
    this.#next = 0;
  }

  /** Copies the pieces and sends them. `bytes` is their total length. Call it only while the channel is ready. */
  write(pieces: readonly Buffer[], bytes: number): void {
    const copy = buffers.join(pieces, bytes);
    this.#written += bytes;
    this.#options.memory.addSent(bytes);
    this.#kept.push({ ...copy, end: this.#written });
    this.#send();
  }

  /** @throws ProtocolError */
  receive(chunk: Buffer): void {
    this.#received += chunk.length;
    let isAckDue = false;
    this.#decoder.push(chunk, (frame) => {
      if (frame.type === "ack") this.#receiveAck(frame.received);
      else {
        isAckDue = true;
        this.#options.onFrame(frame);
      }
    });
    if (this.#received - this.#ackSentFor >= ACK_EVERY_BYTES) this.#sendAck();
    // Do not answer each ACK with another one: the two sides would never stop.
    else if (isAckDue) this.#ackTimer ??= setTimeout(() => this.#sendAck(), ACK_DELAY_MS);
  }

  #sendAck(): void {
    clearTimeout(this.#ackTimer);
    this.#ackTimer = undefined;
    this.#ackSentFor = this.#received;
    const ack = encodeAck(this.#received);
    this.write([ack], ack.length);
  }

  #receiveAck(received: number): void {
    if (received > this.#sent) throw new ProtocolError("an ACK names bytes that were never sent");
    // Bytes that are sent again after the loss of a link may contain outdated ACKs.
    if (received <= this.#acknowledged) return;
    const wasReady = this.isReady;
    this.#acknowledge(received);
    if (!wasReady && this.isReady) this.#options.onReady();
  }

  #acknowledge(received: number): void {
    this.#options.memory.addSent(this.#acknowledged - received);
    this.#acknowledged = received;
    let count = 0;
    for (const { end, giveBack } of this.#kept) {
      if (end > received) break;
      // The socket may still read the bytes of the last write. Only a hostile peer acknowledges them now.
      if (!this.#isSending || count !== this.#next - 1) giveBack();
      count += 1;
    }
    if (count === 0) return;
    this.#kept.splice(0, count);
    this.#next = Math.max(0, this.#next - count);
  }

  /** Gives the link one write at a time, so that a stalled link holds only one. */
  #send(): void {
    const link = this.#link;
    const piece = this.#kept[this.#next];
    if (link === undefined || this.#isSending || piece === undefined) return;
    this.#isSending = true;
    this.#next += 1;
    const bytes = piece.bytes.subarray(piece.bytes.length - (piece.end - this.#sent));
    this.#sent = piece.end;
    link.write(bytes, () => {
      if (this.#link !== link) return;
      this.#isSending = false;
      this.#send();
      if (this.isReady) this.#options.onReady();
    });
  }
}
