import { addressFromBytes } from "../../addresses/cidr.ts";
import { lastError, libc, SOCK_CLOEXEC, SOCK_RAW, SOL_SOCKET } from "../../linux/libc.ts";
import type { Endpoint } from "../flows/frame.ts";
import { socketAddress } from "../link/socket.ts";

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
const SO_MARK = 36;
const AF_INET = 2;
const AF_INET6 = 10;
const sockets: { 4?: number; 6?: number } = {};

/**
 * Sends the packet unchanged. The mark selects its firewall rule. If that rule rejects it, `sendto` fails, as expected.
 * @throws SocketError EPERM without CAP_NET_RAW, or on a kernel before 5.17.
 */
export function sendPacket({ bytes, destination }: FirstPacket, mark: number): void {
  const { family } = destination.address;
  const domain = family === 4 ? AF_INET : AF_INET6;
  const fd = sockets[family] ?? libc().socket(domain, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
  if (fd < 0) throw lastError("socket", "raw packets");
  sockets[family] = fd;
  const option = Buffer.alloc(4);
  option.writeUInt32LE(mark);
  if (libc().setsockopt(fd, SOL_SOCKET, SO_MARK, option, 4) !== 0) throw lastError("setsockopt", "a packet's mark");
  const to = socketAddress({ address: destination.address, port: 0 });
  libc().sendto(fd, bytes, bytes.length, 0, to, to.length);
}
