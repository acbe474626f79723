import { existsSync } from "node:fs";
import * as z from "zod";
import { formatCidr, networkOf } from "../../base/addresses/cidr.ts";
import type { SetCounters } from "../../base/linux/netlink/set-counters.ts";
import { type Runner, runOrThrow, TooMuchOutput } from "../../base/linux/runner.ts";
import { entriesOf, lenient, listFrom } from "../../base/linux/tool-json.ts";
import type { DesiredRule } from "../../plan/desired/desired.ts";
import type { HostInfo, HostRoute, RuleSelector } from "../../plan/desired/host-info.ts";
import { type HostLink, isPlainName, linksFromIp } from "../../plan/desired/host-links.ts";
import { NFT_TABLE, ROUTE_PROTOCOL } from "../../plan/desired/names.ts";
import { COUNTED, type Counts, countKey, type ObservedTable } from "../../plan/nftables/nft.ts";

/**
 * The state of a network namespace without the nftables table: all its interfaces, and the data plane's own routes and
 * rules.
 */
export interface ObservedKernel {
  readonly links: readonly HostLink[];
  readonly neighbours: readonly ObservedNeighbour[];
  readonly routes: readonly ObservedRoute[];
  readonly rules: readonly ObservedRule[];
  readonly limits: readonly ObservedLimit[];
  /** The routing of the kernel and of other programs. */
  readonly foreign: {
    readonly routes: readonly HostRoute[];
    readonly localNetworks: readonly string[];
    readonly rulePriorities: Readonly<Record<4 | 6, readonly number[]>>;
    readonly localRulePriorities?: HostInfo["localRulePriorities"];
  };
}

export const NOTHING_OBSERVED: ObservedKernel = {
  links: [],
  neighbours: [],
  routes: [],
  rules: [],
  limits: [],
  foreign: { routes: [], localNetworks: [], rulePriorities: { 4: [], 6: [] } },
};

export interface ObservedNeighbour {
  readonly link: string;
  readonly address: string;
  readonly mac: string;
}

export interface ObservedRoute {
  readonly family: 4 | 6;
  readonly table: string;
  readonly type: string;
  readonly destination: string;
  readonly link: string | undefined;
  readonly gateway: string | undefined;
  readonly metric: number;
  readonly mtu?: number | undefined;
}

export type ObservedRule = Omit<DesiredRule, "owner">;

export interface ObservedLimit {
  readonly link: string;
  readonly serviceIndex: number;
  readonly bitsPerSecond: number;
  /** Whether the class has Arctic's leaf qdisc. The kernel's default qdisc has no handle. */
  readonly hasQueue: boolean;
}

/** Reads the current state. Throws if a program fails. */
export async function observeKernel(runner: Runner): Promise<ObservedKernel> {
  const [[links, neighbours], routing4, routing6] = await Promise.all([
    listsFrom(runner, ["-d"], ["addr", "neigh show nud permanent"]).then(
      ([addr, neigh]) => [linksFromIp(addr), neighboursFromIp(neigh)] as const,
    ),
    observeRouting(runner, 4),
    observeRouting(runner, 6),
  ]);
  const shaped = links.filter((link) => link.isOurs && link.qdisc === "htb");
  const limits = await Promise.all(shaped.map((link) => observeLimits(runner, link.name)));
  const both = [routing4, routing6];
  return {
    limits: limits.flat(),
    links,
    neighbours,
    routes: both.flatMap(({ routes }) => routes),
    rules: both.flatMap(({ rules }) => rules),
    foreign: {
      routes: both.flatMap(({ foreignRoutes }) => foreignRoutes),
      localNetworks: both.flatMap(({ localNetworks }) => localNetworks),
      rulePriorities: { 4: routing4.rulePriorities, 6: routing6.rulePriorities },
      localRulePriorities: { 4: routing4.localRulePriority, 6: routing6.localRulePriority },
    },
  };
}

const PROTOCOL = String(ROUTE_PROTOCOL);

/** Reads routes and rules in numeric form, because the host's owner may give any table or protocol a name. */
async function observeRouting(runner: Runner, family: 4 | 6): Promise<Routing> {
  const lists = (...filters: string[]) =>
    listsFrom(
      runner,
      [`-${family}`, "-Numeric"],
      ["rule show", ...filters.map((filter) => `route show table all ${filter}`)],
    );
  try {
    const [rules, routes] = await lists("");
    return routingFromIp(family, rules, routes);
  } catch (error) {
    // A kernel that was booted with `ipv6.disable=1` refuses to list IPv6 rules.
    if (family === 6 && !existsSync("/proc/sys/net/ipv6")) return routingFromIp(family, "", "");
    if (!(error instanceof TooMuchOutput)) throw error;
    // The host has a full internet routing table. List it again without the routes from routing daemons.
    const protocols = [PROTOCOL, "kernel", "boot", "static", "dhcp", "ra"];
    const parts = await Promise.all(protocols.map((protocol) => lists(`proto ${protocol}`)));
    const routes = parts.flatMap(([, list], at) =>
      listFrom(z.looseObject({}), list).map((route) => ({ ...route, protocol: protocols[at] })),
    );
    return routingFromIp(family, parts[0]?.[0] ?? "", JSON.stringify(routes));
  }
}

/**
 * Runs two list commands in one `ip` process and returns one line for each. The first list is never empty, but the second may
 * print nothing.
 */
async function listsFrom(
  runner: Runner,
  options: readonly string[],
  commands: readonly string[],
): Promise<readonly [string, string]> {
  const text = await runOrThrow(runner, ["ip", ...options, "-j", "-batch", "-"], `${commands.join("\n")}\n`);
  const [first = "", second = ""] = text.split("\n").filter((line) => line.trim() !== "");
  return [first, second];
}

/** Reads only the counters. Empty if there is no table. */
export function observeCounts(setCounters: SetCounters): Counts {
  return new Map(
    setCounters(NFT_TABLE, COUNTED).map(({ key, packets, bytes }) => [
      countKey(key[0] === 0 ? "original" : "reply", key.readUInt32LE(4)),
      { packets, bytes },
    ]),
  );
}

/** The objects of a table that does not exist. */
export const NO_TABLE: ObservedTable = { chains: [], sets: [], maps: [], counters: [] };

const neighbourSchema = z.object({ dst: z.string(), dev: z.string(), lladdr: z.string().optional() });

function neighboursFromIp(json: string): ObservedNeighbour[] {
  return listFrom(neighbourSchema, json).map(({ dst, dev, lladdr }) => ({
    address: dst,
    link: dev,
    mac: lladdr ?? "",
  }));
}

const text = lenient(z.string());
const number = lenient(z.int());

/** `via` is a next hop of the other family. */
const hopSchema = z.object({
  dev: text,
  gateway: text,
  via: lenient(z.object({ family: z.string(), host: z.string() })),
});

/** Formats the next hop as `ip` expects it after `via`. */
const gatewayOf = ({ gateway, via }: z.infer<typeof hopSchema>): string | undefined =>
  gateway ?? (via && `${via.family} ${via.host}`);

/** The kernel's own numbers (rtnetlink(7)). */
const TABLE_NAMES: Readonly<Record<string, string>> = { 253: "default", 254: "main", 255: "local" };
const TYPE_NAMES = "unspec unicast local broadcast anycast multicast blackhole unreachable prohibit throw".split(" ");
const tableName = z.string().transform((table) => TABLE_NAMES[table] ?? table);
const typeName = z.string().transform((type) => TYPE_NAMES[Number(type)] ?? type);

const routeSchema = hopSchema.extend({
  type: typeName.default("unicast").catch("unicast"),
  dst: z.string(),
  table: tableName.default("main").catch("main"),
  prefsrc: text,
  protocol: text,
  metric: z.int().default(0).catch(0),
  metrics: lenient(z.array(z.object({ mtu: number }))),
  nexthops: z.unknown().optional(),
});

const ruleSchema = z.object({
  priority: z.int(),
  src: text,
  srclen: number,
  dst: text,
  dstlen: number,
  iif: text,
  fwmark: text,
  fwmask: text,
  sport: number,
  dport: number,
  ipproto: text,
  goto: number,
  protocol: text,
  table: lenient(tableName),
  action: lenient(typeName),
  not: z.null().optional(),
  l3mdev: z.null().optional(),
  oif: text,
  uid_start: number,
});

interface Routing {
  readonly routes: readonly ObservedRoute[];
  readonly rules: readonly ObservedRule[];
  readonly foreignRoutes: readonly HostRoute[];
  readonly localNetworks: readonly string[];
  readonly rulePriorities: readonly number[];
  readonly localRulePriority: number | undefined;
}

const ROUTE_TYPES: ReadonlySet<string> = new Set(["unicast", "blackhole", "unreachable", "prohibit"]);
const OWN_TYPES: ReadonlySet<string> = new Set(["local", "broadcast", "anycast"]);

/** Parses `ip -j rule` and `ip -j route show table all`. */
export function routingFromIp(family: 4 | 6, rulesJson: string, routesJson: string): Routing {
  const isOurs = ({ protocol }: { protocol?: string | undefined }): boolean => protocol === PROTOCOL;
  const rules = listFrom(ruleSchema, rulesJson);
  const routes = listFrom(routeSchema, routesJson);
  const any = family === 4 ? "0.0.0.0/0" : "::/0";
  const foreign = routes.flatMap((route) => {
    const network = isOurs(route)
      ? undefined
      : networkOf(route.dst === "default" ? any : withLength(family, route.dst));
    return network === undefined ? [] : [{ ...route, network }];
  });
  const selectorsByTable = selectorsOf(
    family,
    rules.filter((rule) => !isOurs(rule)),
  );
  return {
    routes: routes.filter(isOurs).map(({ table, type, dst, metric, metrics, ...hop }) => ({
      family,
      table,
      type,
      link: hop.dev,
      gateway: gatewayOf(hop),
      metric,
      mtu: metrics?.[0]?.mtu,
      destination: withLength(family, dst),
    })),
    rules: rules.filter(isOurs).map((rule) => ruleFrom(family, rule)),
    foreignRoutes: foreign
      .filter(({ table, type }) => table !== "local" && ROUTE_TYPES.has(type))
      .map(({ network, type, nexthops, table, prefsrc, ...first }) => {
        const selectors = selectorsByTable.get(table) ?? [];
        const hops = [first, ...entriesOf(hopSchema, nexthops)].map((hop) => ({ dev: hop.dev, via: gatewayOf(hop) }));
        const gateways = hops.flatMap(({ dev, via }) => (dev && via ? [[dev, via] as const] : []));
        return {
          network,
          links: hops.flatMap(({ dev: link }) => (type === "unicast" && link && isPlainName(link) ? link : [])),
          ...(gateways.length === 0 ? {} : { gateways: Object.fromEntries(gateways) }),
          ...(prefsrc === undefined ? {} : { source: prefsrc }),
          ...(table === "main" || selectors.some(isAnyPacket) ? {} : { selectors }),
        };
      }),
    localNetworks: foreign
      .filter(({ table, type }) => table === "local" && OWN_TYPES.has(type))
      .map(({ network }) => formatCidr(network)),
    rulePriorities: rules.filter((rule) => !isOurs(rule)).map(({ priority }) => priority),
    localRulePriority: rules.find((rule) => !isOurs(rule) && rule.table === "local")?.priority || undefined,
  };
}

/** Returns the packets that look up each table. An inverted rule, as VPNs use, counts as matching all packets. */
function selectorsOf(family: 4 | 6, rules: readonly z.infer<typeof ruleSchema>[]): Map<string, RuleSelector[]> {
  const simple = rules.filter(
    (one) => (one.oif ?? one.uid_start ?? one.ipproto ?? one.sport ?? one.dport) === undefined,
  );
  const selectorOf = (rule: (typeof rules)[number]): RuleSelector => {
    const { source, inLink, mark, mask } = ruleFrom(family, rule);
    return rule.not === null ? {} : { source, inLink, mark, mask };
  };
  return new Map(
    [...Map.groupBy(simple, ({ table = "" }) => table)].map(([table, own]) => [table, own.map(selectorOf)]),
  );
}

const isAnyPacket = ({ source, inLink, mark = 0 }: RuleSelector): boolean =>
  (source ?? inLink) === undefined && mark === 0;

/**
 * `ip` prints a protocol by its name in /etc/protocols, or by its number. Arctic's rules match only these three
 * protocols.
 */
const protocolFrom = (name: string): ObservedRule["protocol"] =>
  /^(tcp|(ipproto-)?6)$/.test(name) ? "tcp" : /^(udp|(ipproto-)?17)$/.test(name) ? "udp" : "icmp";

function ruleFrom(family: 4 | 6, rule: z.infer<typeof ruleSchema>): ObservedRule {
  const { priority, sport, dport, fwmark } = rule;
  const network = (address: string | undefined, length: number | undefined): string | undefined =>
    address === undefined || address === "all" ? undefined : length === undefined ? address : `${address}/${length}`;
  const jump = rule.goto === undefined ? undefined : `goto ${rule.goto}`;
  return {
    family,
    priority,
    sport,
    dport,
    inLink: rule.iif,
    outLink: rule.oif,
    ...(rule.ipproto === undefined ? {} : { protocol: protocolFrom(rule.ipproto) }),
    ...(rule.l3mdev === undefined ? {} : { isInVrf: true }),
    action: rule.table === undefined ? (jump ?? rule.action ?? "nop") : `lookup ${rule.table}`,
    source: network(rule.src, rule.srclen),
    destination: network(rule.dst, rule.dstlen),
    mark: fwmark === undefined ? undefined : Number(fwmark),
    mask: fwmark === undefined ? undefined : Number(rule.fwmask ?? 0xffffffff),
  };
}

/** `ip` prints host routes without a prefix length. */
function withLength(family: 4 | 6, destination: string): string {
  return destination === "default" || destination.includes("/")
    ? destination
    : `${destination}/${family === 4 ? 32 : 128}`;
}

/** Reads the HTB classes of one device. `tc` prints them only as text. */
async function observeLimits(runner: Runner, link: string): Promise<ObservedLimit[]> {
  return limitsFromTc(link, await runOrThrow(runner, ["tc", "class", "show", "dev", link]));
}

export function limitsFromTc(link: string, text: string): ObservedLimit[] {
  return text.split("\n").flatMap((line) => {
    const found = /^class htb 1:([0-9a-f]+) .*\brate ([0-9.]+)([KMGT]?)bit\b/.exec(line);
    if (found === null) return [];
    const [, minor = "", rate = "", unit = ""] = found;
    const serviceIndex = Number.parseInt(minor, 16);
    const bitsPerSecond = Number(rate) * (UNITS[unit] ?? 1);
    return [{ link, serviceIndex, bitsPerSecond, hasQueue: / leaf [1-9a-f]/.test(line) }];
  });
}

const UNITS: Readonly<Record<string, number>> = { "": 1, K: 1e3, M: 1e6, G: 1e9, T: 1e12 };
