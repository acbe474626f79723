import { errorName, libc, SOL_SOCKET } from "../../base/linux/libc.ts";
import type { EndpointSample } from "../liveness/watched-connection.ts";
import type { Delivery } from "./ending.ts";
import { closeDescriptor } from "./poller.ts";

/**
 * The socket options that make a connection to a client or a server behave as if it led directly to the other endpoint
 * (tcp(7), socket(7)). A connection that has ended ignores them.
 */

/**
 * Keepalives maintain the state in firewalls, as the two programs' own keepalives would, and detect a host that has
 * restarted. A connection to a silent host ends after four hours. RFC 5382 requires a NAT to wait two hours, and Linux
 * allows no more probes.
 */
export const KEEP_ALIVE = { idleS: 60, probeEveryS: 120, probes: 127 } as const;

/**
 * The unsent bytes that the kernel holds for a stalled reader. Bytes in flight do not count, so distant readers lose no
 * speed.
 */
const UNSENT_BYTES = 128 * 1024;

/**
 * Sets the options of a socket, or of a listener, whose connections inherit them. From now on, closing sends
 * a reset, so that a truncated stream does not look complete.
 */
export function prepareLanSocket(fd: number): void {
  closeWith(fd, "reset");
  setOption(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  // Otherwise the kernel takes the urgent byte out of the stream (RFC 6093).
  setOption(fd, SOL_SOCKET, SO_OOBINLINE, 1);
  setOption(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_BYTES);
  setOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEP_ALIVE.idleS);
  setOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEP_ALIVE.probeEveryS);
  setOption(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEP_ALIVE.probes);
  keepAlive(fd, true);
}

export function keepAlive(fd: number, isOn: boolean): void {
  setOption(fd, SOL_SOCKET, SO_KEEPALIVE, Number(isOn));
}

/** Gives the connection's packets the client's traffic class (RFC 2474) and what is left of its hop limit. */
export function setIpHeader(
  fd: number,
  family: 4 | 6,
  { dscp = 0, hopLimit }: { readonly dscp: number | undefined; readonly hopLimit: number | undefined },
): void {
  const { level, trafficClass, hops } = IP_OPTIONS[family];
  if (dscp !== 0) setOption(fd, level, trafficClass, dscp << 2);
  if (hopLimit !== undefined) setOption(fd, level, hops, hopLimit);
}

/** Sets how the kernel ends the connection when its descriptor is closed, even if this process dies. */
function closeWith(fd: number, end: "reset" | "end_of_stream"): void {
  libc().setsockopt(fd, SOL_SOCKET, SO_LINGER, LINGER[end], LINGER[end].length);
}

/** Resets a connection, even if its FIN is waiting to be sent, and closes its descriptor. */
export function resetSocket(fd: number): void {
  closeWith(fd, "reset");
  closeDescriptor(fd);
}

/** Closes the descriptor. The kernel still delivers the data that it holds, and then sends FIN. */
export function closeSocket(fd: number): void {
  closeWith(fd, "end_of_stream");
  closeDescriptor(fd);
}

/** Returns the name of the socket's pending error, and clears that error. */
export function takeSocketError(fd: number): string | undefined {
  optionLength.writeUInt32LE(optionBytes.length);
  const errno =
    libc().getsockopt(fd, SOL_SOCKET, SO_ERROR, optionBytes, optionLength) === 0 ? optionBytes.readInt32LE() : 0;
  return errno === 0 ? undefined : errorName(errno);
}

/** Undefined if the socket is closed. */
export function sampleDelivery(fd: number): Delivery | undefined {
  if (!readInfo(fd)) return undefined;
  return {
    hasUnsent: info.readUInt32LE(NOTSENT_AT) > 0,
    hasUnacknowledged: info.readUInt32LE(UNACKED_AT) > 0,
    acknowledgedBytes: info.readUIntLE(BYTES_ACKED_AT, 6),
    sentAgoMs:
      info.readUInt32LE(DATA_SEGMENTS_OUT_AT) === 0 ? Number.POSITIVE_INFINITY : info.readUInt32LE(LAST_SENT_MS_AT),
  };
}

/** The shortest round trip that the connection has seen. Undefined if the socket is closed. */
export function minRoundTripMs(fd: number): number | undefined {
  return readInfo(fd) ? info.readUInt32LE(MIN_RTT_AT) / 1000 : undefined;
}

/** Undefined if the socket is closed. */
export function sampleEndpoint(fd: number): EndpointSample | undefined {
  if (!readInfo(fd)) return undefined;
  const hasDataInFlight = info.readUInt32LE(UNACKED_AT) > 0;
  return {
    quietMs: Math.min(info.readUInt32LE(LAST_DATA_MS_AT), info.readUInt32LE(LAST_ACK_MS_AT)),
    roundTripMs: info.readUInt32LE(RTT_AT) / 1000,
    unansweredProbes: info.readUInt8(PROBES_AT),
    hasDataInFlight,
    hasUndeliveredData: hasDataInFlight || info.readUInt32LE(NOTSENT_AT) > 0,
    receivedSegments: info.readUInt32LE(SEGMENTS_IN_AT),
  };
}

/**
 * Sends a keepalive by setting the idle time to one second, which restarts the keepalive timer. The timer fires at once
 * if the other side has already been quiet for a second.
 */
export function probeNow(fd: number): void {
  setOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, 1);
}

/**
 * Sets or clears a user timeout, with which the kernel limits the duration of the silence instead of counting probes.
 * It is not always on, because it would also end a connection whose reader pauses for long.
 */
export function tolerateSilence(fd: number, isOn: boolean): void {
  const limitMs = KEEP_ALIVE.probes * KEEP_ALIVE.probeEveryS * 1000;
  setOption(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, isOn ? limitMs : 0);
}

/** The beginning of struct tcp_info. Round trips are in microseconds. */
const info = Buffer.alloc(160);
const PROBES_AT = 3;
const UNACKED_AT = 24;
const LAST_SENT_MS_AT = 44;
const LAST_DATA_MS_AT = 52;
const LAST_ACK_MS_AT = 56;
const RTT_AT = 68;
const BYTES_ACKED_AT = 120;
const SEGMENTS_IN_AT = 140;
const NOTSENT_AT = 144;
const MIN_RTT_AT = 148;
const DATA_SEGMENTS_OUT_AT = 156;

function readInfo(fd: number): boolean {
  optionLength.writeUInt32LE(info.length);
  return libc().getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, optionLength) === 0;
}

const optionBytes = Buffer.alloc(4);
const optionLength = Buffer.alloc(4);

/** Sets an option whose value is an integer. Returns whether the kernel has accepted it. */
export function setOption(fd: number, level: number, name: number, value: number): boolean {
  optionBytes.writeInt32LE(value);
  return libc().setsockopt(fd, level, name, optionBytes, optionBytes.length) === 0;
}

/** struct linger. With a time of 0, the kernel drops unsent data and sends a reset. */
const LINGER = { reset: Buffer.from([1, 0, 0, 0, 0, 0, 0, 0]), end_of_stream: Buffer.alloc(8) } as const;
/** IP_TOS and IP_TTL; IPV6_TCLASS and IPV6_UNICAST_HOPS. */
const IP_OPTIONS = { 4: { level: 0, trafficClass: 1, hops: 2 }, 6: { level: 41, trafficClass: 67, hops: 16 } } as const;
const SO_ERROR = 4;
const SO_KEEPALIVE = 9;
const SO_OOBINLINE = 10;
const SO_LINGER = 13;
const IPPROTO_TCP = 6;
const TCP_NODELAY = 1;
const TCP_KEEPIDLE = 4;
const TCP_KEEPINTVL = 5;
const TCP_KEEPCNT = 6;
const TCP_INFO = 11;
const TCP_USER_TIMEOUT = 18;
const TCP_NOTSENT_LOWAT = 25;
