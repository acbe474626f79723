/**
 * Does the work of the step `error_sources` for untracked flows, and if the kernel lets no rule write a header.
 * nftables logs each ICMP error
 * whose source it would have replaced, and this process sends the error again from the failed packet's destination.
 */

import { checksumOf } from "../../base/addresses/checksum.ts";
import { addressFromBytes } from "../../base/addresses/cidr.ts";
import { openPacketLog, receivePackets } from "../../base/linux/netlink/packet-log.ts";
import { openRawSockets, sendPacket } from "../../pegasus/ends/syn-packet.ts";

/** The offsets in an IP header without options or extension headers, and ICMP's protocol number. */
const LAYOUT = {
  4: { headerBytes: 20, protocolAt: 9, sourceAt: 12, destinationAt: 16, icmp: 1 },
  6: { headerBytes: 40, protocolAt: 6, sourceAt: 8, destinationAt: 24, icmp: 58 },
} as const;
const IPV4_WITHOUT_OPTIONS = 0x45;
const ICMP_HEADER_BYTES = 8;
const ICMP_CHECKSUM_AT = 2;

/** Returns the group to which nftables must log the errors, or undefined if the kernel has no NFLOG. */
export function startErrorResender(): number | undefined {
  const packets = openPacketLog();
  if (packets === undefined) return undefined;
  openRawSockets();
  receivePackets(packets.fd, ({ bytes }) => resend(Buffer.from(bytes)));
  return packets.group;
}

function resend(packet: Buffer): void {
  const family = (packet[0] ?? 0) >> 4 === 6 ? 6 : 4;
  const { headerBytes, protocolAt, sourceAt, destinationAt, icmp } = LAYOUT[family];
  if (packet[protocolAt] !== icmp || (family === 4 && packet[0] !== IPV4_WITHOUT_OPTIONS)) return;

  const message = packet.subarray(headerBytes);
  const source = packet.subarray(sourceAt, destinationAt);
  const quotedDestination = message.subarray(ICMP_HEADER_BYTES).subarray(destinationAt, headerBytes);
  const address = addressFromBytes(packet.subarray(destinationAt, headerBytes));
  // An error that this function has sent can be logged again.
  if (address === undefined || quotedDestination.length < source.length || source.equals(quotedDestination)) return;

  source.set(quotedDestination);
  // The kernel computes the checksum of an IPv4 header. ICMPv6's checksum covers the addresses.
  if (family === 6) {
    const protocolAndLength = Uint8Array.of(0, icmp, message.length >> 8, message.length & 255);
    message.writeUInt16BE(0, ICMP_CHECKSUM_AT);
    const checksum = checksumOf([packet.subarray(sourceAt, headerBytes), protocolAndLength, message]);
    message.writeUInt16BE(checksum, ICMP_CHECKSUM_AT);
  }
  try {
    sendPacket({ bytes: packet, destination: { address, port: 0 } }, 0);
  } catch {
    // Without CAP_NET_RAW there is no raw socket, and the receiver gets only the original error.
  }
}
