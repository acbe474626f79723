/** Chooses the routes of a split tunnel, and compares sets of IPv4 addresses. Pure. */
import { contains, overlaps, without } from "@arctic/core/access";
import { type Cidr, formatCidr, parseCidr } from "@arctic/core/cidr";

/** The private blocks of RFC 1918. */
const PRIVATE_BLOCKS = cidrsFrom(["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"]);

/** The addresses that a device cannot reach across the internet (RFC 6890). */
const NOT_PUBLIC = [
  ...PRIVATE_BLOCKS,
  ...cidrsFrom(["0.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "198.18.0.0/15", "224.0.0.0/3"]),
];

/**
 * Home routers, modems, hotspots and virtual machines often have their resolver or an upstream router in these subnets.
 * A device reaches them through its default route, so a summary route that contained them would cut them off.
 */
const COMMON_LOCAL_SUBNETS = cidrsFrom([
  "10.0.0.0/22",
  "10.128.128.0/24",
  "10.255.255.0/24",
  "172.16.0.0/24",
  "172.17.0.0/16",
  "172.20.0.0/20",
  "192.168.0.0/23",
  "192.168.100.0/24",
  "192.168.178.0/24",
]);

/** A network may name only a part of a LAN. Most LANs are a /24, so a private summary is at least a /23. */
const LONGEST_PRIVATE_SUMMARY = 23;

/**
 * Returns a route that is strictly wider than the network, so that a device inside that network prefers its own subnet.
 * Within a private block the route grows further, but stops before it covers a common local subnet. It never grows to
 * cover an endpoint.
 */
export function summaryOf(network: Cidr, endpoints: readonly Cidr[]): Cidr {
  const needed = neededPrefix(network);
  const widest = Math.min(needed, PRIVATE_BLOCKS.find((block) => contains(block, network))?.prefix ?? needed);
  let route = network;
  while (route.prefix > widest) {
    const narrower = route;
    const wider = parentOf(route);
    if (endpoints.some((endpoint) => contains(wider, endpoint))) break;
    const isNewlyCaptured = (subnet: Cidr) => overlaps(wider, subnet) && !overlaps(narrower, subnet);
    if (route.prefix <= needed && COMMON_LOCAL_SUBNETS.some(isNewlyCaptured)) break;
    route = wider;
  }
  return route;
}

/** Returns the private blocks that can be routed as a whole, so that a later LAN needs no new file. */
export function blocksWithout(endpoints: readonly Cidr[]): Cidr[] {
  return PRIVATE_BLOCKS.filter((block) => !endpoints.some((endpoint) => contains(block, endpoint)));
}

/** Whether a device inside the network keeps its own subnet, because every route that overlaps the network is wider. */
export function yieldsTo(routes: readonly Cidr[], network: Cidr): boolean {
  return !canBeLocal(network) || !routes.some((route) => contains(network, route));
}

export function isPublic(addresses: Cidr): boolean {
  return !NOT_PUBLIC.some((block) => contains(block, addresses));
}

export function publicPartOf(addresses: readonly Cidr[]): Cidr[] {
  return subtract(addresses, NOT_PUBLIC);
}

/** Returns the addresses of the first list that are not in the second. */
export function subtract(addresses: readonly Cidr[], removed: readonly Cidr[]): Cidr[] {
  return addresses.flatMap((part) => without(part, removed));
}

/** Returns the addresses that are in both lists. */
export function intersect(addresses: readonly Cidr[], others: readonly Cidr[]): Cidr[] {
  return addresses.flatMap((part) =>
    others.filter((other) => overlaps(part, other)).map((other) => (other.prefix > part.prefix ? other : part)),
  );
}

/** Sorts the networks by address, and drops any network that lies inside another. */
export function outermost(networks: readonly Cidr[]): Cidr[] {
  const kept: Cidr[] = [];
  for (const network of networks.toSorted((a, b) => Number(a.network - b.network) || a.prefix - b.prefix)) {
    const previous = kept.at(-1);
    if (previous === undefined || !contains(previous, network)) kept.push(network);
  }
  return kept;
}

/** Parses the strings that are IPv4 CIDRs, and skips the others. */
export function cidrsFrom(texts: readonly string[]): Cidr[] {
  return texts.flatMap((text) => parseCidr(text) ?? []).filter(({ family }) => family === 4);
}

const MAX_LISTED = 4;

/** Formats all networks for a finding's facts. */
export function cidrsText(networks: readonly Cidr[]): string {
  return outermost(networks).map(formatCidr).join(", ");
}

/** Shortens a list from {@link cidrsText} for a message. */
export function firstOf(list: string): string {
  const all = list.split(", ");
  return all.slice(0, MAX_LISTED).join(", ") + (all.length > MAX_LISTED ? ` and ${all.length - MAX_LISTED} more` : "");
}

/**
 * Returns the longest prefix at which a route still yields to a local subnet. The result avoids length 0, which would
 * be a full tunnel.
 */
function neededPrefix(network: Cidr): number {
  if (!isPublic(network)) return Math.min(network.prefix - 1, LONGEST_PRIVATE_SUMMARY);
  return canBeLocal(network) ? Math.max(network.prefix - 1, 1) : network.prefix;
}

/**
 * Whether a network can be a device's local subnet. A /31 or /32 has no room for a device, a router and a neighbour.
 */
function canBeLocal({ prefix }: Cidr): boolean {
  return prefix < 31;
}

function parentOf({ family, network, prefix }: Cidr): Cidr {
  const hostBits = BigInt(33 - prefix);
  return { family, network: (network >> hostBits) << hostBits, prefix: prefix - 1 };
}
