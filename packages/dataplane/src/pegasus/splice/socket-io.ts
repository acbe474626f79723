import { writevSync } from "node:fs";
import { lastErrorName, libc, wouldBlock } from "../../base/linux/libc.ts";
import { buffers, type PooledBuffer } from "../buffers/buffer-pool.ts";
import type { End } from "../frames/frame.ts";

/**
 * Reads and writes the sockets of clients and servers. A large read keeps the buffer that the kernel has filled. A small
 * read is copied out of it, so that a few waiting bytes do not hold a large buffer.
 */

const MSG_NOSIGNAL = 0x4000;
const BUFFER_BYTES = 256 * 1024;
const KEPT_FROM_BYTES = BUFFER_BYTES / 2;

/** The buffer for the next read of any socket. */
let spare: PooledBuffer | undefined;

/** Reads up to `most` bytes from a non-blocking socket. After the last byte, it returns how the stream has ended. */
export function readPiece(fd: number, most: number): PooledBuffer | "nothing" | End {
  spare ??= buffers.take(BUFFER_BYTES);
  const { bytes, giveBack } = spare;
  const length = Number(libc().recv(fd, bytes, Math.min(most, BUFFER_BYTES), 0));
  if (length < 0) return wouldBlock() ? "nothing" : "reset";
  if (length === 0) return "fin";
  if (length < KEPT_FROM_BYTES) return buffers.copy(bytes.subarray(0, length));
  spare = undefined;
  return { bytes: bytes.subarray(0, length), giveBack };
}

/**
 * Writes to a non-blocking socket, and returns the number of bytes that the kernel has accepted. One system call takes
 * all pieces, because each further call would cost another packet. If the connection has failed, it returns {@link endOf} the error.
 */
export function writePieces(fd: number, pieces: readonly PooledBuffer[]): number | End {
  const [first] = pieces;
  if (first !== undefined && pieces.length === 1) {
    const sent = Number(libc().send(fd, first.bytes, first.bytes.length, MSG_NOSIGNAL));
    return sent >= 0 || wouldBlock() ? Math.max(0, sent) : endOf(lastErrorName());
  }
  try {
    return writevSync(
      fd,
      pieces.map(({ bytes }) => bytes),
    );
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    return code === "EAGAIN" ? 0 : endOf(code);
  }
}

/** How the endpoint's stream has ended, by its socket's error. Linux reports a reset that follows a FIN as EPIPE. */
export const endOf = (error: string): End => (error === "EPIPE" ? "fin" : "reset");
