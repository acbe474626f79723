/**
 * Renders the configuration of the resolver's processes. Pure. The plan's schema admits only names and addresses that
 * need no quoting.
 *
 * dnsmasq(8) listens on all of the host's addresses, and knows the cluster's own records. It passes every other query to
 * the DNS proxy. The restricted clients have a dnsmasq of their own, which knows no record.
 */

import { type Cidr, type IpAddress, isInCidr, parseAddress, parseCidr } from "../base/addresses/cidr.ts";
import {
  DNS_PROXY_PORT,
  type PlanForward,
  type PlanResolver,
  RESOLVER_PORT,
  RESTRICTED_PORT,
} from "../plan/contract/resolver.ts";
import type { Forward, Route } from "./proxy/answers.ts";
import type { ProxyTable } from "./proxy/proxy.ts";

/**
 * The address of the canaries. These names exist only in Arctic's resolvers, so another server that knows a canary has
 * forwarded the query to one of them. The address is not private, so that filters against DNS rebinding let it pass.
 */
export const CANARY_ADDRESS = "198.19.0.54";
/** The address of one further canary, which shows whether such a filter drops the cluster's own answers. */
export const PRIVATE_CANARY_ADDRESS = "10.255.255.254";
export const privateCanaryIn = (domain: string): string => `_arctic-private.${domain}`;

/** The canary of the cluster's domain or of a forwarded domain. No user's name has an underscore. */
export const canaryIn = (domain: string): string => `_arctic-probe.${domain}`;

/** Bounds the probes. */
const MAX_PROBED_ALIASES = 256;

/** The aliases, without their wildcards, for which a gateway checks that its site's own DNS server forwards them. */
export const probedAliasesOf = ({ aliases = [] }: PlanResolver): string[] =>
  [...new Set(aliases.map(({ name }) => name.replace(/^\*\./, "")))].slice(0, MAX_PROBED_ALIASES);

const DNSMASQ_OPTIONS = [
  "--keep-in-foreground",
  "--conf-file=/dev/null",
  "--pid-file",
  "--log-facility=-",
  // dnsmasq starts without privileges. These values keep it from changing its ids.
  "--user=root",
  "--group=",
  "--no-hosts",
  "--no-resolv",
  // Pass on the upstream's verdict about DNSSEC, as the clients got it without the gateway.
  "--proxy-dnssec",
  "--no-negcache",
  "--dns-forward-max=1000",
  // Larger answers take TCP instead of fragments. This is the default only since 2.89.
  "--edns-packet-max=1232",
];

/** dnsmasq's cache would drop the flag AD. The proxy has the cache. */
const NO_CACHE = "--cache-size=0";

/** Options that need 2.90. A query to a dead forwarder holds a TCP connection for long, and the default is 20. */
export const RECENT_OPTIONS: readonly string[] = ["--max-tcp-connections=200"];

export interface ResolverSettings {
  /** Its forwarded domains list only the servers that work. */
  readonly plan: PlanResolver;
  /** The servers for all other names, in order. */
  readonly upstreams: readonly string[];
  /** The servers for the peers' names in forwarded domains. */
  readonly outside: readonly string[];
  /** The peers' names that those servers know. Any other stays with its domain while that has a working server. */
  readonly publicEndpoints?: readonly string[];
  /** The servers that forward a reverse zone back to Arctic, by zone. */
  readonly reverseLoops?: Readonly<Record<string, readonly string[]>>;
  /** A canary outside every domain of the plan. */
  readonly publicCanary: string;
}

/** How to start the two programs on this host. */
export interface Programs {
  readonly dnsmasq: Command;
  readonly proxy: Command;
  /** Hexadecimal digits that change with the proxy's code. */
  readonly proxyBuild: string;
}

export interface Command {
  /** The options of setpriv(1). */
  readonly rights: readonly string[];
  readonly argv: readonly string[];
}

/** One process. It reads its files again on SIGHUP. */
export interface DaemonSetup extends Command {
  readonly name: string;
  readonly files: Readonly<{ hosts: string; servers: string } | { table: string }>;
}

type Entry = readonly [key: string, route: Route];

const LOCAL: Route = { type: "local" };

/** Returns the processes to run, in the order in which they start. */
export function daemonSetups(settings: ResolverSettings, { dnsmasq, proxy, proxyBuild }: Programs): DaemonSetup[] {
  const { plan } = settings;
  // Each build has its own addresses, so the next build starts while the previous one still answers.
  const number = 1 + (Number.parseInt(proxyBuild.slice(0, 8), 16) % 0xfe00);
  const unrestricted = `127.62.${number >> 8}.${number & 0xff}`;
  const restricted = `127.63.${number >> 8}.${number & 0xff}`;
  const listener = (name: string, options: readonly string[], hosts: string, proxyAddress: string): DaemonSetup => ({
    name,
    rights: dnsmasq.rights,
    argv: [...dnsmasq.argv, ...DNSMASQ_OPTIONS, ...options],
    files: { hosts, servers: `server=${proxyAddress}#${DNS_PROXY_PORT}\n` },
  });
  const addresses = [`--unrestricted=${unrestricted}`, `--restricted=${restricted}`];
  return [
    {
      name: `proxy-${number}`,
      rights: proxy.rights,
      argv: [...proxy.argv, `--build=${proxyBuild}`, `--port=${DNS_PROXY_PORT}`, ...addresses],
      files: { table: JSON.stringify(proxyTable(settings)) },
    },
    ...(plan.restricted === undefined
      ? []
      : [listener("restricted", [`--port=${RESTRICTED_PORT}`, NO_CACHE, "--bogus-priv"], "", restricted)]),
    listener("front", [`--port=${RESOLVER_PORT}`, NO_CACHE], hostsFile(plan), unrestricted),
  ];
}

/** dnsmasq also answers the reverse lookups of these addresses, so the file omits those that a directory answers for. */
function hostsFile({ domain, records, forwards }: PlanResolver): string {
  const reversed = forwards.flatMap(({ reverse }) => reverse.flatMap((text) => parseCidr(text) ?? []));
  const isReversed = (text: string): boolean =>
    reversed.some((cidr) => isInCidr(cidr, parseAddress(text) as IpAddress));
  return records
    .filter(({ addresses }) => !addresses.some(isReversed))
    .flatMap(({ name, addresses }) => addresses.map((address) => `${address} ${name}.${domain}\n`))
    .join("");
}

/** If a view has a key twice, the later entry wins. */
export function proxyTable(settings: ResolverSettings): ProxyTable {
  const { plan, upstreams, outside, publicEndpoints = [], reverseLoops = {}, publicCanary } = settings;
  const { domain, forwards, aliases = [], endpoints = [], restricted } = plan;
  const isOwnDomain = domain.startsWith("arctic.");
  const records = plan.records.map((one) => ({ ...one, name: `${one.name}.${domain}` }));
  const forwardsByReverseZone = Map.groupBy(
    forwards.flatMap((forward) => reverseZonesIn(forward).map((zone) => ({ zone, forward }))),
    ({ zone }) => zone,
  );
  const forwardedZones = [...forwards.map((one) => one.domain), ...forwardsByReverseZone.keys()];
  const canaries = [...[domain, ...forwardedZones, ...probedAliasesOf(plan)].map(canaryIn), publicCanary];
  const internal = [
    // A denial of a name would also deny the names below it (RFC 8020).
    ...(isOwnDomain ? [domain, ...records.flatMap(({ name }) => parentsOf(name, domain))] : []).map((name) => ({
      name,
      addresses: [],
    })),
    ...records,
    ...aliases,
    ...canaries.map((name) => ({ name, addresses: [CANARY_ADDRESS] })),
    { name: privateCanaryIn(domain), addresses: [PRIVATE_CANARY_ADDRESS] },
  ];
  const zoneOf = (name: string): PlanForward | undefined =>
    forwards.filter((one) => isWithin(name, one.domain)).sort((a, b) => b.domain.length - a.domain.length)[0];
  const toUpstreams: Entry = ["*", forwardTo(upstreams)];
  const routes: Entry[] = [
    toUpstreams,
    ...(isOwnDomain ? zoneEntries(domain, LOCAL) : []),
    ...[...forwardsByReverseZone].flatMap(([zone, owners]) => {
      const all = [...new Set(owners.flatMap(({ forward }) => forward.servers))];
      const servers = all.filter((server) => !reverseLoops[zone]?.includes(server));
      return servers.length === 0 && all.length > 0 ? [] : zoneEntries(zone, forwardTo(servers));
    }),
    ...forwards.flatMap((one) => zoneEntries(one.domain, forwardTo(one.servers, one.aliases))),
    ...endpoints
      .filter((name) => publicEndpoints.includes(name) || zoneOf(name)?.servers.length === 0)
      .map((name): Entry => [name, forwardTo(outside)]),
  ];
  // The proxy denies the company's zones by itself, because an upstream may be the company's directory.
  const denied = [...(isOwnDomain ? [domain] : records.map(({ name }) => name)), ...forwardedZones];
  const restrictedRoutes: Entry[] = [
    toUpstreams,
    ...denied.flatMap((zone) => zoneEntries(zone, LOCAL)),
    ...(restricted?.names ?? []).map((name): Entry => [name, { type: "unrestricted" }]),
  ];
  return {
    unrestricted: { addresses: internal.map(({ name, addresses }) => [name, addresses.map(hexOf)]), routes },
    restricted: { addresses: [], routes: restrictedRoutes },
  };
}

const zoneEntries = (zone: string, route: Route): Entry[] => [
  [zone, route],
  [`*.${zone}`, route],
];

function forwardTo(servers: readonly string[], aliases: PlanForward["aliases"] = []): Forward {
  const mappings = aliases.map((alias) => {
    const real = parseCidr(alias.real) as Cidr;
    const mapped = parseCidr(alias.mapped) as Cidr;
    return { real: Number(real.network), mapped: Number(mapped.network), mask: 2 ** 32 - 2 ** (32 - real.prefix) };
  });
  return { type: "forward", servers, mappings };
}

/** Returns the names between a name and its domain. */
function parentsOf(name: string, domain: string): string[] {
  const parent = name.slice(name.indexOf(".") + 1);
  return parent === domain ? [] : [parent, ...parentsOf(parent, domain)];
}

function hexOf(text: string): string {
  const { family, value } = parseAddress(text) as IpAddress;
  return value.toString(16).padStart(family === 4 ? 8 : 32, "0");
}

const isWithin = (name: string, domain: string): boolean => `.${name}`.endsWith(`.${domain}`);

/** Returns the reverse zones for which a domain's servers answer. */
export function reverseZonesIn({ reverse }: Pick<PlanForward, "reverse">): string[] {
  return reverse.flatMap((text) => reverseZonesOf(parseCidr(text) as Cidr));
}

/** Returns the reverse zones that together cover exactly this network. */
function reverseZonesOf({ family, network, prefix }: Cidr): string[] {
  const { bits, labelBits, radix, suffix } = REVERSE_NOTATION[family];
  const labelCount = Math.ceil(prefix / labelBits);
  const first = network >> BigInt(bits - labelCount * labelBits);
  return Array.from({ length: 2 ** (labelCount * labelBits - prefix) }, (_, offset) => {
    const value = first + BigInt(offset);
    const labelAt = (at: number): string => BigInt.asUintN(labelBits, value >> BigInt(at * labelBits)).toString(radix);
    return [...Array.from({ length: labelCount }, (_, at) => labelAt(at)), suffix].join(".");
  });
}

/** RFC 1035 section 3.5, and RFC 3596 section 2.5. */
const REVERSE_NOTATION = {
  4: { bits: 32, labelBits: 8, radix: 10, suffix: "in-addr.arpa" },
  6: { bits: 128, labelBits: 4, radix: 16, suffix: "ip6.arpa" },
} as const;
