/**
 * Renders the configuration of dnsmasq(8), for its versions since 2.80. Pure. The plan's schema admits only names and
 * addresses that need no quoting.
 *
 * One dnsmasq answers the clients. The options `--alias` and `--strict-order` would apply to all its servers, so each
 * set of them has a further dnsmasq behind the first. Another dnsmasq holds the records that must override
 * only their own names, because a hosts file also answers reverse lookups, and has no wildcards. The restricted clients
 * have a dnsmasq of their own, which knows no record and no forwarder.
 *
 * Only the answers of forwarded domains are cached. dnsmasq's cache would drop the flag AD of a public answer.
 */

import { createHash } from "node:crypto";
import type { IpAddress } from "@arctic/core/cidr";
import { isInCidr } from "@arctic/core/cidr";
import { type Cidr, parseAddress, parseCidr } from "../base/addresses/cidr.ts";
import {
  type PlanForward,
  type PlanResolver,
  RESOLVER_PORT,
  RESTRICTED_PORT,
  TRANSLATOR_PORT,
} from "../plan/contract/resolver.ts";

/** The files that dnsmasq reads again on SIGHUP. */
export interface DnsmasqFiles {
  readonly hosts: string;
  readonly servers: string;
}

/**
 * The address of the canaries. These names exist only in Arctic's resolvers, so another server that knows a canary has
 * forwarded the query to one of them. The address is not private, so that filters against DNS rebinding let it pass.
 */
export const CANARY_ADDRESS = "198.19.0.54";

/** The canary of the cluster's domain or of a forwarded domain. No user's name has an underscore. */
export const canaryIn = (domain: string): string => `_arctic-probe.${domain}`;

/**
 * The limit of unanswered queries. Since 2.86 it applies to each domain's servers separately, so a dead forwarder does
 * not block other names.
 */
const MAX_PENDING_QUERIES = 1_000;

const COMMON_OPTIONS = [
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
  // A directory lets resolvers remember a missing name for an hour, even after its computer has registered it.
  "--no-negcache",
  `--dns-forward-max=${MAX_PENDING_QUERIES}`,
  // Larger answers take TCP instead of fragments. This is the default only since 2.89.
  "--edns-packet-max=1232",
];

const CACHE = "--cache-size=5000";
const NO_CACHE = "--cache-size=0";

/** Options that need 2.90. A query to a dead forwarder holds a TCP connection for long, and the default is 20. */
export const RECENT_OPTIONS: readonly string[] = ["--max-tcp-connections=200"];

/** Options for earlier versions, which may choose any free source port. Arctic's own ports bypass the tunnel. */
export const EARLIER_OPTIONS: readonly string[] = ["--min-port=32768", "--max-port=51800"];

/** The loopback address at which the data plane fails every query. */
export const FAILING_ADDRESS = "127.61.0.0";

/**
 * The loopback address at which the data plane truncates every answer. It ends each ordered list of servers, because
 * dnsmasq drops a failure from the last server of such a list. The client then asks over TCP, and gets that failure.
 */
export const TRUNCATING_ADDRESS = "127.61.255.0";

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

/** One dnsmasq. Its name changes with its options. */
export interface DnsmasqSetup {
  readonly name: string;
  readonly options: readonly string[];
  readonly files: DnsmasqFiles;
}

/** Where the queries for a zone go. Without a zone, these are the servers for all other names. */
interface Delegation {
  readonly zone?: string;
  readonly servers: readonly string[];
  readonly options?: readonly string[];
}

type NameRecord = PlanResolver["records"][number];

/**
 * Returns the processes to run. The one that answers the clients comes last.
 * @param minorVersion of dnsmasq. Before 2.86, it asks its servers in reverse order, and cannot tell a name from its
 * subdomains. Before 2.87, it cannot override only a name's addresses.
 */
export function dnsmasqSetups(
  { plan, upstreams, outside, publicEndpoints = [], reverseLoops = {}, publicCanary }: ResolverSettings,
  minorVersion: number,
): DnsmasqSetup[] {
  const hasPatterns = minorVersion >= 86;
  const { domain, forwards, aliases = [], endpoints = [] } = plan;
  const zoneOf = (name: string) =>
    forwards.filter((one) => isWithin(name, one.domain)).sort((a, b) => b.domain.length - a.domain.length)[0];

  const isOwnDomain = domain.startsWith("arctic.");
  const reversed = forwards.flatMap(({ reverse }) => reverse.flatMap((text) => parseCidr(text) ?? []));
  const isReversed = (text: string) => reversed.some((cidr) => isInCidr(cidr, parseAddress(text) as IpAddress));
  const records = [...plan.records.map((one) => ({ ...one, name: `${one.name}.${domain}` })), ...aliases];
  const {
    exact = [],
    plain = [],
    wild = [],
  } = Object.groupBy(records, ({ name, addresses }) => {
    if (name.startsWith("*.")) return "wild";
    return addresses.some(isReversed) || (hasPatterns && !(isOwnDomain && isWithin(name, domain))) ? "exact" : "plain";
  });
  const subdomainsOf = (name: string): Delegation[] => {
    const isOurs = (isOwnDomain && isWithin(name, domain)) || wild.some((one) => isWithin(name, one.name.slice(2)));
    if (isOurs || !hasPatterns) return [];
    const forward = zoneOf(name);
    return [{ ...(forward ? delegationOf(forward) : { servers: ["#"] }), zone: `*.${name}` }];
  };

  const reverseZones = forwards.flatMap((forward) => reverseZonesIn(forward).map((zone) => ({ zone, forward })));
  const zones = [domain, ...forwards.map((one) => one.domain), ...reverseZones.map(({ zone }) => zone)];
  const canaries = [...zones.map(canaryIn), publicCanary];
  const hosts = [...hostLines(plain), ...canaries.map((name) => `${CANARY_ADDRESS} ${name}`)];
  const usual = [...forwards.map(delegationOf), { servers: upstreams }];
  const special: Delegation[] = [
    ...exact.flatMap(({ name }) => subdomainsOf(name)),
    ...reverseZones.flatMap(({ zone, forward }) => {
      const servers = forward.servers.filter((server) => !reverseLoops[zone]?.includes(server));
      return servers.length === 0 && forward.servers.length > 0 ? [] : { zone, servers };
    }),
    ...endpoints
      .filter((name) => publicEndpoints.includes(name) || zoneOf(name)?.servers.length === 0)
      .filter((name) => !exact.some((one) => one.name === name))
      .flatMap((zone) => [{ zone, servers: outside }, ...subdomainsOf(zone)]),
  ];
  const { backends, linesFor } = distribute([...special, ...usual], hasPatterns);
  const usualLines = [...(isOwnDomain ? [`server=/${domain}/`] : []), ...linesFor(usual)];
  const overriding =
    minorVersion >= 87
      ? addressOverrides(exact, wild, usualLines, [
          ...(isOwnDomain ? [domain] : []),
          ...forwards.map((one) => one.domain),
        ])
      : wholeOverrides(exact, wild);
  const overridden = [
    ...exact.map(({ name }) => name),
    ...wild.map(({ name }) => (hasPatterns ? name : name.slice(2))),
  ].map((zone) => ({ zone, servers: overriding.at(-1)?.servers ?? [] }));
  const servers = [...linesFor([...overridden, ...special]), ...usualLines];
  const options = [...COMMON_OPTIONS, `--port=${RESOLVER_PORT}`, NO_CACHE];
  return [
    ...backends,
    ...(overridden.length > 0 ? overriding : []),
    ...restrictedSetups(plan, linesFor([{ servers: upstreams }]), hasPatterns),
    { name: "front", options, files: { hosts: textOf(hosts), servers: textOf(servers) } },
  ];
}

/**
 * Returns the process for the restricted clients, if there are any. It denies the company's zones by itself, because an
 * upstream may be the company's directory. It passes only the plan's exceptions to the other clients' process.
 */
function restrictedSetups(plan: PlanResolver, upstreamLines: readonly string[], hasPatterns: boolean): DnsmasqSetup[] {
  const { domain, records, forwards, restricted } = plan;
  if (restricted === undefined) return [];
  const denied = [
    ...(domain.startsWith("arctic.") ? [domain] : records.map(({ name }) => `${name}.${domain}`)),
    ...forwards.flatMap((forward) => [forward.domain, ...reverseZonesIn(forward)]),
  ];
  // Without patterns, an exception includes its subdomains, and must not open a whole zone.
  const names = restricted.names.filter(
    (name) =>
      hasPatterns ||
      !(
        name.startsWith("*.") ||
        denied.some((zone) => zone !== name && isWithin(zone, name)) ||
        forwards.some((one) => one.domain === name)
      ),
  );
  const subdomainLines = names
    .filter((name) => hasPatterns && !name.startsWith("*.") && !names.includes(`*.${name}`))
    .map((name) => `server=/*.${name}/${denied.some((zone) => isWithin(name, zone)) ? "" : "#"}`);
  const servers = [
    ...names.map((name) => `server=/${name}/127.0.0.1#${RESOLVER_PORT}`),
    ...subdomainLines,
    ...denied.filter((zone) => !names.includes(zone)).map((zone) => `server=/${zone}/`),
    ...upstreamLines,
  ];
  const options = [...COMMON_OPTIONS, `--port=${RESTRICTED_PORT}`, NO_CACHE, "--bogus-priv"];
  return [{ name: "restricted", options, files: { hosts: "", servers: textOf(servers) } }];
}

const wildAddressOptions = (wild: readonly NameRecord[]): string[] =>
  wild.flatMap(({ name, addresses }) => addresses.map((one) => `--address=/${name.slice(2)}/${one}`));

/**
 * Returns two processes that override the records' addresses, and leave every other type to the usual servers. The last
 * one answers, and asks the first for the rest. A name must not get a public address of a family that its record lacks, so
 * the first process answers such a query with the null address, which the last one removes.
 * @param zones the domains that `usualLines` name
 */
function addressOverrides(
  exact: readonly NameRecord[],
  wild: readonly NameRecord[],
  usualLines: readonly string[],
  zones: readonly string[],
): Backend[] {
  const nulls = ["#", ...zones].map((zone) => `--address=/${zone}/#`);
  const rest = backend(nulls, [], usualLines);
  const options = ["--filter-A", "--filter-AAAA", ...wildAddressOptions(wild)];
  return [
    rest,
    backend(
      options,
      hostLines(exact),
      rest.servers.map((server) => `server=${server}`),
    ),
  ];
}

/** Returns the process that answers for the records' names alone, with no record of another type. */
function wholeOverrides(exact: readonly NameRecord[], wild: readonly NameRecord[]): Backend[] {
  // Without `--local`, a query for another type would be told that the name does not exist.
  const locals = ["#", ...wild.map(({ name }) => name.slice(2))].map((zone) => `--local=/${zone}/`);
  return [backend([...locals, ...wildAddressOptions(wild)], hostLines(exact), [])];
}

/** Returns a dnsmasq for each set of options that the delegations need, and the lines for a dnsmasq in front of them. */
function distribute(
  delegations: readonly Delegation[],
  keepsOrder: boolean,
): { backends: DnsmasqSetup[]; linesFor: (some: readonly Delegation[]) => string[] } {
  const linesOf = ({ zone, servers }: Delegation): string[] => {
    const last = servers.length === 0 ? FAILING_ADDRESS : TRUNCATING_ADDRESS;
    const all = servers.length === 1 ? servers : [...servers, `${last}#${TRANSLATOR_PORT}`];
    return (keepsOrder ? all : all.toReversed()).map((one) => `server=${zone === undefined ? "" : `/${zone}/`}${one}`);
  };
  const optionsOf = ({ servers, options = [] }: Delegation): string =>
    [...options, ...(servers.length > 1 ? ["--strict-order"] : [])].join(" ");
  const backendByOptions = new Map(
    [...Map.groupBy(delegations, optionsOf)]
      .filter(([options]) => options !== "")
      .map(([options, own]) => [options, backend(options.split(" "), [], own.flatMap(linesOf))]),
  );
  return {
    backends: [...backendByOptions.values()],
    linesFor: (some) =>
      some.flatMap((one) => linesOf({ ...one, servers: backendByOptions.get(optionsOf(one))?.servers ?? one.servers })),
  };
}

/** `servers` names the process itself, as another process dials it. */
type Backend = DnsmasqSetup & { readonly servers: readonly string[] };

/** A dnsmasq at a loopback address. The address follows from its options, so that it stays the same after a restart. */
function backend(own: readonly string[], hosts: readonly string[], servers: readonly string[]): Backend {
  const number = 1 + (createHash("sha256").update(own.join()).digest().readUInt32BE() % 0xfe00);
  const address = `127.61.${number >> 8}.${number & 0xff}`;
  return {
    name: `backend-${number}`,
    options: [
      ...COMMON_OPTIONS,
      `--port=${TRANSLATOR_PORT}`,
      `--listen-address=${address}`,
      "--bind-interfaces",
      ...(own.includes(CACHE) ? [] : [NO_CACHE]),
      ...own,
    ],
    files: { hosts: textOf(hosts), servers: textOf(servers) },
    servers: [`${address}#${TRANSLATOR_PORT}`],
  };
}

const delegationOf = ({ domain, servers, aliases }: PlanForward): Delegation => ({
  zone: domain,
  servers,
  options: [
    CACHE,
    ...aliases.map(({ real, mapped }) => `--alias=${addressOf(real)},${addressOf(mapped)},${netmaskOf(real)}`),
  ],
});

const hostLines = (records: readonly NameRecord[]): string[] =>
  records.flatMap(({ name, addresses }) => addresses.map((address) => `${address} ${name}`));

const isWithin = (name: string, domain: string): boolean => `.${name}`.endsWith(`.${domain}`);

/** Returns the reverse zones for which a domain's servers answer. */
export function reverseZonesIn({ reverse }: Pick<PlanForward, "reverse">): string[] {
  return reverse.flatMap((text) => reverseZonesOf(parseCidr(text) as Cidr));
}

/**
 * Returns the reverse zones that together cover exactly this network. dnsmasq's `rev-server` accepts every prefix
 * length only since 2.87.
 */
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

const addressOf = (cidr: string): string => cidr.slice(0, cidr.indexOf("/"));

function netmaskOf(cidr: string): string {
  const mask = 2 ** 32 - 2 ** (32 - Number(cidr.split("/")[1]));
  return [24, 16, 8, 0].map((shift) => (mask >>> shift) & 0xff).join(".");
}

const textOf = (lines: readonly string[]): string => [...new Set(lines)].map((line) => `${line}\n`).join("");
