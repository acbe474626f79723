import { lastError, libc, SOCK_CLOEXEC, SOCK_STREAM } from "./libc.ts";

/**
 * BBR, a TCP congestion control that does not treat packet loss as congestion (draft-ietf-ccwg-bbr). Linux has it as
 * the module `tcp_bbr`. Arctic selects it per socket, so the host's other connections are not affected.
 */

/**
 * Whether sockets of this host can use BBR. If the caller has CAP_NET_ADMIN, the kernel loads the module, and then
 * every process may use it.
 */
export function hasBbr(): boolean {
  const fd = libc().socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw lastError("socket", "a probe");
  const isThere = useBbr(fd);
  libc().close(fd);
  return isThere;
}

/** Returns false if this kernel has no BBR. The socket then keeps its congestion control. */
export function useBbr(fd: number): boolean {
  return libc().setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, NAME, NAME.length) === 0;
}

/** Selects Reno, which every kernel has and lets every process use. A socket that BBR has paced remains paced. */
export function useReno(fd: number): boolean {
  return libc().setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, RENO, RENO.length) === 0;
}

const AF_INET = 2;
const IPPROTO_TCP = 6;
const TCP_CONGESTION = 13;
const NAME = Buffer.from("bbr");
const RENO = Buffer.from("reno");
