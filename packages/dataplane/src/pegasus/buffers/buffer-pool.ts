/**
 * Reuses the buffers into which data is copied. Allocating a buffer for each read costs more than the copy, and makes
 * the garbage collector run after every few megabytes of traffic. Each buffer has memory of its own: a few waiting bytes
 * from Node's shared pool would keep a whole slab of 64 KiB alive.
 */

/**
 * A buffer, and the function that returns it to the pool. If the function is never called, the garbage collector frees
 * the memory.
 */
export interface PooledBuffer {
  readonly bytes: Buffer;
  /** Call it at most once, when nothing reads the bytes any more. */
  readonly giveBack: () => void;
}

const MIN_BYTES = 256;
const MAX_BYTES = 512 * 1024;
/**
 * The free buffers of one size keep at most this much memory. A fast transfer's unacknowledged data lies in large
 * buffers, and its amount swings by tens of megabytes. Allocating those buffers again causes a full garbage collection
 * every second.
 */
const MAX_FREE_BYTES = { small: 8 * 1024 * 1024, large: 32 * 1024 * 1024 } as const;
const LARGE_BYTES = 256 * 1024;
/** About what V8 and the C library need for the objects that describe one buffer. */
const OBJECT_BYTES = 512;

/** The memory that a buffer keeps alive, even if it shows only a part of that memory. */
export const memoryOf = (bytes: Buffer): number => bytes.buffer.byteLength + OBJECT_BYTES;

export class BufferPool {
  /**
   * Free buffers by their size, a power of two. In each stack, the last buffer is the most likely to be in the CPU's
   * caches.
   */
  readonly #freeBySize = new Map<number, Buffer[]>();

  /** Copies the bytes. The caller may then reuse its own memory. */
  copy(bytes: Uint8Array): PooledBuffer {
    return this.join([bytes], bytes.length);
  }

  /** Copies the pieces into one buffer, in order. `length` is their total size in bytes. */
  join(pieces: readonly Uint8Array[], length: number): PooledBuffer {
    const joined = this.take(length);
    let at = 0;
    for (const piece of pieces) {
      joined.bytes.set(piece, at);
      at += piece.length;
    }
    return joined;
  }

  /** Returns a buffer that is not zeroed, and may hold old data. */
  take(length: number): PooledBuffer {
    const { bytes, giveBack } = this.takeAtLeast(length);
    return { bytes: bytes.subarray(0, length), giveBack };
  }

  /** Like {@link take}, but returns the buffer's whole memory. */
  takeAtLeast(length: number): PooledBuffer {
    if (length > MAX_BYTES) return { bytes: Buffer.allocUnsafeSlow(length), giveBack: keep };
    const size = powerOfTwoFrom(Math.max(MIN_BYTES, length));
    const bytes = this.#freeBySize.get(size)?.pop() ?? Buffer.allocUnsafeSlow(size);
    return { bytes, giveBack: () => this.#giveBack(bytes) };
  }

  /** Leaves the free buffers to the garbage collector. */
  clear(): void {
    this.#freeBySize.clear();
  }

  #giveBack(memory: Buffer): void {
    const free = this.#freeBySize.get(memory.length) ?? [];
    const mostBytes = memory.length >= LARGE_BYTES ? MAX_FREE_BYTES.large : MAX_FREE_BYTES.small;
    if ((free.length + 1) * Math.max(memory.length, 2 * OBJECT_BYTES) > mostBytes) return;
    free.push(memory);
    this.#freeBySize.set(memory.length, free);
  }
}

/** The smallest power of two that is not below `length`. */
function powerOfTwoFrom(length: number): number {
  return 1 << (32 - Math.clz32(length - 1));
}

/** Shared by all connections of a worker. */
export const buffers = new BufferPool();

/** The `giveBack` of memory that is not pooled. It does nothing. */
export const keep = (): void => {};
