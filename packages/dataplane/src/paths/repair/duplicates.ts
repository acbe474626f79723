import { checksumOf } from "../../base/addresses/checksum.ts";
import { HOST_MARK, markText } from "../../plan/desired/mark.ts";
import { SMALL_FLOWS_PRIORITY, TRANSFER_START_PRIORITY, WORKER_UID } from "../../plan/desired/names.ts";
import { familyOf } from "../../plan/gateway/uplink-routing.ts";
import { FAMILY } from "../../plan/nftables/nft-objects.ts";

/**
 * Selects the packets to duplicate, and builds their duplicates. A duplicate is the encrypted packet itself, so the receiver needs
 * no support: TCP and WireGuard's replay window discard a packet that has already arrived. Pure.
 */

/** The duplicates' `SO_PRIORITY`. It distinguishes them from originals, and its low four bits select a queue's lowest band. */
export const DUPLICATE_PRIORITY = 0x6171;

/**
 * The duplicates' `SO_MARK`. Linux routes a raw socket's packet without its ports, so the routing rules that exempt the cluster's
 * ports from capture do not match. The mark `ordinary` exempts the duplicate instead. An nftables rule then clears the extra bit.
 * That change makes the kernel route the packet again, and since Linux 5.12 the host's own rules for ports then apply, too.
 */
export const DUPLICATE_MARK = HOST_MARK.ordinary | 0x8_0000;

/** Larger tunnel packets belong to transfers, which repair their own loss. */
const SMALL_PACKET_BYTES = 1_000;
/** Bounds the CPU time of the data plane's process. */
const MOST_LOGGED = "12 mbytes/second";
const WIREGUARD_DATA = "@th,64,8 4";
/** A bare TCP acknowledgement is not longer than this. */
const BARE_ACK_BYTES = 72;

/** Returns the nftables rules that log the small packets to these addresses, and with a prefix the starts of transfers. */
export function duplicationRules(addresses: readonly string[], tunnelPort: number, logGroup: number): string[] {
  const log = (prefix = ""): string => `limit rate ${MOST_LOGGED} log ${prefix}group ${logGroup} queue-threshold 1`;
  const link = (priority: number): string =>
    `meta priority 0:${priority} meta skuid ${WORKER_UID} meta l4proto tcp meta length > ${BARE_ACK_BYTES}`;
  const tunnel = `udp sport ${tunnelPort} meta length <= ${SMALL_PACKET_BYTES} ${WIREGUARD_DATA}`;
  const rules = [...Map.groupBy(addresses, familyOf)].flatMap(([family, ofFamily]) => {
    const to = `${FAMILY[family].ip} daddr { ${ofFamily.join(", ")} }`;
    return [
      `${link(SMALL_FLOWS_PRIORITY)} ${to} ${log()}`,
      `${link(TRANSFER_START_PRIORITY)} ${to} ${log('prefix "transfer" ')}`,
      `${tunnel} ${to} ${log()}`,
    ];
  });
  const reroute = `meta mark set meta mark & ${markText(~(DUPLICATE_MARK ^ HOST_MARK.ordinary) >>> 0)}`;
  return [`meta priority 0:${DUPLICATE_PRIORITY.toString(16)} ${reroute} return`, ...rules];
}

const isIpv4 = (packet: Buffer): boolean => (packet[0] ?? 0) >> 4 === 4;

/** Returns the part of an IP packet that holds its source address, followed by its destination address. */
export const addressPairOf = (packet: Buffer): Buffer =>
  isIpv4(packet) ? packet.subarray(12, 20) : packet.subarray(8, 40);

const TCP = 6;
const IPV6_HEADER_BYTES = 40;
const UDP_HEADER_BYTES = 8;
/** Offsets in the headers of TCP and UDP. */
const TCP_AT = { sequence: 4, dataOffset: 12, flags: 13, checksum: 16 } as const;
const UDP_CHECKSUM_AT = 6;
const FIN = 0x01;

function layoutOf(packet: Buffer): { transportAt: number; protocol: number; dataAt: number } {
  const transportAt = isIpv4(packet) ? ((packet[0] ?? 0) & 15) * 4 : IPV6_HEADER_BYTES;
  const protocol = packet[isIpv4(packet) ? 9 : 6] ?? 0;
  const headerBytes = protocol === TCP ? ((packet[transportAt + TCP_AT.dataOffset] ?? 0) >> 4) * 4 : UDP_HEADER_BYTES;
  return { transportAt, protocol, dataAt: transportAt + headerBytes };
}

/** Whether a logged packet ends with a short segment. TCP sends only full segments while it has more data. */
export const endsShort = (packet: Buffer, segmentBytes: number): boolean =>
  (packet.length - layoutOf(packet).dataAt) % segmentBytes !== 0;

/**
 * Returns a logged IP packet as it appears on the wire. The kernel leaves TCP segmentation and checksums to the network card, so
 * this function does both. A segment without data gets no duplicate.
 */
export function duplicatesOf(packet: Buffer, segmentBytes: number): Buffer[] {
  const { transportAt, protocol, dataAt } = layoutOf(packet);
  const isTcp = protocol === TCP;
  const step = isTcp ? segmentBytes : packet.length;
  const duplicates: Buffer[] = [];
  for (let from = dataAt; from < packet.length; from += step) {
    const duplicate = Buffer.concat([packet.subarray(0, dataAt), packet.subarray(from, from + step)]);
    const segment = duplicate.subarray(transportAt);
    // For IPv4, the kernel fills in the length and the header checksum.
    if (!isIpv4(packet)) duplicate.writeUInt16BE(segment.length, 4);
    if (isTcp) {
      segment.writeUInt32BE((segment.readUInt32BE(TCP_AT.sequence) + from - dataAt) >>> 0, TCP_AT.sequence);
      // Only the original closes the connection.
      segment[TCP_AT.flags] = (segment[TCP_AT.flags] ?? 0) & ~FIN;
    }
    const checksumAt = isTcp ? TCP_AT.checksum : UDP_CHECKSUM_AT;
    segment.writeUInt16BE(0, checksumAt);
    const protocolAndLength = Uint8Array.of(0, protocol, segment.length >> 8, segment.length & 255);
    segment.writeUInt16BE(checksumOf([addressPairOf(duplicate), protocolAndLength, segment]) || 0xffff, checksumAt);
    duplicates.push(duplicate);
  }
  return duplicates;
}
