/**
 * Matches traffic by address, protocol and port. The CLI, the agent, Pegasus and the kernel's rules all use these
 * types, and {@link isMatch} defines what matches. The data plane imports this file as `@arctic/core/match`.
 */
import { type Cidr, type IpAddress, isInCidr } from "../encoding/cidr.ts";

export { DEVICE_IPV6_PREFIX, deviceIpv6Address } from "./device-ipv6.ts";

/** A connection, in the direction from its client to its server. */
export interface Traffic {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** The IP protocol's number. */
  readonly protocol: number;
  /** The server's port, if the protocol has ports. */
  readonly port?: number | undefined;
}

/** A protocol with some or all of its ports. ICMP includes ICMPv6. */
export interface PortRange {
  readonly protocol: number;
  readonly first: number;
  readonly last: number;
}

/** A set of connections. */
export interface Match {
  readonly sources: readonly Cidr[];
  readonly destinations: readonly Cidr[];
  /** If absent, every protocol matches. */
  readonly ports?: readonly PortRange[] | undefined;
}

/** The protocols that have a name. Others are written as `proto/NUMBER`. */
export const PROTOCOLS = { icmp: 1, ipip: 4, tcp: 6, udp: 17, gre: 47, esp: 50, ah: 51, sctp: 132 } as const;

/** The IP protocol number of ICMPv6. */
export const ICMPV6 = 58;

const LAST_PORT = 65_535;
const PROTOCOL_LIST = /* @__PURE__ */ Object.entries(PROTOCOLS);

/** True if the match contains the connection. */
export function isMatch({ sources, destinations, ports }: Match, traffic: Traffic): boolean {
  const { source, destination, port = 0 } = traffic;
  const protocol = traffic.protocol === ICMPV6 ? PROTOCOLS.icmp : traffic.protocol;
  return (
    source.family === destination.family &&
    (ports?.some((range) => range.protocol === protocol && range.first <= port && port <= range.last) ?? true) &&
    destinations.some((network) => isInCidr(network, destination)) &&
    sources.some((network) => isInCidr(network, source))
  );
}

/** True for TCP, UDP and SCTP. */
export function hasPorts(protocol: number): boolean {
  return protocol === PROTOCOLS.tcp || protocol === PROTOCOLS.udp || protocol === PROTOCOLS.sctp;
}

/** True if the range is the whole protocol. */
export function isWholeProtocol({ first, last }: PortRange): boolean {
  return first === 0 && last === LAST_PORT;
}

/** Parses the canonical text of a range: `tcp/443`, `udp/5000-5100`, `tcp`, `icmp` or `proto/89`. Otherwise returns `undefined`. */
export function parsePorts(text: string): PortRange | undefined {
  const [, name = "", from, to = from] = /^([a-z]+)(?:\/(\d{1,5})(?:-(\d{1,5}))?)?$/.exec(text) ?? [];
  const isNumbered = name === "proto";
  const protocol = isNumbered ? Number(from) : PROTOCOL_LIST.find(([known]) => known === name)?.[1];
  if (protocol === undefined || !(protocol >= 1 && protocol <= 255) || protocol === ICMPV6) return undefined;
  const isWhole = isNumbered || from === undefined;
  const range = { protocol, first: isWhole ? 0 : Number(from), last: isWhole ? LAST_PORT : Number(to) };
  const isValid = isWhole || (hasPorts(protocol) && range.first >= 1 && range.first <= range.last);
  return isValid && range.last <= LAST_PORT && formatPorts(range) === text ? range : undefined;
}

/** The canonical text of a range. */
export function formatPorts(range: PortRange): string {
  const { protocol, first, last } = range;
  const name = PROTOCOL_LIST.find(([, number]) => number === protocol)?.[0] ?? `proto/${protocol}`;
  if (isWholeProtocol(range)) return name;
  return first === last ? `${name}/${first}` : `${name}/${first}-${last}`;
}

/** Merges the lists into sorted ranges that neither overlap nor touch. `undefined` stands for every protocol. */
export function joinPorts(lists: readonly Match["ports"][]): Match["ports"] {
  if (lists.includes(undefined)) return undefined;
  const joined: PortRange[] = [];
  for (const range of lists
    .flatMap((list) => list ?? [])
    .sort((a, b) => a.protocol - b.protocol || a.first - b.first)) {
    const before = joined.at(-1);
    if (before?.protocol !== range.protocol || before.last + 1 < range.first) joined.push(range);
    else joined[joined.length - 1] = { ...before, last: Math.max(before.last, range.last) };
  }
  return joined;
}

/** Returns the ports that both lists have. `undefined` stands for every protocol. */
export function commonPorts(one: Match["ports"], other: Match["ports"]): Match["ports"] {
  if (one === undefined || other === undefined) return one ?? other;
  return one.flatMap(({ protocol, first, last }) =>
    other
      .filter((range) => range.protocol === protocol && range.first <= last && first <= range.last)
      .map((range) => ({ protocol, first: Math.max(first, range.first), last: Math.min(last, range.last) })),
  );
}

/** True if the first network contains the second or equals it. */
export function contains(outer: Cidr, { family, network, prefix }: Cidr): boolean {
  return outer.prefix <= prefix && isInCidr(outer, { family, value: network });
}

/** True if two networks have an address in common. */
export function overlaps(one: Cidr, other: Cidr): boolean {
  return contains(one, other) || contains(other, one);
}

/** The networks that cover `whole` except the `holes`. */
export function without(whole: Cidr, holes: readonly Cidr[]): Cidr[] {
  const inside = holes.filter((hole) => overlaps(whole, hole));
  if (inside.length === 0) return [whole];
  if (inside.some((hole) => hole.prefix <= whole.prefix)) return [];
  const prefix = whole.prefix + 1;
  const upper = whole.network | (1n << BigInt((whole.family === 4 ? 32 : 128) - prefix));
  return [whole.network, upper].flatMap((network) => without({ family: whole.family, prefix, network }, inside));
}
