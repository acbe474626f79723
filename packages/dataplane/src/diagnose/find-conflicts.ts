import { readdir, readFile } from "node:fs/promises";
import type { NetworkPlan } from "../contract/plan.ts";
import { hasBbr } from "../linux/bbr.ts";
import type { Log } from "../linux/log.ts";
import type { NftGeneration } from "../linux/netlink/nft-generation.ts";
import type { Runner } from "../linux/runner.ts";
import type { Sysctls } from "../linux/sysctl.ts";
import type { DesiredKernel } from "../planning/desired.ts";
import type { HostConfig } from "../planning/host-info.ts";
import { type HostLink, isForeignLink, isTunnelLink } from "../planning/host-links.ts";
import { BRIDGE_FILTERS, NFT_TABLE } from "../planning/names.ts";
import { type Finding, findingsFrom } from "./conflict-findings.ts";
import { chainsFrom, type ForeignChain, tablesFrom } from "./foreign-ruleset.ts";
import { chainsFromSave } from "./legacy-ruleset.ts";

/** Access to this host, and its settings. */
export interface ConflictSearchOptions {
  readonly runner: Runner;
  readonly sysctls: Sysctls;
  readonly host: HostConfig;
  readonly pegasusPort: number;
}

/** The current plan and the state of the host. */
export interface HostState {
  readonly plan: NetworkPlan;
  readonly desired: DesiredKernel;
  readonly links: readonly HostLink[];
}

export interface ConflictMonitorOptions extends ConflictSearchOptions {
  readonly generation: NftGeneration;
  readonly log: Log;
}

const SEARCH_EVERY_MS = 15_000;

/** Stores and logs the current conflicts with other programs' rules and settings. */
export class ConflictMonitor {
  readonly #options: ConflictMonitorOptions;
  #conflicts: readonly Finding[] = [];
  #lastSearch: { readonly at: number; readonly nft: number | undefined } | undefined;

  constructor(options: ConflictMonitorOptions) {
    this.#options = options;
  }

  get conflicts(): readonly Finding[] {
    return this.#conflicts;
  }

  /** Searches again if nftables has changed or the last search is old, because a search runs several programs. */
  async update(host: HostState): Promise<void> {
    const { generation, log } = this.#options;
    const [at, nft, last] = [performance.now(), generation.read(), this.#lastSearch];
    if (last !== undefined && last.nft === nft && at - last.at < SEARCH_EVERY_MS) return;
    this.#lastSearch = { at, nft };
    const known = new Set(this.#conflicts.map(({ text }) => text));
    this.#conflicts = await findConflicts(this.#options, host);
    for (const { part, text } of this.#conflicts)
      if (!known.has(text)) log.warn({ stops: part, reason: text }, "conflict_found");
  }
}

/** Searches this host for other programs' conflicting rules and settings. Never throws: unreadable rules count as harmless. */
export async function findConflicts(
  options: ConflictSearchOptions,
  { plan, desired, links }: HostState,
): Promise<Finding[]> {
  const { runner, sysctls, host, pegasusPort } = options;
  const live = plan.services.filter((service) => service.refuse === undefined);
  if (live.length === 0) return [];
  const foreign = links.filter((link) => link.isUp && isForeignLink(link));
  const outward = foreign.filter(mayLeadOutward);
  const settings = await settingsFiles();
  return findingsFrom({
    chains: [...(await foreignChains(runner)), ...(await legacyChains(runner))],
    links: outward.map(({ name }) => name),
    bridges: outward.filter(({ kind }) => kind === "bridge").map(({ name }) => name),
    // With the packet log, the connections of clients behind a bridge are captured in another way.
    bridgeFilters: host.packetLogGroup === undefined ? await activeBridgeFilters(sysctls) : [],
    pegasusPort,
    tunnelPort: host.tunnelPort,
    tunnelInterface: host.tunnelInterface,
    tunnels: desired.links.filter(({ kind }) => kind === "vxlan").map(({ name }) => name),
    hasExit: live.some(({ role }) => role === "exit"),
    hasEntry: live.some(({ role }) => role === "entry"),
    reversePathFilter: await sysctls.read("net/ipv4/conf/all/rp_filter"),
    hasDefaultRoute: (await runner.run(["ip", "-4", "route", "show", "default"])).stdout.trim() !== "",
    settingIn: (name) => placeOf(name, settings),
    hasBbr: hasBbr(),
    peersBehindVpn: await peersBehindVpn(runner, plan, foreign),
  });
}

/** The names that container engines and libvirt give to their own bridges and links. */
const CONTAINER_LINKS = /^(docker|br-[0-9a-f]{12}$|podman|cni|cbr|flannel|cali|cilium|lxc|virbr|vnet|veth)/;

/** Rules for containers' own links say nothing about other hosts. A port of a bridge forwards nothing itself. */
function mayLeadOutward(link: HostLink): boolean {
  return !isTunnelLink(link) && link.master === undefined && !CONTAINER_LINKS.test(link.name);
}

async function activeBridgeFilters(sysctls: Sysctls): Promise<string[]> {
  const values = await Promise.all(BRIDGE_FILTERS.map((path) => sysctls.read(path)));
  return BRIDGE_FILTERS.filter((_, at) => values[at] === "1").map((path) => path.replaceAll("/", "."));
}

async function foreignChains(runner: Runner): Promise<ForeignChain[]> {
  const { code, stdout } = await runner.run(["nft", "-j", "list", "tables"]);
  if (code !== 0) return [];
  const tables = tablesFrom(stdout).filter(({ family, name }) => family !== "inet" || name !== NFT_TABLE);
  const listings = await Promise.all(
    tables.map(({ family, name }) => runner.run(["nft", "-j", "-t", "list", "table", family, name])),
  );
  return listings.flatMap((listing) => (listing.code === 0 ? chainsFrom(listing.stdout) : []));
}

/** Listing a table creates it, so this reads only tables that exist. */
async function legacyChains(runner: Runner): Promise<ForeignChain[]> {
  const families = [
    ["ip", "/proc/net/ip_tables_names", "iptables-legacy-save"],
    ["ip6", "/proc/net/ip6_tables_names", "ip6tables-legacy-save"],
  ] as const;
  const found = families.map(async ([family, names, program]) => {
    const tables = await readFile(names, "utf8").catch(() => "");
    if (!tables.split("\n").includes("filter")) return [];
    const { code, stdout } = await runner.run([program, "-t", "filter"]);
    return code === 0 ? chainsFromSave(stdout, family) : [];
  });
  return (await Promise.all(found)).flat();
}

const TUNNEL_KINDS: ReadonlySet<string> = new Set(["tun", "wireguard", "ppp", "ipip", "gre", "sit", "ip6tnl", "vti"]);

async function peersBehindVpn(
  runner: Runner,
  plan: NetworkPlan,
  links: readonly HostLink[],
): Promise<{ peer: string; address: string; link: string }[]> {
  const tunnels = new Map(links.filter(({ kind }) => TUNNEL_KINDS.has(kind)).map((link) => [link.name, link]));
  if (tunnels.size === 0) return [];
  const routes = plan.peers.map(async ({ name, addresses: [address] }) => {
    if (address === undefined) return [];
    const { stdout } = await runner.run(["ip", "route", "get", address]);
    const link = / dev (\S+)/.exec(stdout)?.[1] ?? "";
    return tunnels.has(link) ? [{ peer: name, address, link }] : [];
  });
  return (await Promise.all(routes)).flat();
}

interface SettingsFile {
  readonly path: string;
  readonly lines: readonly string[];
}

const FOLDERS = ["/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d"] as const;

/** In the order in which systemd-sysctl applies them. */
async function settingsFiles(): Promise<SettingsFile[]> {
  const files: SettingsFile[] = [];
  for (const path of ["/etc/sysctl.conf", ...(await Promise.all(FOLDERS.map(filesIn))).flat()]) {
    const text = await readFile(path, "utf8").catch(() => "");
    files.push({ path, lines: text.split("\n") });
  }
  return files;
}

async function filesIn(folder: string): Promise<string[]> {
  const names = await readdir(folder).catch(() => []);
  return names.filter((name) => name.endsWith(".conf")).map((name) => `${folder}/${name}`);
}

function placeOf(name: string, files: readonly SettingsFile[]): string | undefined {
  const spelled = new Set([name, name.replaceAll(".", "/")]);
  for (const { path, lines } of files) {
    const at = lines.findIndex((line) => spelled.has((line.split("=")[0] ?? "").trim().replace(/^-/, "")));
    if (at >= 0) return `${path}, line ${at + 1}`;
  }
  return undefined;
}
