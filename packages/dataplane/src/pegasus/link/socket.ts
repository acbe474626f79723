import type net from "node:net";
import {
  addressFromBytes,
  addressToBytes,
  formatAddress,
  type IpAddress,
  ipv4Within,
  parseAddress,
} from "../../base/addresses/cidr.ts";
import { useBbr, useReno } from "../../base/linux/bbr.ts";
import { innerSocket, takeInnerSocket } from "../../base/linux/inner-sockets.ts";
import {
  lastError,
  libc,
  SOCK_CLOEXEC,
  SOCK_DGRAM,
  SOCK_NONBLOCK,
  SOCK_STREAM,
  SOL_SOCKET,
  SocketError,
} from "../../base/linux/libc.ts";
import type { Endpoint } from "../frames/frame.ts";
import type { KeepalivePace } from "../peers/network.ts";
import { fdOf } from "./node-internals.ts";

/**
 * Linux sockets that Node cannot create: transparent listeners, which accept connections to addresses of other hosts,
 * and sockets that connect from such addresses. This file also sets and reads some options of open sockets.
 */

/**
 * Creates a listening, non-blocking descriptor. Several workers may listen on one port. IPv6 listeners accept no IPv4.
 * @param prepare sets the options that accepted connections inherit.
 * @throws SocketError EPERM without CAP_NET_RAW or CAP_NET_ADMIN, EADDRINUSE, …
 */
export async function listenTransparent(
  endpoint: Endpoint,
  backlog: number,
  prepare: (fd: number) => void,
): Promise<number> {
  const { family } = endpoint.address;
  return prepared(await innerSocket(family), family, endpoint, (fd) => {
    setOption(fd, SOL_SOCKET, SO_REUSEADDR, 1, endpoint);
    setOption(fd, SOL_SOCKET, SO_REUSEPORT, 1, endpoint);
    setTransparent(fd, endpoint.address.family, endpoint);
    prepare(fd);
    bindTo(fd, endpoint, endpoint);
    if (libc().listen(fd, backlog) !== 0) throw failureOf("listen", endpoint);
  });
}

/** @throws SocketError EPERM if this process may not create transparent sockets. */
export function checkTransparent(): void {
  libc().close(withSocket(4, SOCK_STREAM, "a probe", (fd) => setTransparent(fd, 4, "a probe")));
}

/**
 * Calls `take` once with a descriptor that is bound to the client's address and port, ready to connect, or with the
 * error. With port 0, the kernel chooses a port at connect.
 * @param mark the mark of the connection's packets.
 */
export function bindTransparent(source: Endpoint, mark: number, take: (socket: number | SocketError) => void): void {
  takeInnerSocket(source.address.family, (socket) => {
    let result = socket;
    try {
      if (typeof socket === "number") bindSource(socket, source, mark);
    } catch (error) {
      if (!(error instanceof SocketError)) throw error;
      result = error;
    }
    take(result);
  });
}

/** @throws SocketError */
export function setMark(fd: number, mark: number): void {
  setOption(fd, SOL_SOCKET, SO_MARK, mark | 0, "a packet's mark");
}

/**
 * Whether the address is this host's own or one of its broadcast addresses. Undefined if `ip_nonlocal_bind` is set: the
 * kernel then lets any address be bound, so the test proves nothing.
 */
export function isBindable(address: IpAddress): boolean | undefined {
  if (canBind(NEVER_LOCAL[address.family])) return undefined;
  return canBind(address);
}

/**
 * The source and the original destination of a captured connection. They are read from the kernel, because Node would
 * return text that must be parsed again.
 */
export interface AcceptedEndpoints {
  readonly source: Endpoint;
  readonly destination: Endpoint;
}

/** Undefined if the connection has already ended. */
export function acceptedEndpoints(fd: number): AcceptedEndpoints | undefined {
  const source = endpointBy("getpeername", fd);
  const destination = endpointBy("getsockname", fd);
  return source === undefined || destination === undefined ? undefined : { source, destination };
}

/** Size of struct sockaddr_in6, the longest address that is read. */
const SOCKADDR_BYTES = 28;
const sockaddr = Buffer.alloc(SOCKADDR_BYTES);
const sockaddrLength = Buffer.alloc(4);

function endpointBy(call: "getpeername" | "getsockname", fd: number): Endpoint | undefined {
  sockaddrLength.writeUInt32LE(SOCKADDR_BYTES);
  if (libc()[call](fd, sockaddr, sockaddrLength) !== 0) return undefined;
  const found = addressFrom(sockaddr.readUInt16LE(0));
  return found === undefined ? undefined : { address: found, port: sockaddr.readUInt16BE(2) };
}

function addressFrom(family: number): IpAddress | undefined {
  if (family === AF_INET) return addressFromBytes(sockaddr.subarray(4, 8));
  const found = family === AF_INET6 ? addressFromBytes(sockaddr.subarray(8, 24)) : undefined;
  return found === undefined ? undefined : ipv4Within(found);
}

const socketsWithBbr = new WeakSet<net.Socket>();

/** Selects BBR if the kernel has it, and enlarges the receive buffer. */
export function tuneLinkSocket(socket: net.Socket): void {
  const fd = fdOf(socket);
  if (fd === undefined) return;
  if (useBbr(fd)) socketsWithBbr.add(socket);
  // BBR mistakes a small receive window at the start for a slow path. Linux makes the buffer fit SO_RCVLOWAT, and still
  // enlarges it later, which it would not do after SO_RCVBUF.
  setLinkOption(fd, SOL_SOCKET, SO_RCVLOWAT, RECEIVE_BUFFER_BYTES);
  setLinkOption(fd, SOL_SOCKET, SO_RCVLOWAT, 1);
}

/** TCP ends the connection if sent data is not acknowledged within this time. 0 restores the kernel's default. */
export function setUserTimeout(socket: net.Socket, timeoutMs: number): void {
  const fd = fdOf(socket);
  if (fd !== undefined) setLinkOption(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, timeoutMs);
}

export function setKeepalivePace(socket: net.Socket, { idleMs, retryMs, probes }: KeepalivePace): void {
  const fd = fdOf(socket);
  if (fd === undefined) return;
  setLinkOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, Math.ceil(retryMs / 1000));
  setLinkOption(fd, IPPROTO_TCP, TCP_KEEPCNT, probes);
  setLinkOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, Math.ceil(idleMs / 1000));
}

/** The kernel uses half of the maximum `tcp_rmem` instead, if that is less. */
const RECEIVE_BUFFER_BYTES = 4 * 1024 * 1024;

/** Limits the unsent bytes in the kernel. The mux can schedule only the bytes that the kernel does not have yet. */
export function limitUnsent(socket: net.Socket, bytes: number): void {
  const fd = fdOf(socket);
  if (fd !== undefined) setLinkOption(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes);
}

export function setPriority(socket: net.Socket, priority: number): void {
  const fd = fdOf(socket);
  if (fd !== undefined) setLinkOption(fd, SOL_SOCKET, SO_PRIORITY, priority);
}

/**
 * BBR begins its startup phase again, with the present congestion window, and paces at almost three such windows in a round
 * trip. A socket without BBR does not change.
 */
export function restartBbr(socket: net.Socket): void {
  const fd = fdOf(socket);
  if (fd !== undefined && socketsWithBbr.has(socket) && useReno(fd)) useBbr(fd);
}

/**
 * Selects Reno's slow start, which lasts until the next loss. Reno alone would keep its threshold, but a start of BBR
 * resets that threshold. A socket without BBR does not change.
 */
export function slowStart(socket: net.Socket): void {
  const fd = fdOf(socket);
  if (fd === undefined || !socketsWithBbr.has(socket)) return;
  restartBbr(socket);
  useReno(fd);
}

/** Limits the rate at which the kernel sends, or lifts the limit. */
export function limitRate(socket: net.Socket, bytesPerMs: number | undefined): void {
  const fd = fdOf(socket);
  const perSecond = Math.ceil((bytesPerMs ?? 0) * 1000);
  if (fd !== undefined)
    setLinkOption(fd, SOL_SOCKET, SO_MAX_PACING_RATE, perSecond > 0 && perSecond < 2 ** 31 ? perSecond : -1);
}

const AF_INET = 2;
const AF_INET6 = 10;
const SO_REUSEADDR = 2;
const SO_PRIORITY = 12;
const SO_REUSEPORT = 15;
const SO_RCVLOWAT = 18;
const SO_MARK = 36;
const SO_MAX_PACING_RATE = 47;
const IPPROTO_IP = 0;
const IP_TRANSPARENT = 19;
const IP_BIND_ADDRESS_NO_PORT = 24;
const IPPROTO_IPV6 = 41;
const IPV6_V6ONLY = 26;
const IPV6_TRANSPARENT = 75;
const IPPROTO_TCP = 6;
const TCP_KEEPIDLE = 4;
const TCP_KEEPINTVL = 5;
const TCP_KEEPCNT = 6;
const TCP_USER_TIMEOUT = 18;
const TCP_NOTSENT_LOWAT = 25;

/**
 * Documentation addresses (RFC 5737, RFC 3849). No host has them, so binding one works only with `ip_nonlocal_bind`.
 */
const NEVER_LOCAL = {
  4: documentationAddress("203.0.113.254"),
  6: documentationAddress("2001:db8:ffff::fffe"),
} as const;

function documentationAddress(text: string): IpAddress {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(`${text} is not an address`);
  return address;
}

/** The subject of a system call, for its error message. */
type Purpose = Endpoint | string;

function failureOf(call: string, what: Purpose): SocketError {
  return lastError(call, typeof what === "string" ? what : describeEndpoint(what));
}

function withSocket(family: 4 | 6, type: number, what: Purpose, prepare: (fd: number) => void): number {
  const fd = libc().socket(family === 4 ? AF_INET : AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) throw failureOf("socket", what);
  return prepared(fd, family, what, prepare);
}

/** Closes the socket if its preparation fails. */
function prepared(fd: number, family: 4 | 6, what: Purpose, prepare: (fd: number) => void): number {
  try {
    if (family === 6) setOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1, what);
    prepare(fd);
    return fd;
  } catch (error) {
    libc().close(fd);
    throw error;
  }
}

function bindSource(socket: number, source: Endpoint, mark: number): void {
  prepared(socket, source.address.family, source, (fd) => {
    if (mark !== 0) setMark(fd, mark);
    setOption(fd, SOL_SOCKET, SO_REUSEADDR, 1, source);
    setTransparent(fd, source.address.family, source);
    // The kernel then chooses the port for each destination, so one client address is not limited to 28,000 flows in
    // total.
    if (source.port === 0) setOption(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1, source);
    bindTo(fd, source, source);
  });
}

/**
 * Returns a boolean instead of throwing. An exit tests each new source and most binds fail, so errors with stack traces
 * would be costly.
 */
function canBind(address: IpAddress): boolean {
  const fd = libc().socket(address.family === 4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  const local = socketAddress({ address, port: 0 });
  try {
    if (address.family === 6) setOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1, "a probe");
    return libc().bind(fd, local, local.length) === 0;
  } finally {
    libc().close(fd);
  }
}

function setTransparent(fd: number, family: 4 | 6, what: Purpose): void {
  if (family === 4) setOption(fd, IPPROTO_IP, IP_TRANSPARENT, 1, what);
  else setOption(fd, IPPROTO_IPV6, IPV6_TRANSPARENT, 1, what);
}

function setLinkOption(fd: number, level: number, name: number, value: number): void {
  try {
    setOption(fd, level, name, value, "a link");
  } catch (error) {
    // Ignore socket errors: a broken connection reports its own error, and the link works on a kernel that lacks the
    // option.
    if (!(error instanceof SocketError)) throw error;
  }
}

const optionBytes = Buffer.alloc(4);

function setOption(fd: number, level: number, name: number, value: number, what: Purpose): void {
  optionBytes.writeInt32LE(value);
  if (libc().setsockopt(fd, level, name, optionBytes, 4) !== 0) throw failureOf("setsockopt", what);
}

function bindTo(fd: number, endpoint: Endpoint, what: Purpose): void {
  const address = socketAddress(endpoint);
  if (libc().bind(fd, address, address.length) !== 0) throw failureOf("bind", what);
}

/**
 * struct sockaddr_in (16 bytes) or sockaddr_in6 (28 bytes). The family is in host byte order, and all supported hosts
 * are little-endian.
 */
export function socketAddress({ address, port }: Endpoint): Buffer {
  // A buffer from Node's pool is cheaper to pass to the C library than a new buffer.
  const bytes = Buffer.allocUnsafe(address.family === 4 ? 16 : 28).fill(0);
  bytes.writeUInt16LE(address.family === 4 ? AF_INET : AF_INET6, 0);
  bytes.writeUInt16BE(port, 2);
  bytes.set(addressToBytes(address), address.family === 4 ? 4 : 8);
  return bytes;
}

/** Formats an endpoint for messages: `192.0.2.1 port 80`. */
export function describeEndpoint({ address, port }: Endpoint): string {
  return `${formatAddress(address)} port ${port}`;
}
