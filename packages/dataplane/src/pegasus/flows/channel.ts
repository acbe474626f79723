import { buffers, keep, memoryOf, type PooledBuffer } from "../buffers/buffer-pool.ts";
import { encodeAck, type Frame, ProtocolError } from "../frames/frame.ts";
import { FrameDecoder } from "../frames/frame-decoder.ts";
import type { Clock } from "./clock.ts";
import type { MemoryBudget } from "./memory-budget.ts";
import * as TIMERS from "./timers.ts";

/**
 * An ordered byte stream between two workers that survives the loss of its link. The sender keeps the bytes that the
 * other side has not acknowledged, and retransmits them over the next link. The receiver drops bytes that it already
 * has.
 */

/** Takes a channel's bytes in order. The sink is the channel's own link, or a share of another channel's link. */
export interface ByteSink {
  /** Calls `written` asynchronously when the link can accept the next write. The bytes must not change until then. */
  write(bytes: Buffer, written: () => void): void;
  close(reason: string): void;
}

export interface ChannelOptions {
  readonly clock: Clock;
  readonly memory: MemoryBudget;
  /** Receives all frames except ACK. @throws ProtocolError */
  readonly onFrame: (frame: Frame) => void;
  /** Called when the channel accepts writes, initially or again. */
  readonly onReady: () => void;
  /** Called when the channel starts waiting for an acknowledgement. */
  readonly onWaiting?: () => void;
}

/** If this many bytes are unacknowledged, the channel accepts no writes. */
export const MAX_UNACKNOWLEDGED_BYTES = 64 * 1024 * 1024;
/** The limit while the worker is short of memory. It must exceed `ACK_EVERY_BYTES`. */
const MAX_UNACKNOWLEDGED_SHORT_BYTES = 1024 * 1024;
const ACK_EVERY_BYTES = 512 * 1024;
/** The acknowledgement of fewer bytes, such as a PING or a tunnel keepalive, may wait longer. */
const FEW_BYTES = 512;

interface Sent extends PooledBuffer {
  /** The position in the stream after this write's last byte. */
  readonly end: number;
}

export class Channel {
  /** The channel number in segment headers. */
  readonly #number: number;
  readonly #options: ChannelOptions;
  #decoder = new FrameDecoder();
  #link: ByteSink | undefined;
  /** The writes that are not yet freed, in order. */
  #kept: Sent[] = [];
  /** Index in `#kept` of the next write to give to the link. */
  #next = 0;
  #written = 0;
  #acknowledged = 0;
  /** The position in the stream up to which the bytes were passed to the link. */
  #sent = 0;
  /** The position after the last frame that the other side acknowledges promptly, which is every frame except ACK. */
  #awaited = 0;
  #progressAt = 0;
  #isSending = false;
  #received = 0;
  #ackSentFor = 0;
  #ackDelayMs = TIMERS.ackDelayMs;
  #cancelAck: (() => void) | undefined;
  #isClosed = false;

  constructor(number: number, options: ChannelOptions) {
    this.#number = number;
    this.#options = options;
  }

  get received(): number {
    return this.#received;
  }

  get written(): number {
    return this.#written;
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  get link(): ByteSink | undefined {
    return this.#link;
  }

  get isReady(): boolean {
    return (
      this.#link !== undefined &&
      !this.#isSending &&
      this.#next === this.#kept.length &&
      this.#written - this.#acknowledged < this.#maxUnacknowledged
    );
  }

  /** Since when the channel has waited for an acknowledgement without progress. Undefined if it is not waiting. */
  get waitsSince(): number | undefined {
    return this.#awaited > this.#acknowledged ? this.#progressAt : undefined;
  }

  get #maxUnacknowledged(): number {
    return this.#options.memory.isSendingShort ? MAX_UNACKNOWLEDGED_SHORT_BYTES : MAX_UNACKNOWLEDGED_BYTES;
  }

  /** Sends any pending acknowledgement now, and sets the delay of later acknowledgements. */
  acknowledgeWithin(ms: number): void {
    this.#ackDelayMs = ms;
    if (this.#cancelAck !== undefined) this.#sendAck();
  }

  /**
   * Continues over another link, after the bytes that the other side has received.
   * @throws ProtocolError if `received` exceeds the bytes that were written.
   */
  join(link: ByteSink, received: number): void {
    if (received > this.#written) throw new ProtocolError("it resumes a channel at an impossible offset");
    this.leave("another link took its place");
    // Another link may have delivered more bytes since the other side reported `received`.
    this.#acknowledged = Math.max(received, this.#acknowledged);
    this.#sent = this.#acknowledged;
    this.#free();
    this.#next = 0;
    this.#link = link;
    this.#progressAt = this.#options.clock.nowMs();
    if (this.waitsSince !== undefined) this.#options.onWaiting?.();
    this.#send();
    if (this.isReady) this.#options.onReady();
  }

  /** Closes the link. Unacknowledged bytes wait for the next link. */
  leave(reason: string): void {
    const link = this.#link;
    const sending = this.#kept[this.#next - 1];
    // Do not return this buffer to the pool: a shared link stays open and may still read it.
    if (this.#isSending && sending !== undefined) this.#kept[this.#next - 1] = { ...sending, giveBack: keep };
    this.#link = undefined;
    this.#isSending = false;
    link?.close(reason);
  }

  close(reason: string): void {
    this.#isClosed = true;
    this.leave(reason);
    this.#cancelAck?.();
    for (const { bytes } of this.#kept) this.#options.memory.addSent(-memoryOf(bytes));
    this.#kept = [];
    this.#next = 0;
  }

  /** Copies the pieces and sends them. `bytes` is their total length. */
  write(pieces: readonly Buffer[], bytes: number): void {
    const wasWaiting = this.#awaited > this.#acknowledged;
    this.#awaited = this.#written + bytes;
    this.#keep(pieces, bytes);
    if (wasWaiting) return;
    this.#progressAt = this.#options.clock.nowMs();
    this.#options.onWaiting?.();
  }

  /**
   * @param offset the position of the chunk in the stream.
   * @throws ProtocolError
   */
  receive(chunk: Buffer, offset: number): void {
    const known = this.#received - offset;
    if (known >= chunk.length) return;
    if (known < 0) throw new ProtocolError("bytes of a channel are missing");
    this.#received = offset + chunk.length;
    let isAckDue = false;
    this.#decoder.push(known === 0 ? chunk : chunk.subarray(known), (frame) => {
      if (frame.type === "ack") this.#receiveAck(frame.received);
      else {
        isAckDue = true;
        this.#options.onFrame(frame);
      }
    });
    if (this.#isClosed) return;
    const newBytes = this.#received - this.#ackSentFor;
    if (newBytes >= ACK_EVERY_BYTES) this.#sendAck();
    // Do not acknowledge a lone ACK, or the two sides would exchange ACKs forever. But acknowledge many, because their
    // sender keeps a buffer for each.
    else if (isAckDue || newBytes >= FEW_BYTES) this.#cancelAck ??= this.#acknowledgeLater(this.#ackDelayMs);
  }

  /**
   * Schedules an acknowledgement. Returns a function that cancels it.
   * @param ageMs the age of the oldest unacknowledged frame at the end of this delay.
   */
  #acknowledgeLater(ageMs: number): () => void {
    return this.#options.clock.after(this.#ackDelayMs, () => {
      const mayWait = this.#ackDelayMs === TIMERS.ackDelayMs && this.#received - this.#ackSentFor < FEW_BYTES;
      if (mayWait && ageMs < TIMERS.fewBytesAckDelayMs)
        this.#cancelAck = this.#acknowledgeLater(ageMs + this.#ackDelayMs);
      else this.#sendAck();
    });
  }

  #keep(pieces: readonly Buffer[], length: number): void {
    const header = encodeSegmentHeader(this.#number, this.#written, length);
    const { bytes, giveBack } = buffers.join([header, ...pieces], SEGMENT_HEADER_BYTES + length);
    this.#written += length;
    this.#options.memory.addSent(memoryOf(bytes));
    this.#kept.push({ bytes, giveBack, end: this.#written });
    this.#send();
  }

  #sendAck(): void {
    this.#cancelAck?.();
    this.#cancelAck = undefined;
    this.#ackSentFor = this.#received;
    const ack = encodeAck(this.#received);
    this.#keep([ack], ack.length);
  }

  #receiveAck(received: number): void {
    if (received > this.#written) throw new ProtocolError("an ACK acknowledges bytes that were never sent");
    // Bytes that are retransmitted after the loss of a link may contain outdated ACKs.
    if (received <= this.#acknowledged) return;
    const wasReady = this.isReady;
    this.#acknowledged = received;
    this.#progressAt = this.#options.clock.nowMs();
    this.#free();
    if (!wasReady && this.isReady) this.#options.onReady();
  }

  /**
   * Frees the writes that are both acknowledged and sent. A link cannot skip bytes, even if they have arrived over
   * another link.
   */
  #free(): void {
    const done = Math.min(this.#acknowledged, this.#sent);
    let count = 0;
    for (const { end, bytes, giveBack } of this.#kept) {
      if (end > done) break;
      // The socket may still read the bytes of the last write.
      if (!this.#isSending || count !== this.#next - 1) giveBack();
      this.#options.memory.addSent(-memoryOf(bytes));
      count += 1;
    }
    if (count === 0) return;
    this.#kept.splice(0, count);
    this.#next = Math.max(0, this.#next - count);
  }

  /** Gives the link one write at a time, so that a stalled link holds only one write. */
  #send(): void {
    const link = this.#link;
    const piece = this.#kept[this.#next];
    if (link === undefined || this.#isSending || piece === undefined) return;
    this.#isSending = true;
    this.#next += 1;
    this.#sent = piece.end;
    link.write(piece.bytes, () => {
      if (this.#link !== link) return;
      this.#isSending = false;
      this.#free();
      this.#send();
      if (this.isReady) this.#options.onReady();
    });
  }
}

/**
 * A link carries segments: a header (channel u8, offset u48, length u24, big-endian) and that many bytes of the
 * channel. So any link can carry any channel.
 */
export const SEGMENT_HEADER_BYTES = 10;

export function encodeSegmentHeader(channel: number, offset: number, length: number): Buffer {
  const header = Buffer.allocUnsafe(SEGMENT_HEADER_BYTES);
  header[0] = channel;
  header.writeUIntBE(offset, 1, 6);
  header.writeUIntBE(length, 7, 3);
  return header;
}

/**
 * Returns a function that takes a link's bytes in chunks of any size, and delivers each part of a segment as it
 * arrives.
 */
export function segmentReader(
  receive: (channel: number, offset: number, bytes: Buffer) => void,
): (chunk: Buffer) => void {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  let filled = 0;
  let channel = 0;
  let offset = 0;
  let missing = 0;
  return (chunk) => {
    for (let at = 0; at < chunk.length;) {
      if (missing > 0) {
        const bytes = at === 0 && missing >= chunk.length ? chunk : chunk.subarray(at, at + missing);
        at += bytes.length;
        missing -= bytes.length;
        offset += bytes.length;
        receive(channel, offset - bytes.length, bytes);
        continue;
      }
      header[filled++] = chunk[at++] ?? 0;
      if (filled < SEGMENT_HEADER_BYTES) continue;
      filled = 0;
      channel = header[0] ?? 0;
      offset = header.readUIntBE(1, 6);
      missing = header.readUIntBE(7, 3);
      if (missing === 0) throw new ProtocolError("a segment is empty");
    }
  };
}
