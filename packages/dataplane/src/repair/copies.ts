import { checksumOf } from "../addresses/checksum.ts";
import { addressFromBytes, type IpAddress } from "../addresses/cidr.ts";
import { familyOf } from "../gateway/uplink-routing.ts";
import { FAMILY } from "../nftables/nft-objects.ts";
import { SMALL_FLOWS_PRIORITY, WORKER_UID } from "../planning/names.ts";

/**
 * Which packets get a copy, and the bytes of the copies. They are the encrypted packets themselves, so the receiver needs to know
 * nothing: TCP and WireGuard's replay window discard what has arrived already. Pure.
 */

/** The copies' `SO_PRIORITY`. It tells them from the originals, and its last four bits select the lowest band of a queue. */
export const COPY_PRIORITY = 0x6171;

/** Larger packets of the tunnel belong to transfers, which repair their loss by themselves. */
const SMALL_PACKET_BYTES = 1_000;
/** Bounds the work of the data plane's process. */
const MOST_LOGGED = "12 mbytes/second";
const WIREGUARD_DATA = "@th,64,8 4";

/** The rules of nftables that log the packets to these addresses. */
export function copyRules(addresses: readonly string[], tunnelPort: number, logGroup: number): string[] {
  const log = `limit rate ${MOST_LOGGED} log group ${logGroup} queue-threshold 1`;
  const rules = [...Map.groupBy(addresses, familyOf)].flatMap(([family, own]) => {
    const to = `${FAMILY[family].ip} daddr { ${own.join(", ")} }`;
    // A bare acknowledgement is shorter.
    const link = `meta priority 0:${SMALL_FLOWS_PRIORITY} meta skuid ${WORKER_UID} meta l4proto tcp meta length > 72`;
    const tunnel = `udp sport ${tunnelPort} meta length <= ${SMALL_PACKET_BYTES} ${WIREGUARD_DATA}`;
    return [`${link} ${to} ${log}`, `${tunnel} ${to} ${log}`];
  });
  return [`meta priority 0:${COPY_PRIORITY.toString(16)} return`, ...rules];
}

export interface SentPacket {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** From the IP header on. */
  readonly bytes: Buffer;
}

export function readPacket(bytes: Buffer): SentPacket | undefined {
  const [at, length] = (bytes[0] ?? 0) >> 4 === 4 ? [12, 4] : [8, 16];
  const [source, destination] = [at, at + length].map((from) => addressFromBytes(bytes.subarray(from, from + length)));
  return source && destination && { source, destination, bytes };
}

const TCP = 6;
const UDP_HEADER_BYTES = 8;

/**
 * The packet as it crosses the wire. The kernel leaves it to the network card to cut TCP into segments, and to add checksums. A
 * segment without data gets no copy.
 */
export function copiesOf({ source: { family }, bytes }: SentPacket, segmentBytes: number): Buffer[] {
  const [at, protocol] = family === 4 ? [((bytes[0] ?? 0) & 15) * 4, bytes[9] ?? 0] : [40, bytes[6] ?? 0];
  const dataAt = at + (protocol === TCP ? ((bytes[at + 12] ?? 0) >> 4) * 4 : UDP_HEADER_BYTES);
  const step = protocol === TCP ? segmentBytes : bytes.length;
  const copies: Buffer[] = [];
  for (let from = dataAt; from < bytes.length; from += step) {
    const copy = Buffer.concat([bytes.subarray(0, dataAt), bytes.subarray(from, from + step)]);
    const body = copy.subarray(at);
    // For IPv4, the kernel fills in the length and the header's checksum.
    if (family === 6) copy.writeUInt16BE(body.length, 4);
    if (protocol === TCP) {
      body.writeUInt32BE((body.readUInt32BE(4) + from - dataAt) >>> 0, 4);
      // Only the original ends the connection.
      body[13] = (body[13] ?? 0) & 0xfe;
    }
    const checksumAt = protocol === TCP ? 16 : 6;
    body.writeUInt16BE(0, checksumAt);
    const addresses = family === 4 ? copy.subarray(12, 20) : copy.subarray(8, 40);
    const checksum = checksumOf([addresses, Uint8Array.of(0, protocol, body.length >> 8, body.length & 255), body]);
    body.writeUInt16BE(checksum || 0xffff, checksumAt);
    copies.push(copy);
  }
  return copies;
}
