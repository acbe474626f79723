import { lastError, libc } from "./libc.ts";

const IPPROTO_TCP = 6;
const TCP_MAXSEG = 2;

/**
 * Limits the TCP segments of a listening socket's connections, in both directions. Node has no such option.
 * @throws Error if the kernel refuses.
 */
export function limitSegmentSize(fd: number, bytes: number): void {
  const value = new Uint8Array(Int32Array.of(bytes).buffer);
  if (libc().setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, value, value.length) < 0)
    throw lastError("setsockopt", "TCP_MAXSEG");
}
