import { type Cidr, type IpAddress, isInCidr, outermost, parseCidr } from "./cidr.ts";
import { OVERLAY_NETWORK } from "./overlay.ts";

/**
 * Addresses that an exit refuses as a destination or a source, regardless of any service. Pegasus checks TCP against
 * this list, and nftables checks all other traffic against the same networks.
 */

const METADATA = "a metadata address";
const LOOPBACK = "loopback";

/** The first network that contains an address determines the kind. */
const IPV4: readonly (readonly [network: string, kind: string])[] = [
  // Most clouds.
  ["169.254.169.254/32", METADATA],
  // Alibaba Cloud.
  ["100.100.100.200/32", METADATA],
  // Azure.
  ["168.63.129.16/32", METADATA],
  // Oracle Cloud Classic.
  ["192.0.0.192/32", METADATA],
  ["0.0.0.0/8", "unspecified"],
  ["127.0.0.0/8", LOOPBACK],
  ["169.254.0.0/16", "link-local"],
  ["224.0.0.0/4", "multicast"],
  ["255.255.255.255/32", "broadcast"],
  ["240.0.0.0/4", "reserved"],
];

const IPV6: readonly (readonly [network: string, kind: string])[] = [
  // AWS.
  ["fd00:ec2::/32", METADATA],
  // Google Cloud.
  ["fd20:ce::254/128", METADATA],
  // Oracle Cloud.
  ["fd00:c1::a9fe:a9fe/128", METADATA],
  // Alibaba Cloud.
  ["fd00:100::100:200/128", METADATA],
  // Akamai.
  ["fd00:a9fe:a9fe::1/128", METADATA],
  // Scaleway.
  ["fd00:42::42/128", METADATA],
  [OVERLAY_NETWORK, "an address inside the tunnels"],
  ["::/128", "unspecified"],
  ["::1/128", LOOPBACK],
  ["::/96", "an IPv4-compatible address"],
  ["fe80::/10", "link-local"],
  ["fec0::/10", "site-local"],
  ["ff00::/8", "multicast"],
];

interface Forbidden {
  readonly network: Cidr;
  readonly kind: string;
}

const FORBIDDEN: readonly Forbidden[] = [
  ...IPV4.map(read),
  ...IPV6.map(read),
  // ::ffff:0:0/96, which a dual-stack socket treats as IPv4. `parseCidr` rejects it.
  { network: { family: 6, network: 0xffffn << 32n, prefix: 96 }, kind: "an IPv4-mapped address" },
  // Addresses that a NAT64 (64:ff9b::/96, RFC 6052) or 6to4 (2002::/16, RFC 3056) gateway converts to IPv4.
  ...IPV4.map(read).flatMap((one) => [wrapped(one, 0x64_ff9bn << 96n, 96), wrapped(one, 0x2002n << 112n, 16)]),
];

/** Describes a forbidden address for a person. Returns `undefined` if services may use the address. */
export function forbiddenKindOf(address: IpAddress): string | undefined {
  return FORBIDDEN.find(({ network }) => isInCidr(network, address))?.kind;
}

const LOOPBACK_NETWORKS = [...IPV4, ...IPV6].filter(([, kind]) => kind === LOOPBACK).map(read);

export const isLoopback = (address: IpAddress): boolean =>
  LOOPBACK_NETWORKS.some(({ network }) => isInCidr(network, address));

/** The forbidden networks, without any that lie inside another. */
export const FORBIDDEN_NETWORKS: readonly Cidr[] = outermost(FORBIDDEN.map(({ network }) => network));

function read([text, kind]: readonly [network: string, kind: string]): Forbidden {
  const network = parseCidr(text);
  if (network === undefined) throw new Error(`${text} is not a network`);
  return { network, kind };
}

/** Returns the IPv6 network that embeds the IPv4 network after a prefix. */
function wrapped({ network, kind }: Forbidden, prefix: bigint, prefixBits: number): Forbidden {
  return {
    network: {
      family: 6,
      network: prefix | (network.network << BigInt(96 - prefixBits)),
      prefix: prefixBits + network.prefix,
    },
    kind: `${kind}, wrapped in IPv6`,
  };
}
