import { checksumOf } from "../../base/addresses/checksum.ts";
import { addressFromBytes, addressToBytes } from "../../base/addresses/cidr.ts";
import { libc, SOCK_CLOEXEC, SOCK_RAW } from "../../base/linux/libc.ts";
import type { Endpoint } from "../frames/frame.ts";
import { acceptedEndpoints, setMark, socketAddress } from "../link/socket.ts";

/** Parses the SYN of a TCP connection, reinjects it into the kernel, and builds the packets that refuse it. */

/** The connection that a client has requested. */
export interface Opening {
  readonly source: Endpoint;
  readonly destination: Endpoint;
  /** Absent if the kernel has not kept the packet, as with SYN cookies. */
  readonly header?: { readonly dscp: number; readonly hopLimit: number; readonly sequence: number };
}

export interface FirstPacket extends Required<Opening> {
  /** The packet, starting at its IP header, with a correct checksum. */
  readonly bytes: Buffer;
}

const IPPROTO_TCP = 6;
const IPV4_HEADER_BYTES = 20;
const IPV6_HEADER_BYTES = 40;
const TCP_HEADER_BYTES = 20;
const CHECKSUM_AT = 16;

/** Parses a SYN. Returns undefined if the packet is not TCP. */
export function readFirstPacket(packet: Buffer): FirstPacket | undefined {
  const opening = readOpening(packet);
  if (opening === undefined) return undefined;
  // The packet may wait for minutes, so it must not keep a slab of Node's pool alive.
  const bytes = Buffer.alloc(packet.length, packet);
  const tcp = bytes.subarray(tcpOffsetOf(bytes));
  // Compute the checksum, because a packet from a virtual interface may not have a checksum yet.
  tcp.writeUInt16BE(0, CHECKSUM_AT);
  tcp.writeUInt16BE(checksumOf([...pseudoHeader(opening, IPPROTO_TCP, tcp.length), tcp]), CHECKSUM_AT);
  return { ...opening, bytes };
}

const TCP_SAVE_SYN = 27;
const TCP_SAVED_SYN = 28;
const saved = Buffer.alloc(128);
const savedLength = Buffer.alloc(4);

/** Makes a listener keep the SYN of each connection for {@link openingOf}. */
export function keepFirstPackets(fd: number): void {
  libc().setsockopt(fd, IPPROTO_TCP, TCP_SAVE_SYN, Buffer.from([1, 0, 0, 0]), 4);
}

/** Reads the saved SYN of an accepted connection. Call it once. Undefined if the connection has already ended. */
export function openingOf(fd: number): Opening | undefined {
  savedLength.writeUInt32LE(saved.length);
  const isRead = libc().getsockopt(fd, IPPROTO_TCP, TCP_SAVED_SYN, saved, savedLength) === 0;
  return (isRead ? readOpening(saved.subarray(0, savedLength.readUInt32LE())) : undefined) ?? acceptedEndpoints(fd);
}

function readOpening(packet: Buffer): Required<Opening> | undefined {
  const family = (packet[0] ?? 0) >> 4;
  if (family !== 4 && family !== 6) return undefined;
  const { protocolAt, hopLimitAt, sourceAt, addressBytes, dscpShift } = LAYOUTS[family];
  const tcpAt = tcpOffsetOf(packet);
  if (packet[protocolAt] !== IPPROTO_TCP || packet.length < tcpAt + TCP_HEADER_BYTES) return undefined;
  const source = addressFromBytes(packet.subarray(sourceAt, sourceAt + addressBytes));
  const destination = addressFromBytes(packet.subarray(sourceAt + addressBytes, sourceAt + 2 * addressBytes));
  if (source === undefined || destination === undefined) return undefined;
  return {
    source: { address: source, port: packet.readUInt16BE(tcpAt) },
    destination: { address: destination, port: packet.readUInt16BE(tcpAt + 2) },
    header: {
      dscp: (packet.readUInt16BE(0) >> dscpShift) & 0x3f,
      hopLimit: packet.readUInt8(hopLimitAt),
      sequence: packet.readUInt32BE(tcpAt + 4),
    },
  };
}

const LAYOUTS = {
  4: { protocolAt: 9, hopLimitAt: 8, sourceAt: 12, addressBytes: 4, dscpShift: 2 },
  6: { protocolAt: 6, hopLimitAt: 7, sourceAt: 8, addressBytes: 16, dscpShift: 6 },
} as const;

const tcpOffsetOf = ([first = 0]: Buffer): number => (first >> 4 === 4 ? (first & 0xf) * 4 : IPV6_HEADER_BYTES);

function pseudoHeader({ source, destination }: Opening, protocol: number, length: number): Uint8Array[] {
  const rest = Buffer.from([0, protocol, length >> 8, length & 0xff]);
  return [addressToBytes(source.address), addressToBytes(destination.address), rest];
}

/** The protocol, and the types and codes of "time exceeded" and "host unreachable" (RFC 792, RFC 4443). */
const ICMP = {
  4: { protocol: 1, expired: [11, 0], unreachable: [3, 1] },
  6: { protocol: 58, expired: [3, 0], unreachable: [1, 3] },
} as const;
/**
 * The exit's kernel reports both errors the same way. Assume that a hop limit up to this value has run out, and report
 * "time exceeded" so that traceroute continues.
 */
const LOW_HOP_LIMIT = 16;
const QUOTED_BYTES = 120;
const HOP_LIMIT = 64;

/**
 * Builds the ICMP error for a client whose destination is unreachable. Its source is the destination's address, as a
 * reset's would be.
 */
export function unreachableError(first: FirstPacket): Pick<FirstPacket, "bytes" | "destination"> {
  const { family } = first.source.address;
  const { protocol, expired, unreachable } = ICMP[family];
  const kind = first.header.hopLimit <= LOW_HOP_LIMIT ? expired : unreachable;
  const icmp = Buffer.concat([Buffer.from([...kind, 0, 0, 0, 0, 0, 0]), first.bytes.subarray(0, QUOTED_BYTES)]);
  icmp.writeUInt16BE(checksumOf(family === 4 ? [icmp] : [...pseudoHeader(first, protocol, icmp.length), icmp]), 2);
  const header = ipHeader(first.destination, first.source, protocol, icmp.length);
  return { bytes: Buffer.concat([header, icmp]), destination: first.source };
}

/** A TCP segment without data, and with a window of 0. */
export function emptySegment(
  ends: Opening,
  flags: number,
  sequence: number,
): Pick<FirstPacket, "bytes" | "destination"> {
  const { source, destination } = ends;
  const tcp = Buffer.alloc(TCP_HEADER_BYTES);
  tcp.writeUInt16BE(source.port, 0);
  tcp.writeUInt16BE(destination.port, 2);
  tcp.writeUInt32BE(sequence, 4);
  tcp.set([(TCP_HEADER_BYTES / 4) << 4, flags], 12);
  tcp.writeUInt16BE(checksumOf([...pseudoHeader(ends, IPPROTO_TCP, tcp.length), tcp]), CHECKSUM_AT);
  return { bytes: Buffer.concat([ipHeader(source, destination, IPPROTO_TCP, tcp.length), tcp]), destination };
}

/** For IPv4, the kernel fills in the length and the checksum. */
function ipHeader(source: Endpoint, destination: Endpoint, protocol: number, payloadBytes: number): Buffer {
  const { family } = source.address;
  const header = Buffer.alloc(family === 4 ? IPV4_HEADER_BYTES : IPV6_HEADER_BYTES);
  const { protocolAt, hopLimitAt, sourceAt, addressBytes } = LAYOUTS[family];
  header[0] = family === 4 ? 0x45 : 0x60;
  if (family === 6) header.writeUInt16BE(payloadBytes, 4);
  header[protocolAt] = protocol;
  header[hopLimitAt] = HOP_LIMIT;
  header.set(addressToBytes(source.address), sourceAt);
  header.set(addressToBytes(destination.address), sourceAt + addressBytes);
  return header;
}

const IPPROTO_RAW = 255;
const AF_INET = 2;
const AF_INET6 = 10;
const sockets: { 4?: number; 6?: number } = {};

/**
 * Opens the sockets of {@link sendPacket} in this thread's namespace. A kernel without IPv6 gets only the IPv4 socket.
 */
export function openRawSockets(): void {
  sockets[4] = libc().socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
  sockets[6] = libc().socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
}

/**
 * Sends the packet unchanged. The mark selects its firewall rule. If that rule rejects it, `sendto` fails, as expected.
 * @throws SocketError if the socket could not be opened.
 */
export function sendPacket({ bytes, destination }: Pick<FirstPacket, "bytes" | "destination">, mark: number): void {
  const fd = sockets[destination.address.family] ?? -1;
  setMark(fd, mark);
  const to = socketAddress({ address: destination.address, port: 0 });
  libc().sendto(fd, bytes, bytes.length, 0, to, to.length);
}
