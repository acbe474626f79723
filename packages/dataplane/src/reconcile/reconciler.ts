import type { ExitReports } from "../contract/exit-report.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { findMissingDhcpClient } from "../dhcp/dhcp-client.ts";
import { type Log, logCommand } from "../linux/log.ts";
import type { ChangeWatch } from "../linux/netlink/change-watch.ts";
import type { HtbCounters } from "../linux/netlink/htb-counters.ts";
import type { NftGeneration } from "../linux/netlink/nft-generation.ts";
import type { UdpGro } from "../linux/netlink/udp-gro.ts";
import { type Runner, runOrThrow } from "../linux/runner.ts";
import type { StateDir } from "../linux/state-dir.ts";
import { applySysctls, type SysctlFailure, type SysctlJournal, type Sysctls } from "../linux/sysctl.ts";
import { type Counts, nftTransaction } from "../nftables/nft.ts";
import { type Allocations, allocate } from "../planning/allocation.ts";
import type { DesiredKernel, DesiredLimit } from "../planning/desired.ts";
import { desiredFromPlan } from "../planning/desired-from-plan.ts";
import { keepOnly } from "../planning/forward-blocks.ts";
import type { HostConfig, HostInfo } from "../planning/host-info.ts";
import type { HostLink } from "../planning/host-links.ts";
import { usesDhcp } from "../planning/macvlan.ts";
import { NFT_TABLE } from "../planning/names.ts";
import { TunnelController } from "../tempest/tunnel-controller.ts";
import { UserspaceWireguard } from "../tempest/userspace-wireguard.ts";
import type { WireguardPeerStatus } from "../tempest/wireguard.ts";
import { findAddressOwners } from "./address-owners.ts";
import { type Change, type Changes, changesBetween, classChange } from "./changes.ts";
import { NO_READING, type ObservedKernel, observeKernel, readBaseSysctls, readDefaultLink } from "./observed.ts";
import {
  ALLOCATIONS_FILE,
  EMPTY_PLAN,
  PLAN_FILE,
  readAllocations,
  readSysctlJournal,
  SYSCTLS_FILE,
} from "./state-files.ts";
import { TableWriter } from "./table-writer.ts";

/** Access to the kernel, the disk and the log, and the settings of this host. Tests replace these. */
export interface HostAccess {
  readonly runner: Runner;
  readonly generation: NftGeneration;
  readonly changeWatch: ChangeWatch;
  readonly htbCounters: HtbCounters;
  readonly sysctls: Sysctls;
  readonly udpGro: UdpGro;
  readonly state: StateDir;
  readonly log: Log;
  readonly host: HostConfig;
}

/** wireguard-go listens to the events of all links, and exits if a burst of them overflows its netlink socket. */
const LINK_CHANGES_AT_ONCE = 16;

export interface ReconcilerOptions extends HostAccess {
  readonly tunnel: TunnelController;
  /** Installation advice if the host has no WireGuard. */
  readonly missingWireguard: string | undefined;
  /** The addresses that services' interfaces got by DHCP, by service id. */
  readonly leasedCidrs: () => ReadonlyMap<string, string>;
  /** The state of the exits, as Pegasus reports it. */
  readonly exitReports: () => ExitReports;
}

/** `arctic-boot-table.service` loads this file at boot. */
const BOOT_TABLE = "boot.nft";

/** The observed state of the kernel, compared with the desired one. */
export interface KernelReport {
  readonly desired: DesiredKernel;
  readonly observed: ObservedKernel;
  /** Whether the nftables table is unchanged since it was written. */
  readonly isTableCurrent: boolean;
  readonly counts: Counts;
  /** Packets that the bandwidth limit dropped on this host, by service id. */
  readonly limitDrops: ReadonlyMap<string, number>;
  /** Kernel state that was missing although the plan is unchanged. Another program removed it, or it was impossible before. */
  readonly restored: readonly string[];
  /** Kernel state that is still missing, with the error of the program, if any. */
  readonly pending: readonly (Change & { readonly error?: string })[];
  readonly sysctlFailures: readonly SysctlFailure[];
  readonly tunnelError: string | undefined;
  /** By the public key in the plan. */
  readonly tunnelPeers: ReadonlyMap<string, WireguardPeerStatus>;
}

/** Makes the kernel match a plan, and reports its state. Call one method at a time. */
export class Reconciler {
  readonly #options: ReconcilerOptions;
  #allocations: Allocations | undefined;
  #journal: SysctlJournal | undefined;
  readonly #table: TableWriter;
  #savedTable: string | undefined;
  #desired: DesiredKernel | undefined;
  #appliedPlan: NetworkPlan | undefined;
  #isChangedSinceApply = false;
  /** The last observation. */
  #observed: ObservedKernel | undefined;
  #sysctlFailures: readonly SysctlFailure[] = [];
  readonly #tunnel: TunnelController;
  readonly #errorsByLine = new Map<string, string>();
  /** The plan's rate and the current rate, by link and class. */
  readonly #classRates = new Map<string, { readonly planned: number; readonly current: number }>();

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.#table = new TableWriter(options);
    this.#tunnel = options.tunnel;
  }

  /** Returns the numbers of the plan's ids. They are stored before they are used. */
  async allocationsFor(plan: NetworkPlan): Promise<Allocations> {
    const { state } = this.#options;
    this.#allocations ??= await readAllocations(state);
    const next = allocate(this.#allocations, plan);
    if (next !== this.#allocations) await state.write(ALLOCATIONS_FILE, next);
    this.#allocations = next;
    return next;
  }

  /** Makes the kernel match the plan. The report's counters are those of the last {@link report}. */
  async apply(plan: NetworkPlan): Promise<KernelReport> {
    const { runner, state, host: config } = this.#options;
    this.#errorsByLine.clear();
    const isSamePlan = plan === this.#appliedPlan;
    const allocations = await this.allocationsFor(plan);
    this.#journal ??= await readSysctlJournal(state);
    const found = await this.#observe();
    const needsDhcp = plan.services.some(usesDhcp);
    const hostInfo: HostInfo = {
      links: found.links,
      allocations,
      missingWireguard: this.#options.missingWireguard,
      missingDhcpClient: needsDhcp ? await findMissingDhcpClient(runner) : undefined,
      leasedCidrs: this.#options.leasedCidrs(),
      exitReports: this.#options.exitReports(),
      addressOwners: new Map(),
      defaultLink: needsDhcp ? await readDefaultLink(runner) : undefined,
      baseSysctl: await readBaseSysctls(this.#options.sysctls, this.#journal, found.links),
    };
    const tentative = desiredFromPlan(plan, hostInfo, config);
    const addressOwners = await findAddressOwners(runner, tentative, hostInfo);
    const wanted = addressOwners.size === 0 ? tentative : desiredFromPlan(plan, { ...hostInfo, addressOwners }, config);
    this.#desired = wanted;
    const desired = this.#withClassRates(wanted);
    // Starting the tunnel takes a while, and the refusing rules do not need it.
    const tunnelStarted = this.#tunnel.start(desired.tunnel);
    const first = changesBetween(desired, found);
    await this.#runBatch([...first.linkRemovals, ...first.foundations]);
    // Settings are restored while the old table still protects them. New settings are written when the new table protects them.
    const journalled = new Set(Object.keys(this.#journal));
    await this.#setSysctls(desired.sysctls.filter(({ path }) => journalled.has(path)));
    const needsTable = plan.services.length > 0 || plan.is_relay === true;
    const isTableLost = needsTable && (await this.#table.write(desired.ruleset));
    if (!needsTable) await this.#table.remove();
    await this.#saveTable(needsTable ? nftTransaction(desired.ruleset, NO_READING.table) : undefined);
    await tunnelStarted;
    const isTunnelNew =
      desired.tunnel !== undefined &&
      this.#tunnel.error === undefined &&
      !found.links.some(({ name }) => name === config.tunnelInterface);
    const changes = isTunnelNew
      ? changesBetween(desired, { ...found, links: [...found.links, bareTunnel(config.tunnelInterface)] })
      : first;
    // A link's settings exist only after the link, and its IPv6 addresses and routes depend on them.
    await this.#runBatch(changes.additions.filter(isLinkCreation));
    await this.#setSysctls(desired.sysctls);
    await this.#runBatch(changes.additions.filter((change) => !isLinkCreation(change)));
    for (const { kind, name } of desired.links)
      if (kind === "vxlan") this.#options.udpGro.enable(name, config.tunnelInterface);
    await this.#runTc(changes.limits);
    await this.#runBatch(changes.removals);
    if (changes.surplusBlocks.length > 0)
      for (const lines of keepOnly(desired.forwardBlocks)) await this.#runLines(["ip"], lines);
    this.#appliedPlan = plan;
    const isTunnelGone = await this.#tunnel.stopIfUnwanted(desired.tunnel);
    const isUnchanged = !isTunnelGone && [first, changes].every(isNothing);
    // The kernel does not report all changes, for example of aliases and neighbours.
    if (!isUnchanged) this.forgetObserved();
    const restored = [
      ...(isTableLost ? [`table inet ${NFT_TABLE}`] : []),
      ...(isSamePlan ? [...first.foundations, ...changes.additions].map(({ line }) => line) : []),
    ];
    const report = await this.#reportOf(desired, isUnchanged ? found : await this.#observe(), false, restored);
    // Until here the changes were our own. Continue if something is missing although no program reported an error.
    this.#isChangedSinceApply = report.pending.some(({ error }) => error === undefined);
    return report;
  }

  /** Reads the state of the kernel without changing it. */
  async report(): Promise<KernelReport> {
    if (this.#desired === undefined) throw new Error("no plan was applied yet");
    return this.#reportOf(this.#withClassRates(this.#desired), await this.#observe(), true);
  }

  /** Saves the table for the next boot. The unit loads it before the data plane starts, so also if that fails or takes long. */
  async #saveTable(text: string | undefined): Promise<void> {
    if (text === this.#savedTable && text !== undefined) return;
    const { state } = this.#options;
    try {
      await (text === undefined ? state.remove(BOOT_TABLE) : state.writeText(BOOT_TABLE, text));
      this.#savedTable = text;
    } catch {
      // On a full disk the last table stays. The data plane replaces it when it starts.
    }
  }

  /** Whether another program may have changed anything since the last {@link apply}. Fast. */
  mayHaveChanged(): boolean {
    return this.#hasKernelChanged() || this.#isChangedSinceApply || this.#table.mayHaveChanged();
  }

  /** Whether another program removed the whole table. */
  isTableMissing(): boolean {
    return this.#table.isMissing();
  }

  #hasKernelChanged(): boolean {
    const hasChanged = this.#options.changeWatch.hasChanged();
    if (!hasChanged) return false;
    this.forgetObserved();
    this.#isChangedSinceApply = true;
    return true;
  }

  /** Forgets the last observation, so that everything is read again. */
  forgetObserved(): void {
    this.#observed = undefined;
  }

  /** Checks for changes first. Changes during the reading cause another one next time. */
  async #observe(): Promise<ObservedKernel> {
    if (!this.#hasKernelChanged() && this.#observed !== undefined) return this.#observed;
    const observed = await observeKernel(this.#options.runner);
    this.#observed = observed;
    return observed;
  }

  async #reportOf(
    desired: DesiredKernel,
    observed: ObservedKernel,
    isCountFresh: boolean,
    restored: readonly string[] = [],
  ): Promise<KernelReport> {
    const { foundations, additions, limits } = changesBetween(desired, observed);
    return {
      desired,
      observed,
      isTableCurrent: await this.#table.isCurrent(),
      counts: await this.#table.counts(isCountFresh),
      limitDrops: this.#limitDrops(desired.limits),
      restored,
      pending: [...foundations, ...additions, ...limits].map((change) => {
        const error = this.#errorsByLine.get(change.line);
        return error === undefined ? change : { ...change, error };
      }),
      sysctlFailures: this.#sysctlFailures,
      tunnelError: this.#tunnel.error,
      tunnelPeers: await this.#tunnel.status(),
    };
  }

  #limitDrops(limits: readonly DesiredLimit[]): ReadonlyMap<string, number> {
    const links = new Set(limits.map(({ link }) => link));
    const classesByLink = new Map([...links].map((link) => [link, this.#options.htbCounters.read(link)]));
    return new Map(
      limits.map(({ link, serviceIndex, owner }) => [owner, classesByLink.get(link)?.get(serviceIndex)?.drops ?? 0]),
    );
  }

  /** Gives a limit's class another rate until the plan changes. */
  async setClassRate(limit: DesiredLimit, bitsPerSecond: number): Promise<void> {
    if (this.#desired === undefined || !this.#desired.limits.some((known) => keyOf(known) === keyOf(limit))) return;
    this.#classRates.set(keyOf(limit), { planned: limit.bitsPerSecond, current: bitsPerSecond });
    await this.#runTc([classChange({ ...limit, bitsPerSecond })]);
  }

  /** A class keeps its current rate as long as the plan's rate is unchanged. */
  #withClassRates(desired: DesiredKernel): DesiredKernel {
    const limits = desired.limits.map((limit) => {
      const rate = this.#classRates.get(keyOf(limit));
      return rate?.planned === limit.bitsPerSecond ? { ...limit, bitsPerSecond: rate.current } : limit;
    });
    return { ...desired, limits };
  }

  async #runBatch(changes: readonly Change[]): Promise<void> {
    const lines = changes.map(({ line }) => line);
    const byFamily = Map.groupBy(lines, (line) => FAMILY_FLAG.exec(line)?.[0].trim());
    // Links and addresses have no family. Routes need them, but the families are independent.
    const linkLines = byFamily.get(undefined) ?? [];
    while (linkLines.length > 0) await this.#runLines(["ip"], linkLines.splice(0, LINK_CHANGES_AT_ONCE));
    await Promise.all(["-4", "-6"].map((family) => this.#runLines(["ip", family], byFamily.get(family) ?? [])));
  }

  #runTc(changes: readonly Change[]): Promise<void> {
    const lines = changes.map(({ line }) => line);
    return this.#runLines(["tc"], lines);
  }

  async #runLines(command: readonly string[], lines: readonly string[]): Promise<void> {
    if (lines.length === 0) return;
    const texts = lines.map((line) => line.replace(FAMILY_FLAG, ""));
    const { stderr } = await this.#options.runner.run([...command, "-force", "-batch", "-"], `${texts.join("\n")}\n`);
    const errors = batchErrors(stderr, lines);
    for (const [line, error] of errors) this.#errorsByLine.set(line, error);
    for (const line of lines) logCommand(this.#options.log, command[0] ?? "", line, errors.get(line));
  }

  async #setSysctls(wanted: DesiredKernel["sysctls"]): Promise<void> {
    const { sysctls, state } = this.#options;
    let stored = JSON.stringify(this.#journal ?? {});
    const { journal, failures } = await applySysctls(sysctls, wanted, this.#journal ?? {}, async (next) => {
      if (JSON.stringify(next) === stored) return;
      await state.write(SYSCTLS_FILE, next);
      stored = JSON.stringify(next);
    });
    this.#journal = journal;
    this.#sysctlFailures = failures;
  }
}

/** Removes everything that the data plane created on the host: kernel state, the stored plan, the allocations. Keys stay. */
export async function removeEverything(access: HostAccess): Promise<void> {
  const { state, runner, host } = access;
  const wireguard = new UserspaceWireguard({ name: host.tunnelInterface, runner, onLost: () => {} });
  const tunnelKey = () => ({ privateKey: new Uint8Array(32), publicKey: "" });
  const reconciler = new Reconciler({
    ...access,
    tunnel: new TunnelController({ wireguard, tunnelKey, state }),
    missingWireguard: undefined,
    leasedCidrs: () => new Map(),
    exitReports: () => new Map(),
  });
  const { observed } = await reconciler.apply(EMPTY_PLAN);
  const left = observed.links.find((link) => link.name === host.tunnelInterface && link.isOurs);
  if (left !== undefined) await runOrThrow(runner, ["ip", "link", "delete", "dev", left.name]);
  for (const name of [PLAN_FILE, ALLOCATIONS_FILE, SYSCTLS_FILE, "dhcp-event", "peer-keys.json"])
    await state.remove(name);
}

/** The tunnel's interface directly after its creation. */
const bareTunnel = (name: string): HostLink => ({
  ...{ name, kind: "tun", isUp: false, hasCarrier: false, isLoopback: false, mtu: 0, mac: "", qdisc: "" },
  ...{ isOurs: true, alias: "" },
  addresses: [],
});

/** The alias belongs to the creation: after a crash, a link without it would look like another program's. */
const isLinkCreation = ({ line }: Change): boolean => /^link (add|set dev \S+ (alias|addrgenmode)) /.test(line);

const isNothing = (changes: Changes): boolean => Object.values(changes).every((lines) => lines.length === 0);

const keyOf = ({ link, serviceIndex }: DesiredLimit): string => `${link} ${serviceIndex}`;

const FAMILY_FLAG = /^-[46] /;

/** Parses the errors of `ip -force -batch`. Each ends with `Command failed -:LINE`. */
export function batchErrors(stderr: string, lines: readonly string[]): Map<string, string> {
  const errors = new Map<string, string>();
  let messages: string[] = [];
  for (const text of stderr.split("\n")) {
    const failed = /^Command failed -:(\d+)/.exec(text);
    if (failed === null) {
      if (text.trim() !== "") messages.push(text.trim());
      continue;
    }
    const line = lines[Number(failed[1]) - 1];
    if (line !== undefined) errors.set(line, messages.join("; ") || "failed");
    messages = [];
  }
  return errors;
}
