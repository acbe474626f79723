import { formatPorts, hasPorts, ICMPV6, PROTOCOLS } from "@arctic/core/match";
import { addressFromBytes, formatAddress } from "../../base/addresses/cidr.ts";
import type { SetCounters } from "../../base/linux/netlink/set-counters.ts";
import { NFT_TABLE } from "../../plan/desired/names.ts";
import { DENIALS } from "../../plan/nftables/access-chains.ts";

/** Packets that no access rule allows: their count, and their lines in the log. */

/**
 * Returns a function that reads a namespace's count of denied packets. A firewall reload resets the kernel's counter,
 * but not the returned count.
 */
export function denialCounter(setCounters: SetCounters): () => number {
  let earlier = 0;
  let last = 0;
  return () => {
    const counters = setCounters(NFT_TABLE, DENIALS);
    if (counters.length === 0) return earlier + last;
    const count = counters.reduce((sum, { packets }) => sum + packets, 0);
    if (count < last) earlier += last;
    last = count;
    return earlier + last;
  };
}

/**
 * The log fields of a denied packet, in the form that `arctic access check` accepts. `bytes` starts at the IP header.
 */
export function denialFields(bytes: Buffer): Readonly<Record<"source" | "destination" | "port", string>> | undefined {
  const isIpv4 = (bytes[0] ?? 0) >> 4 === 4;
  const [at, length, headerBytes] = isIpv4 ? [12, 4, ((bytes[0] ?? 0) & 15) * 4] : [8, 16, 40];
  const source = addressFromBytes(bytes.subarray(at, at + length));
  const destination = addressFromBytes(bytes.subarray(at + length, at + 2 * length));
  if (source === undefined || destination === undefined || bytes.length < headerBytes) return undefined;
  const number = bytes[isIpv4 ? 9 : 6] ?? 0;
  const protocol = number === ICMPV6 ? PROTOCOLS.icmp : number;
  const port = hasPorts(protocol) && bytes.length >= headerBytes + 4 ? bytes.readUInt16BE(headerBytes + 2) : undefined;
  return {
    source: formatAddress(source),
    destination: formatAddress(destination),
    port: formatPorts({ protocol, first: port ?? 0, last: port ?? 65_535 }),
  };
}
