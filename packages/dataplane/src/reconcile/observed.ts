import { createHash } from "node:crypto";
import * as z from "zod";
import { formatCidr, parseCidr } from "../addresses/cidr.ts";
import { type Runner, runOrThrow } from "../linux/runner.ts";
import { isStillOurs, type SysctlJournal, type Sysctls } from "../linux/sysctl.ts";
import { COUNTED, type Counts, countKey, type ObservedTable } from "../nftables/nft.ts";
import { type ForwardBlock, OUR_BLOCKS } from "../planning/forward-blocks.ts";
import { disableIpv6Path, type HostInfo } from "../planning/host-info.ts";
import { type HostLink, linksFromIp } from "../planning/host-links.ts";
import {
  BRIDGE_FILTERS,
  NFT_TABLE,
  ROUTE_PROTOCOL,
  TCP_MIGRATION,
  TCP_MTU_PROBING,
  UDP_TIMEOUT,
} from "../planning/names.ts";

/** The state of the kernel without the nftables table: all links of the host, and the data plane's own routes, rules and policies. */
export interface ObservedKernel {
  readonly links: readonly HostLink[];
  readonly neighbours: readonly ObservedNeighbour[];
  readonly routes: readonly ObservedRoute[];
  readonly rules: readonly ObservedRule[];
  /** Undefined on a kernel without XFRM. */
  readonly forwardBlocks: readonly ForwardBlock[] | undefined;
  readonly limits: readonly ObservedLimit[];
}

/** The current nftables table. */
export interface TableReading {
  readonly table: ObservedTable;
  /** SHA-256 of the table without the values of its counters. Undefined if there is no table. */
  readonly tableDigest: string | undefined;
  readonly counts: Counts;
}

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
}

export interface ObservedRule {
  readonly family: 4 | 6;
  readonly priority: number;
  readonly table: string;
  readonly source: string;
  readonly mark: number | undefined;
  readonly mask: number | undefined;
}

export interface ObservedLimit {
  readonly link: string;
  readonly serviceIndex: number;
  readonly bitsPerSecond: number;
}

/** Reads the current state. Throws if a program fails. */
export async function observeKernel(runner: Runner): Promise<ObservedKernel> {
  const protocol = String(ROUTE_PROTOCOL);
  const routing = ["rule show", `route show table all proto ${protocol}`];
  const [[links, neighbours], [rules4, routes4], [rules6, routes6], forwardBlocks] = await Promise.all([
    listsFrom(runner, ["-d"], ["addr", "neigh show nud permanent"]).then(
      ([addr, neigh]) => [linksFromIp(addr), neighboursFromIp(neigh)] as const,
    ),
    listsFrom(runner, ["-4"], routing).then(([rule, route]) => [rulesFromIp(4, rule), routesFromIp(4, route)] as const),
    listsFrom(runner, ["-6"], routing).then(
      ([rule, route]) => [rulesFromIp(6, rule), routesFromIp(6, route)] as const,
      emptyWithoutIpv6,
    ),
    observeForwardBlocks(runner),
  ]);
  const shaped = links.filter((link) => link.isOurs && link.qdisc === "htb");
  const limits = await Promise.all(shaped.map((link) => observeLimits(runner, link.name)));
  return {
    limits: limits.flat(),
    links,
    neighbours,
    routes: [...routes4, ...routes6],
    rules: [...rules4, ...rules6],
    forwardBlocks,
  };
}

/** A kernel that was booted with `ipv6.disable=1` refuses to list IPv6 rules. */
function emptyWithoutIpv6(error: unknown): readonly [never[], never[]] {
  if (/family not supported/i.test(String(error))) return [[], []];
  throw error;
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

export async function observeTable(runner: Runner): Promise<TableReading> {
  const { code, stdout, stderr } = await runner.run(["nft", "-j", "list", "table", "inet", NFT_TABLE]);
  if (code === 0) return tableFromNft(stdout);
  if (/No such file or directory/.test(stderr)) {
    return NO_READING;
  }
  throw new Error(`nft cannot list table inet ${NFT_TABLE}: ${stderr.trim()}`);
}

/** The link of the IPv4 default route. Undefined if there is none. */
export async function readDefaultLink(runner: Runner): Promise<string | undefined> {
  const { stdout } = await runner.run(["ip", "-4", "route", "show", "default"]);
  return / dev (\S+)/.exec(stdout)?.[1];
}

/** Reads only the counters. Empty if there is no table. */
export async function observeCounts(runner: Runner): Promise<Counts> {
  const { code, stdout } = await runner.run(["nft", "-j", "list", "set", "inet", NFT_TABLE, COUNTED]);
  return code === 0 ? countsFrom(nftSchema.parse(JSON.parse(stdout)).nftables) : new Map();
}

/** The reading of a host without the table. */
export const NO_READING: TableReading = {
  table: { chains: [], sets: [], maps: [], counters: [] },
  tableDigest: undefined,
  counts: new Map(),
};

const nftSchema = z.object({ nftables: z.array(z.record(z.string(), z.unknown())) });
const namedSchema = z.looseObject({ name: z.string() });
/** The set {@link COUNTED}. Each element has a direction, a mark and a counter. */
const countedSchema = z.object({
  name: z.literal(COUNTED),
  elem: z
    .array(
      z.object({
        elem: z.object({
          val: z.object({ concat: z.tuple([z.enum(["original", "reply"]), z.int()]) }),
          counter: z.object({ packets: z.number(), bytes: z.number() }),
        }),
      }),
    )
    .default([]),
});

/** Parses `nft -j list table`. */
export function tableFromNft(json: string): TableReading {
  const { nftables } = nftSchema.parse(JSON.parse(json));
  const named = (kind: string): string[] =>
    nftables.flatMap((entry) => (kind in entry ? [namedSchema.parse(entry[kind]).name] : []));
  return {
    table: { chains: named("chain"), sets: named("set"), maps: named("map"), counters: named("counter") },
    tableDigest: createHash("sha256")
      .update(JSON.stringify(nftables.map(withoutDynamicElements), withoutVolatile))
      .digest("hex"),
    counts: countsFrom(nftables),
  };
}

function countsFrom(nftables: readonly Readonly<Record<string, unknown>>[]): Counts {
  const counted = nftables.flatMap(({ set }) => countedSchema.safeParse(set).data?.elem ?? []);
  return new Map(
    counted.map(({ elem }) => {
      const [direction, mark] = elem.val.concat;
      return [countKey(direction, mark), elem.counter] as const;
    }),
  );
}

/** Packets add the elements of sets and maps with a timeout. */
function withoutDynamicElements(entry: Readonly<Record<string, unknown>>): unknown {
  const object = entry.map ?? entry.set;
  return typeof object === "object" && object !== null && "timeout" in object ? { ...object, elem: undefined } : entry;
}

function withoutVolatile(this: unknown, key: string, value: unknown): unknown {
  return key === "handle" || key === "packets" || key === "bytes" || key === "metainfo" ? undefined : value;
}

const neighbourSchema = z.object({ dst: z.string(), dev: z.string(), lladdr: z.string().optional() });

function neighboursFromIp(json: string): ObservedNeighbour[] {
  return listFrom(neighbourSchema, json).map(({ dst, dev, lladdr }) => ({
    address: dst,
    link: dev,
    mac: lladdr ?? "",
  }));
}

const routeSchema = z.object({
  type: z.string().optional(),
  dst: z.string(),
  dev: z.string().optional(),
  gateway: z.string().optional(),
  table: z.string().optional(),
  metric: z.int().optional(),
});

function routesFromIp(family: 4 | 6, json: string): ObservedRoute[] {
  return listFrom(routeSchema, json).map((route) => ({
    family,
    table: route.table ?? "main",
    type: route.type ?? "unicast",
    destination: withLength(family, route.dst),
    link: route.dev,
    gateway: route.gateway,
    metric: route.metric ?? 0,
  }));
}

/** `ip` prints host routes without a prefix length. */
function withLength(family: 4 | 6, destination: string): string {
  return destination === "default" || destination.includes("/")
    ? destination
    : `${destination}/${family === 4 ? 32 : 128}`;
}

const ruleSchema = z.object({
  priority: z.int(),
  src: z.string().optional(),
  table: z.string().optional(),
  fwmark: z.string().optional(),
  fwmask: z.string().optional(),
  protocol: z.string().optional(),
});

function rulesFromIp(family: 4 | 6, json: string): ObservedRule[] {
  return listFrom(ruleSchema, json)
    .filter((rule) => rule.protocol === String(ROUTE_PROTOCOL))
    .map((rule) => ({
      family,
      priority: rule.priority,
      table: rule.table ?? "",
      source: rule.src ?? "all",
      mark: rule.fwmark === undefined ? undefined : Number(rule.fwmark),
      mask: rule.fwmark === undefined ? undefined : Number(rule.fwmask ?? 0xffffffff),
    }));
}

/** For an empty list, `ip -j` prints nothing or an empty object. */
function listFrom<T extends z.ZodType>(schema: T, json: string): z.infer<T>[] {
  if (json.trim() === "") return [];
  const entries = z.array(z.looseObject({})).parse(JSON.parse(json));
  return entries.filter((entry) => Object.keys(entry).length > 0).map((entry) => schema.parse(entry));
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
    return [{ link, serviceIndex: Number.parseInt(minor, 16), bitsPerSecond: Number(rate) * (UNITS[unit] ?? 1) }];
  });
}

const UNITS: Readonly<Record<string, number>> = { "": 1, K: 1e3, M: 1e6, G: 1e9, T: 1e12 };

/** Returns undefined on a kernel without XFRM. */
async function observeForwardBlocks(runner: Runner): Promise<ForwardBlock[] | undefined> {
  const { code, stdout, stderr } = await runner.run(["ip", "xfrm", "policy", "list", ...OUR_BLOCKS.split(" ")]);
  if (code !== 0 && /not supported/i.test(stderr)) return undefined;
  if (code !== 0) throw new Error(`ip cannot list XFRM policies: ${stderr.trim()}`);
  return [...stdout.matchAll(/^src (\S+) dst (\S+)/gm)].map(([, source = "", destination = ""]) => ({
    source: canonical(source),
    destination: canonical(destination),
  }));
}

function canonical(text: string): string {
  const cidr = parseCidr(text);
  return cidr === undefined ? text : formatCidr(cidr);
}

/** Reads the values that the settings would have without the data plane. */
export async function readBaseSysctls(
  sysctls: Sysctls,
  journal: SysctlJournal,
  links: readonly HostLink[],
): Promise<HostInfo["baseSysctl"]> {
  const names = ["all", "default", ...links.map((link) => link.name)];
  const ofLinks = names.flatMap((name) => [
    `net/ipv4/conf/${name}/forwarding`,
    `net/ipv4/conf/${name}/rp_filter`,
    `net/ipv6/conf/${name}/forwarding`,
    `net/ipv6/conf/${name}/force_forwarding`,
    `net/ipv6/conf/${name}/accept_ra`,
  ]);
  const switches = ["all", "default", "lo"].map(disableIpv6Path);
  const paths = [...switches, TCP_MIGRATION, TCP_MTU_PROBING, UDP_TIMEOUT, ...BRIDGE_FILTERS, ...ofLinks];
  const values = new Map<string, string | undefined>();
  for (const path of paths) {
    const entry = journal[path];
    const isOurs = entry !== undefined && (await isStillOurs(sysctls, path, entry));
    values.set(path, isOurs ? entry.before : await sysctls.read(path));
  }
  return (path) => values.get(path);
}
