import { writevSync } from "node:fs";
import { libc, wouldBlock } from "../../linux/libc.ts";
import { buffers, type PooledBuffer } from "../flows/buffer-pool.ts";

/**
 * Reads and writes the sockets of clients and servers. A large read keeps the buffer that the kernel has filled. A small
 * read is copied out of it, so that a few waiting bytes do not hold a large buffer.
 */

const MSG_NOSIGNAL = 0x4000;
const BUFFER_BYTES = 256 * 1024;
const KEPT_FROM_BYTES = BUFFER_BYTES / 2;

/** The buffer for the next read of any socket. */
let spare: PooledBuffer | undefined;

/** Reads up to `most` bytes from a non-blocking socket. `failed` means that the connection was reset. */
export function readPiece(fd: number, most: number): PooledBuffer | "nothing" | "ended" | "failed" {
  spare ??= buffers.take(BUFFER_BYTES);
  const { bytes, giveBack } = spare;
  const length = Number(libc().recv(fd, bytes, Math.min(most, BUFFER_BYTES), 0));
  if (length < 0) return wouldBlock() ? "nothing" : "failed";
  if (length === 0) return "ended";
  if (length < KEPT_FROM_BYTES) return buffers.copy(bytes.subarray(0, length));
  spare = undefined;
  return { bytes: bytes.subarray(0, length), giveBack };
}

/**
 * Writes to a non-blocking socket, and returns the number of bytes that the kernel has accepted. One system call takes
 * all pieces, because each further call would cost another packet.
 */
export function writePieces(fd: number, pieces: readonly PooledBuffer[]): number | "failed" {
  const [first] = pieces;
  if (first !== undefined && pieces.length === 1) {
    const sent = Number(libc().send(fd, first.bytes, first.bytes.length, MSG_NOSIGNAL));
    return sent >= 0 || wouldBlock() ? Math.max(0, sent) : "failed";
  }
  try {
    return writevSync(
      fd,
      pieces.map(({ bytes }) => bytes),
    );
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EAGAIN" ? 0 : "failed";
  }
}
