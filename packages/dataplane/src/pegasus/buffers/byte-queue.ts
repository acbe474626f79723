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
  /** A buffer of the queue's own that is still being filled. It follows the pieces. */
  #chunk: PooledBuffer | undefined;
  #chunkLength = 0;

  get length(): number {
    return this.#length;
  }

  /** The memory that the waiting bytes keep alive. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The waiting bytes in order. They are valid until the queue changes. */
  get pieces(): readonly PooledBuffer[] {
    this.#closeChunk();
    return this.#pieces;
  }

  /** Appends a piece, and calls its `giveBack` as soon as its bytes are copied or removed. */
  push(piece: PooledBuffer): void {
    const { bytes } = piece;
    const isWorthKeeping = this.#length === 0 || bytes.length >= SMALL_BYTES;
    if (isWorthKeeping && memoryOf(bytes) <= 2 * bytes.length + SPARE_BYTES) {
      this.#closeChunk();
      this.#pieces.push(piece);
      this.#heldBytes += memoryOf(bytes);
    } else {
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
    if (count > this.#length - this.#chunkLength) this.#closeChunk();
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
  }

  clear(): void {
    if (this.#length > 0) this.shift(this.#length);
  }

  /** Fills the chunk, and puts the rest into a new chunk whose size grows with the queue. */
  #copy(bytes: Buffer): void {
    const room = (this.#chunk?.bytes.length ?? 0) - this.#chunkLength;
    const fitting = Math.min(room, bytes.length);
    if (fitting > 0) this.#fill(fitting === bytes.length ? bytes : bytes.subarray(0, fitting));
    if (fitting === bytes.length) return;
    this.#closeChunk();
    this.#chunk = buffers.takeAtLeast(
      Math.max(bytes.length - fitting, Math.min(this.#length >> 1, LARGEST_CHUNK_BYTES)),
    );
    this.#heldBytes += memoryOf(this.#chunk.bytes);
    this.#fill(fitting === 0 ? bytes : bytes.subarray(fitting));
  }

  #fill(bytes: Buffer): void {
    this.#chunk?.bytes.set(bytes, this.#chunkLength);
    this.#chunkLength += bytes.length;
  }

  #closeChunk(): void {
    const chunk = this.#chunk;
    if (chunk === undefined) return;
    this.#pieces.push({ bytes: chunk.bytes.subarray(0, this.#chunkLength), giveBack: chunk.giveBack });
    this.#chunk = undefined;
    this.#chunkLength = 0;
  }
}

function release({ giveBack }: PooledBuffer): void {
  giveBack();
}
