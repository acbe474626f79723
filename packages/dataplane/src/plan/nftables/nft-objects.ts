import { createHash } from "node:crypto";
import { type Cidr, formatAddress, formatCidr, maskAddress, outermost, parseCidr } from "../../base/addresses/cidr.ts";
import { markText, peerTag } from "../desired/mark.ts";
import type { MatchElement, MatchMap, Ruleset } from "../desired/ruleset.ts";

/** The chains, sets and maps that the table consists of, and their text for nft. */

export const FAMILY = {
  4: { nf: "ipv4", ip: "ip", type: "ipv4_addr", bits: 32, icmp: "icmp" },
  6: { nf: "ipv6", ip: "ip6", type: "ipv6_addr", bits: 128, icmp: "icmpv6" },
} as const;
export const FAMILIES = [4, 6] as const;

/** A chain of the table, with its rules in nft's language. */
export interface Chain {
  readonly name: string;
  /** Present for a base chain. */
  readonly hook?: Hook;
  readonly rules: readonly string[];
}

/** The chains that a rule leads to. */
export const targetsOf = (rule: string): string[] =>
  [...rule.matchAll(/\b(?:jump|goto) (\w+)/g)].map(([, name = ""]) => name);

/** Where the kernel calls a base chain. Lower priorities come first. */
export interface Hook {
  readonly hook: "prerouting" | "input" | "forward" | "output" | "postrouting";
  readonly type: "filter" | "nat" | "route";
  readonly priority: number;
}

/** The kernel's own priorities, from linux/netfilter_ipv4.h. */
export const PRIORITY = { raw: -300, conntrack: -200, mangle: -150, dstnat: -100, filter: 0, srcnat: 100 } as const;

/** The declaration of a base chain, without the last semicolon. */
export const hookText = ({ hook, type, priority }: Hook): string =>
  `type ${type} hook ${hook} priority ${priority}; policy accept`;

/** A named set or map, or a named timeout policy, which has no elements. */
export interface NftSet {
  readonly kind: "set" | "map" | "ct timeout";
  readonly name: string;
  /** The text after the opening brace, without the last semicolon. */
  readonly type: string;
  readonly elements: readonly NftElement[];
}

export interface NftElement {
  readonly key: string;
  /** For maps: the value of the key. */
  readonly value?: string;
}

export const setOf = (name: string, type: string, keys: readonly string[]): NftSet => ({
  kind: "set",
  name,
  type: `type ${type}`,
  elements: keys.map((key) => ({ key })),
});

/** The set `NAME4` or `NAME6` of those networks that have the family. */
export function intervalSet(name: string, family: 4 | 6, networks: readonly Cidr[]): NftSet {
  const own = outermost(networks.filter((network) => network.family === family));
  return setOf(`${name}${family}`, `${FAMILY[family].type}; flags interval`, own.map(formatCidr));
}

/** One match for each family of these networks. */
export function addressIn(side: "saddr" | "daddr", networks: readonly Cidr[]): string[] {
  const byFamily = Map.groupBy(outermost(networks), ({ family }) => family);
  return [...byFamily].map(([family, own]) => `${FAMILY[family].ip} ${side} { ${own.map(formatCidr).join(", ")} }`);
}

type MapShape = Pick<MatchMap, "family" | "sourceLength" | "destinationLength"> & Partial<Pick<MatchMap, "ports">>;

/**
 * Converts a match map to an nft map. All its elements have the same prefix lengths, so a rule masks the packet's
 * address and looks it up directly. Interval maps are avoided because they become slower to change as they grow.
 */
export function matchMap(prefix: string, map: MatchMap): NftSet {
  const types = [
    ...(prefix.startsWith("exit") ? ["classid"] : []),
    ...(map.sourceLength === undefined ? [] : [FAMILY[map.family].type]),
    ...(map.destinationLength === undefined ? [] : [FAMILY[map.family].type]),
  ];
  return {
    kind: "map",
    name: mapName(prefix, map),
    type: `type ${types.join(" . ")} : mark`,
    elements: map.elements.map(element),
  };
}

function element({ peerIndex, source, destination, mark }: MatchElement): NftElement {
  const key = [
    ...(peerIndex === undefined ? [] : [peerTag(peerIndex)]),
    ...(source === undefined ? [] : [networkAddress(source)]),
    ...(destination === undefined ? [] : [networkAddress(destination)]),
  ];
  return { key: key.join(" . "), value: markText(mark) };
}

const networkAddress = (cidr: string): string => cidr.slice(0, cidr.indexOf("/"));

/**
 * The part of a rule that gives a packet the mark of its entry service. As in a routing table, a connected network
 * takes precedence over a service's route, unless the route is more specific. A route to the internet omits this site's
 * mapped addresses.
 */
export function entryLookup({ connectedNetworks, mapped }: Ruleset, map: MatchMap): string {
  const { family, destinationLength = 0 } = map;
  const isToInternet = map.ports === "allowed" && destinationLength === 0;
  const winning = [
    ...connectedNetworks[family].filter((network) => Number(network.split("/")[1]) >= destinationLength),
    ...mapped.flatMap(({ seen }) => (isToInternet && seen.family === family ? formatCidr(seen) : [])),
  ];
  const except = winning.length === 0 ? "" : `${FAMILY[family].ip} daddr != { ${outermostOf(winning).join(", ")} } `;
  return `${except}meta mark set ${keyExpression(map)} map @${mapName("entry", map)}`;
}

/** The expression that a rule looks up in the map. */
export function keyExpression(map: MapShape): string {
  return [
    ...(map.sourceLength === undefined ? [] : [maskedAddress(map.family, "saddr", map.sourceLength)]),
    ...(map.destinationLength === undefined ? [] : [maskedAddress(map.family, "daddr", map.destinationLength)]),
  ].join(" . ");
}

function maskedAddress(family: 4 | 6, side: "saddr" | "daddr", length: number): string {
  const { ip, bits } = FAMILY[family];
  if (length === bits) return `${ip} ${side}`;
  const mask = maskAddress({ family, value: (1n << BigInt(bits)) - 1n }, length);
  return `(${ip} ${side} & ${formatAddress({ family, value: mask })})`;
}

export function mapName(prefix: string, map: MapShape): string {
  const source = map.sourceLength === undefined ? "" : `_s${map.sourceLength}`;
  const destination = map.destinationLength === undefined ? "" : `_d${map.destinationLength}`;
  return `${prefix}${map.family}${source}${destination}${map.ports === "allowed" ? "_by_rules" : ""}`;
}

/**
 * Gives each exit map a unique name prefix, because an interface's network can have the same prefix lengths as a route.
 */
export function exitMapsWithPrefix(maps: readonly MatchMap[]): { map: MatchMap; prefix: string }[] {
  const seen = new Set<string>();
  return maps.map((map) => {
    const name = mapName("exit", map);
    const prefix = seen.has(name) ? "exit_route" : "exit";
    seen.add(name);
    return { map, prefix };
  });
}

/** The declaration of a set or map with its elements. */
export const setText = (set: NftSet): string => `${set.kind} ${set.name} ${setBody(set)}`;

/** The part of that declaration that follows the name. */
export function setBody({ type, elements }: NftSet): string {
  return `{ ${type};${elements.length === 0 ? "" : ` elements = { ${elementsText(elements)} };`} }`;
}

export function elementsText(elements: readonly NftElement[]): string {
  return elements.map(({ key, value }) => (value === undefined ? key : `${key} : ${value}`)).join(", ");
}

/** Removes networks that lie inside another network, because nft rejects overlapping intervals. */
const outermostOf = (networks: readonly string[]): string[] =>
  outermost(networks.flatMap((text) => parseCidr(text) ?? [])).map(formatCidr);

export const familyOf = (cidr: string): 4 | 6 => (cidr.includes(":") ? 6 : 4);

/** ICMPv6 as a number, because nft needs /etc/protocols to resolve the name, and minimal systems lack that file. */
export const ICMPV6 = 58;

/** A SYN without an ACK. */
export const IS_SYN = "tcp flags & (fin | syn | rst | ack) == syn";

/**
 * Matches the packet that creates a conntrack entry. `ct state new` would also match later packets, until a reply
 * arrives.
 */
export const IS_FIRST = "ct status & confirmed == 0";

/**
 * The properties of a set that packets fill. The kernel limits such a set to 65,535 elements. The size is left out,
 * because with an explicit size the kernel would allocate all buckets at once and walk them every second.
 */
export function expiring(timeout: string): string {
  return `flags dynamic,timeout; timeout ${timeout}`;
}

/** For the name of a set that must be replaced when the text changes. */
export const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 16);
