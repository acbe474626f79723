import { addressFromBytes } from "../../addresses/cidr.ts";
import { libc, SOCK_CLOEXEC, SOCK_RAW } from "../../linux/libc.ts";
import type { Endpoint } from "../flows/frame.ts";
import { setMark, socketAddress } from "../link/socket.ts";

/** The first packet of a TCP connection (SYN), and how to give it to the kernel a second time. */

export interface FirstPacket {
  readonly source: Endpoint;
  readonly destination: Endpoint;
  /** From the IP header on, with a correct checksum. */
  readonly bytes: Buffer;
}

const IPPROTO_TCP = 6;
const IPV6_HEADER_BYTES = 40;
const TCP_HEADER_BYTES = 20;
const CHECKSUM_AT = 16;

/** Undefined for anything but TCP. */
export function readFirstPacket(packet: Buffer): FirstPacket | undefined {
  const family = (packet[0] ?? 0) >> 4;
  if (family !== 4 && family !== 6) return undefined;
  const [protocolAt, sourceAt, length] = family === 4 ? [9, 12, 4] : [6, 8, 16];
  const tcpAt = family === 4 ? ((packet[0] ?? 0) & 0xf) * 4 : IPV6_HEADER_BYTES;
  if (packet[protocolAt] !== IPPROTO_TCP || packet.length < tcpAt + TCP_HEADER_BYTES) return undefined;
  const bytes = Buffer.from(packet);
  const tcp = bytes.subarray(tcpAt);
  const addresses = bytes.subarray(sourceAt, sourceAt + 2 * length);
  const source = addressFromBytes(addresses.subarray(0, length));
  const destination = addressFromBytes(addresses.subarray(length));
  if (source === undefined || destination === undefined) return undefined;
  // A packet from a virtual link may not have its checksum yet.
  tcp.writeUInt16BE(0, CHECKSUM_AT);
  tcp.writeUInt16BE(
    checksumOf([addresses, Buffer.from([0, IPPROTO_TCP, tcp.length >> 8, tcp.length & 0xff]), tcp]),
    CHECKSUM_AT,
  );
  return {
    source: { address: source, port: tcp.readUInt16BE(0) },
    destination: { address: destination, port: tcp.readUInt16BE(2) },
    bytes,
  };
}

/** RFC 1071. */
function checksumOf(parts: readonly Buffer[]): number {
  let sum = 0;
  for (const part of parts)
    for (let at = 0; at < part.length; at += 2) sum += ((part[at] ?? 0) << 8) + (part[at + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}

const IPPROTO_RAW = 255;
const AF_INET = 2;
const AF_INET6 = 10;
const sockets: { 4?: number; 6?: number } = {};

/** Opens the sockets of {@link sendPacket} in this thread's namespace. A kernel without IPv6 has only one. */
export function openRawSockets(): void {
  sockets[4] = libc().socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
  sockets[6] = libc().socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
}

/**
 * Sends the packet unchanged. The mark selects its firewall rule. If that rule rejects it, `sendto` fails, as expected.
 * @throws SocketError if the socket could not be opened.
 */
export function sendPacket({ bytes, destination }: FirstPacket, mark: number): void {
  const fd = sockets[destination.address.family] ?? -1;
  setMark(fd, mark);
  const to = socketAddress({ address: destination.address, port: 0 });
  libc().sendto(fd, bytes, bytes.length, 0, to, to.length);
}
