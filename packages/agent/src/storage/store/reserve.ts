import { closeSync, fsyncSync, ftruncateSync, openSync, rmSync, statSync, writeSync } from "node:fs";

/** Disk space that is set aside for the time when the disk is full. */
export interface Reserve {
  /** Allocates the space. Throws an Error, and holds no space, unless twice as much is free. */
  fill(): void;
  /** Frees the space. */
  release(): void;
}

const RESERVE_BYTES = 1024 * 1024;
const CHUNK_BYTES = 64 * 1024;

/** A reserve in a file of random bytes, which no file system can compress. */
export function createFileReserve(path: string, randomBytes: (length: number) => Uint8Array): Reserve {
  const release = () => rmSync(path, { force: true });
  return {
    fill() {
      if (statSync(path, { throwIfNoEntry: false })?.size === RESERVE_BYTES) return;
      release();
      const descriptor = openSync(path, "wx", 0o600);
      try {
        for (let written = 0; written < 2 * RESERVE_BYTES; written += CHUNK_BYTES)
          writeWhole(descriptor, randomBytes(CHUNK_BYTES));
        // Twice the size was written as hysteresis, so that an almost full disk does not flap between full and free.
        ftruncateSync(descriptor, RESERVE_BYTES);
        fsyncSync(descriptor);
      } catch (error) {
        release();
        throw error;
      } finally {
        closeSync(descriptor);
      }
    },
    release,
  };
}

/** Writes all bytes. An almost full disk may accept only part of a write. */
function writeWhole(descriptor: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += writeSync(descriptor, bytes, at);
}
