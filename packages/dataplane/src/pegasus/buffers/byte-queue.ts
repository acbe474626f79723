import { buffers, keep, memoryOf, type PooledBuffer } from "./buffer-pool.ts";

/**
 * A queue of a stream's bytes whose memory is proportional to its length, whatever the sizes of the writes. A large
 * piece keeps its buffer. Small pieces are packed into buffers of the queue's own, like `tcp_collapse` does in Linux.
 */

/** A smaller piece is copied if other bytes wait before it. */
const SMALL_BYTES = 16 * 1024;
const LARGEST_CHUNK_BYTES = 64 * 1024;
/** A piece is also copied if it keeps more memory alive than twice its length plus this. */
const SPARE_BYTES = 1024;

export class ByteQueue {
  readonly #pieces: PooledBuffer[] = [];
  #length = 0;
  #heldBytes = 0;
  /** The free space behind the last piece, if that piece lies in a buffer of the queue's own. */
  #room = 0;

  get length(): number {
    return this.#length;
  }

  /** The memory that the waiting bytes keep alive. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The waiting bytes in order. They are valid until the queue changes. */
  get pieces(): readonly PooledBuffer[] {
    return this.#pieces;
  }

  /** Appends a piece, and calls its `giveBack` as soon as its bytes are copied or removed. */
  push(piece: PooledBuffer): void {
    const { bytes } = piece;
    const isWorthKeeping = this.#length === 0 || bytes.length >= SMALL_BYTES;
    if (isWorthKeeping && memoryOf(bytes) <= 2 * bytes.length + SPARE_BYTES) this.#append(piece, 0);
    else {
      this.#copy(bytes);
      piece.giveBack();
    }
    this.#length += bytes.length;
  }

  /**
   * Removes the first `count` bytes.
   * @param take receives them in order, and must call each piece's `giveBack`. A part of a piece is valid only until
   * the rest of that piece is given back.
   */
  shift(count: number, take: (piece: PooledBuffer) => void = release): void {
    const pieces = this.#pieces;
    let left = count;
    let whole = 0;
    for (const piece of pieces) {
      const { bytes, giveBack } = piece;
      if (left < bytes.length) {
        if (left === 0) break;
        pieces[whole] = { bytes: bytes.subarray(left), giveBack };
        take({ bytes: bytes.subarray(0, left), giveBack: keep });
        break;
      }
      this.#heldBytes -= memoryOf(bytes);
      left -= bytes.length;
      whole += 1;
      take(piece);
    }
    pieces.splice(0, whole);
    this.#length -= count;
    if (pieces.length === 0) this.#room = 0;
  }

  clear(): void {
    this.shift(this.#length);
  }

  #append(piece: PooledBuffer, room: number): void {
    this.#pieces.push(piece);
    this.#heldBytes += memoryOf(piece.bytes);
    this.#room = room;
  }

  /** Fills the last buffer, and puts the rest into a new buffer whose size grows with the queue. */
  #copy(bytes: Buffer): void {
    const fitting = Math.min(this.#room, bytes.length);
    const last = this.#pieces.at(-1);
    if (last !== undefined && fitting > 0) {
      const longer = Buffer.from(last.bytes.buffer, last.bytes.byteOffset, last.bytes.length + fitting);
      bytes.copy(longer, last.bytes.length, 0, fitting);
      this.#pieces[this.#pieces.length - 1] = { bytes: longer, giveBack: last.giveBack };
      this.#room -= fitting;
    }
    const rest = bytes.length - fitting;
    if (rest === 0) return;
    const chunk = buffers.take(Math.max(rest, Math.min(this.#length >> 1, LARGEST_CHUNK_BYTES)));
    bytes.copy(chunk.bytes, 0, fitting);
    this.#append({ ...chunk, bytes: chunk.bytes.subarray(0, rest) }, chunk.bytes.buffer.byteLength - rest);
  }
}

function release({ giveBack }: PooledBuffer): void {
  giveBack();
}
