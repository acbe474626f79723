import type { Fault, MissingWireguard } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../../base/linux/log.ts";
import type { InnerNamespace } from "../../base/linux/namespace.ts";
import { runOrThrow } from "../../base/linux/runner.ts";
import type { StateDir } from "../../base/linux/state-dir.ts";
import type { SysctlFailure } from "../../base/linux/sysctl.ts";
import { RECONCILER_TIMING } from "../../base/timing/reconcile.ts";
import type { ExitReports } from "../../plan/contract/exit-report.ts";
import { hasTraffic } from "../../plan/contract/legs.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import { type Allocations, allocate } from "../../plan/desired/allocation.ts";
import type { DesiredLimit } from "../../plan/desired/desired.ts";
import type { HostConfig, HostInfo } from "../../plan/desired/host-info.ts";
import { usesDhcp } from "../../plan/desired/macvlan.ts";
import { NFT_TABLE } from "../../plan/desired/names.ts";
import { INNER_MTUS } from "../../plan/desired/tunnel.ts";
import { VETH } from "../../plan/desired/veth.ts";
import { type DesiredNamespace, type DesiredState, desiredState } from "../../plan/gateway/desired-state.ts";
import { ANSWER_SETS } from "../../plan/gateway/ruleset/udp-answers.ts";
import type { Counts } from "../../plan/nftables/nft.ts";
import type { DeviceTunnel } from "../../tempest/device-tunnel.ts";
import type { TunnelController, TunnelPeerStatus } from "../../tempest/tunnel-controller.ts";
import { AddressOwners, announceAddresses } from "./address-owners.ts";
import { classChanges } from "./changes.ts";
import { hasHostChanged, haveUplinksChanged, isSameHostInfo, readHost } from "./host-reading.ts";
import { type JournalStore, type KernelAccess, NamespaceWriter, type Pending } from "./namespace-writer.ts";
import type { ReturnPathKeeper } from "./return-path-keeper.ts";
import {
  ALLOCATIONS_FILE,
  EXIT_NETWORKS_FILE,
  readAllocations,
  readExitNetworks,
  readSysctlJournal,
  SYSCTLS_FILE,
  saveForBoot,
} from "./state-files.ts";

/** Access to the host's kernel objects, the disk and the log, and the settings of this host. Tests replace these. */
export interface HostAccess extends KernelAccess {
  /** Undefined if the inner part runs in the host's namespace. */
  readonly inner: (KernelAccess & InnerNamespace) | undefined;
  readonly returnPath: ReturnPathKeeper;
  readonly state: StateDir;
  readonly log: Log;
  readonly host: HostConfig;
}

export interface ReconcilerOptions extends HostAccess {
  readonly tunnel: TunnelController;
  readonly devices?: DeviceTunnel;
  /** Undefined if the host can run WireGuard. */
  readonly missingWireguard: MissingWireguard | undefined;
  /** The addresses that services' interfaces got by DHCP, by service id. */
  readonly leasedCidrs: () => ReadonlyMap<string, string>;
  /** The state of the exits, as Pegasus reports it. */
  readonly exitReports: () => ExitReports;
  readonly yieldedNetworks?: () => ReadonlySet<string>;
  readonly unansweredNetworks?: () => HostInfo["unansweredNetworks"];
  readonly hasWorkersInHostNamespace: () => Promise<boolean>;
  /** The names of the uplinks, from best to worst. */
  readonly uplinks?: { readonly ranking: readonly string[] };
  /** Runs the reconciler's delayed work at a time when no other method of the reconciler is running. */
  readonly enqueue?: (work: () => Promise<void>) => void;
}

/** The observed state of the kernel, compared with the desired state. */
export interface KernelReport {
  readonly desired: DesiredState;
  /** The state of the host that the desired state was computed from. */
  readonly hostInfo: HostInfo;
  /** Whether the nftables tables are unchanged since they were written. */
  readonly isTableCurrent: boolean;
  readonly counts: Counts;
  /** Packets that the bandwidth limit dropped on this host, by service id. */
  readonly limitDrops: ReadonlyMap<string, number>;
  /**
   * Kernel state that was missing although the plan is unchanged. Another program removed it, or it could not be
   * created before.
   */
  readonly restored: readonly string[];
  readonly pending: readonly Pending[];
  readonly sysctlFailures: readonly SysctlFailure[];
  readonly tunnelFault: Fault<"wireguard_failed"> | undefined;
  readonly deviceFault?: Fault<"devices_failed"> | undefined;
  /** By the public key in the plan. */
  readonly tunnelPeers: ReadonlyMap<string, TunnelPeerStatus>;
}

/** Returns the interfaces that need a DHCP client and are up. */
export function dhcpInterfacesOf({ desired, pending }: KernelReport): { serviceId: string; link: string }[] {
  const incomplete = new Set(pending.map(({ owner }) => owner));
  return desired.interfaces
    .filter(({ numbered: { service } }) => usesDhcp(service) && !incomplete.has(service.service_id))
    .map(({ numbered, link }) => ({ serviceId: numbered.service.service_id, link }));
}

const FEW_LINKS = 32;

/**
 * Makes the host's namespace and the inner namespace match a plan, and reports their state. Call one method at a time.
 */
export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #journal: JournalStore;
  readonly #host: NamespaceWriter;
  /** The same writer as `#host` if the inner part runs in the host's namespace. */
  readonly #inner: NamespaceWriter;
  #allocations: Allocations | undefined;
  #last: { readonly plan: NetworkPlan; readonly desired: DesiredState; readonly hostInfo: HostInfo } | undefined;
  /** The planned rate and the current rate, by interface and class. */
  readonly #classRates = new Map<string, { readonly planned: number; readonly current: number }>();
  #secondLook: NodeJS.Timeout | undefined;
  #innerForgottenAt = performance.now();
  /** Whether the host changed during the last apply. Changes in that period otherwise count as the reconciler's own. */
  #isOutdated = false;
  readonly #addressOwners: AddressOwners;
  #hasAddressOwners = false;

  constructor(options: ReconcilerOptions) {
    const { state, log, inner } = options;
    this.#options = options;
    this.#addressOwners = new AddressOwners(options.runner);
    this.#journal = { journal: {}, save: (journal) => state.save(SYSCTLS_FILE, JSON.stringify(journal)) };
    this.#host = new NamespaceWriter(options, log, this.#journal);
    this.#inner = inner === undefined ? this.#host : new NamespaceWriter(inner, log);
  }

  /** Returns the numbers of the plan's ids. They are stored before they are used. */
  async allocationsFor(plan: NetworkPlan): Promise<Allocations> {
    const { state } = this.#options;
    this.#allocations = allocate(this.#allocations ?? (await readAllocations(state)), plan);
    await state.save(ALLOCATIONS_FILE, JSON.stringify(this.#allocations));
    return this.#allocations;
  }

  /**
   * Makes the kernel match the plan. The result has the counters from the last {@link report}.
   * @param onProtected runs when the host has its safeguards. Clients wait until the inner namespace is also updated.
   */
  async apply(plan: NetworkPlan, onProtected?: (desired: DesiredState) => Promise<void>): Promise<KernelReport> {
    const { runner, state, inner, returnPath, tunnel } = this.#options;
    const before = this.#last;
    inner?.keep();
    const { desired, hostInfo } = await this.#desiredFor(plan);
    this.#last = { plan, desired, hostInfo };
    await state.save(EXIT_NETWORKS_FILE, JSON.stringify(desired.exitNetworks));
    if (desired.returnPath !== undefined) await returnPath.set(desired.returnPath);
    await this.#removeOrphanedVeth(hostInfo);
    if (desired.inner === undefined) await tunnel.start(desired.tunnel);
    const hasMoved = before !== undefined && haveUplinksChanged(before.hostInfo, hostInfo);
    await this.#options.devices?.follow(plan.access?.devices, hasMoved);
    if (hasMoved) await tunnel.followUplinks();
    // Delete outdated entries before removing the table. Without the table, nothing stops a flow whose conntrack entry
    // skips the site's NAT.
    const wasGuarded = before ? hasTraffic(before.plan) : this.#options.generation.hasTable(NFT_TABLE) === true;
    const beforeUnguarded = wasGuarded && !hasTraffic(plan) ? () => this.#deleteOutdatedFlows() : undefined;
    const applied = [await this.#host.apply(this.#withClassRates(desired.host), beforeUnguarded)];
    await saveForBoot(state, desired.host);
    await onProtected?.(desired);
    if (desired.inner !== undefined) {
      await tunnel.start(desired.tunnel);
      applied.push(await this.#inner.apply(this.#withClassRates(desired.inner)));
    }
    tunnel.makeOffers();
    if (await tunnel.stopIfUnwanted(desired.tunnel)) this.#inner.forget();
    if (desired.returnPath === undefined) await returnPath.set(undefined);
    const hasHadTraffic = hasTraffic(plan) || (before !== undefined && hasTraffic(before.plan));
    if (hasHadTraffic && applied.some(({ hasChanged }) => hasChanged)) {
      await this.#deleteOutdatedFlows();
      clearTimeout(this.#secondLook);
      const again = (): void => this.#options.enqueue?.(() => this.#deleteOutdatedFlows());
      this.#secondLook = hasTraffic(plan) ? setTimeout(again, RECONCILER_TIMING.secondLookMs).unref() : undefined;
    }
    this.#isOutdated = hasHostChanged(hostInfo, await this.#host.observe());
    announceAddresses(runner, desired.host, hostInfo);
    const restored = applied.flatMap(({ added, lostTables }) => [
      ...lostTables,
      ...(plan === before?.plan ? added : []),
    ]);
    return this.#reportOf(false, restored);
  }

  /** Reads the state of the kernel without changing it. */
  report(): Promise<KernelReport> {
    return this.#reportOf(true, []);
  }

  /** Whether another program may have changed anything since the last {@link apply}. Fast. */
  mayHaveChanged(): boolean {
    return this.#isOutdated || this.#host.mayHaveChanged() || this.#inner.mayHaveChanged();
  }

  /** Whether the probes have found another MTU or another offer for a peer since the last {@link apply}. */
  havePathsChanged(): boolean {
    const { pathMtus, plain } = this.#last?.hostInfo ?? {};
    const { tunnel } = this.#options;
    if (plain !== undefined && plain.heard !== tunnel.heardOffers) return true;
    return [...tunnel.pathMtus].some(([peerId, mtu]) => mtu !== (pathMtus?.get(peerId) ?? INNER_MTUS[0]));
  }

  /** Whether another program removed the host's whole table. */
  isTableMissing(): boolean {
    return this.#host.table.isMissing();
  }

  /**
   * Makes the next {@link apply} find changes that the kernel does not report. No other program has a reason to
   * write in the inner namespace, so it is read less often as its number of interfaces grows.
   */
  lookAgain(): void {
    this.#host.lookAgain();
    const links = this.#last?.desired.inner?.links.length ?? 0;
    if (links > FEW_LINKS && performance.now() - this.#innerForgottenAt < links * RECONCILER_TIMING.rereadMsPerLink)
      return;
    this.#innerForgottenAt = performance.now();
    this.#inner.lookAgain();
  }

  /** Gives a limit's class another rate until the plan changes. */
  async setClassRate(limit: DesiredLimit, bitsPerSecond: number): Promise<void> {
    if (this.#last?.desired.limits.some((known) => keyOf(known) === keyOf(limit)) !== true) return;
    this.#classRates.set(keyOf(limit), { planned: limit.bitsPerSecond, current: bitsPerSecond });
    await this.#inner.runTc(classChanges({ ...limit, bitsPerSecond }));
  }

  async #desiredFor(plan: NetworkPlan): Promise<{ desired: DesiredState; hostInfo: HostInfo }> {
    const options = this.#options;
    const { state, host: config } = options;
    if (this.#last === undefined) this.#journal.journal = await readSysctlJournal(state);
    const hostInfo: HostInfo = {
      ...(await readHost(plan, await this.#host.observe(), this.#journal.journal, options)),
      allocations: await this.allocationsFor(plan),
      exitNetworks: this.#last?.desired.exitNetworks ?? (await readExitNetworks(state)),
      expectedRoutes: this.#last?.desired.expectedRoutes,
      hasWorkersInHostNamespace: await options.hasWorkersInHostNamespace(),
      pathMtus: options.tunnel.pathMtus,
      plain: { heard: options.tunnel.heardOffers, accepted: acceptedIn(this.#last?.desired) },
      missingWireguard: options.missingWireguard,
      leasedCidrs: new Map(options.leasedCidrs()),
      exitReports: options.exitReports(),
      yieldedNetworks: new Set(options.yieldedNetworks?.()),
      unansweredNetworks: options.unansweredNetworks?.(),
      addressOwners: new Map(),
      uplinks: options.uplinks?.ranking.slice(),
    };
    const last = this.#last;
    const isSame = last?.plan === plan && !this.#hasAddressOwners && isSameHostInfo(last.hostInfo, hostInfo);
    const desired = isSame ? last.desired : desiredState(plan, hostInfo, config);
    const addressOwners = await this.#addressOwners.find(desired.host, last?.desired.host, hostInfo, performance.now());
    this.#hasAddressOwners = addressOwners.size > 0;
    if (!this.#hasAddressOwners) return { desired, hostInfo };
    return { desired: desiredState(plan, { ...hostInfo, addressOwners }, config), hostInfo };
  }

  /** Starts with the inner namespace, because its entries determine how the host's new entries are treated. */
  async #deleteOutdatedFlows(): Promise<void> {
    if (this.#last === undefined) return;
    const { inner, deleteFlows, log } = this.#options;
    const tests = this.#last.desired.outdatedFlows();
    try {
      const count =
        ((await inner?.deleteFlows(tests.inner)) ?? 0) + (await deleteFlows(inner ? tests.host : tests.combined));
      if (count === 0) return;
      log.info({ count }, "outdated_flows_deleted");
      // Flush the sets that remember the deleted flows' requests. Otherwise a server's next datagram would match them
      // and take the old path again.
      await this.#host.table.flushSets(ANSWER_SETS);
    } catch (error) {
      log.warn({ reason: `${messageOf(error)}. Existing flows keep their old path` }, "outdated_flows_stay");
    }
  }

  /** Deletes a veth whose other end is in a namespace that this data plane could not take over. */
  async #removeOrphanedVeth({ links }: HostInfo): Promise<void> {
    if (!links.some(({ name, isOurs }) => isOurs && name === VETH.host.name)) return;
    if ((await this.#inner.observe()).links.some(({ name }) => name === VETH.inner.name)) return;
    await runOrThrow(this.#options.runner, ["ip", "link", "delete", "dev", VETH.host.name]);
    this.#host.forget();
  }

  async #reportOf(isCountFresh: boolean, restored: readonly string[]): Promise<KernelReport> {
    if (this.#last === undefined) throw new Error("no plan was applied yet");
    const { desired, hostInfo } = this.#last;
    const { tunnel } = this.#options;
    const parts = [
      { writer: this.#host, wanted: desired.host },
      ...(desired.inner === undefined ? [] : [{ writer: this.#inner, wanted: desired.inner }]),
    ];
    const pending = await Promise.all(parts.map(({ writer, wanted }) => writer.pending(this.#withClassRates(wanted))));
    return {
      desired,
      hostInfo,
      isTableCurrent: parts.every(({ writer }) => writer.table.isCurrent()),
      counts: this.#inner.table.counts(isCountFresh),
      limitDrops: this.#limitDrops(desired.limits),
      restored,
      pending: pending.flat(),
      sysctlFailures: parts.flatMap(({ writer }) => writer.sysctlFailures),
      tunnelFault: tunnel.fault,
      deviceFault: this.#options.devices?.fault,
      tunnelPeers: await tunnel.status(),
    };
  }

  #limitDrops(limits: readonly DesiredLimit[]): ReadonlyMap<string, number> {
    const links = new Set(limits.map(({ link }) => link));
    const classesByLink = new Map([...links].map((link) => [link, this.#inner.access.htbCounters.read(link)]));
    return new Map(
      limits.map(({ link, serviceIndex, owner }) => [owner, classesByLink.get(link)?.get(serviceIndex)?.drops ?? 0]),
    );
  }

  /** A class keeps its current rate as long as the plan's rate is unchanged. */
  #withClassRates(desired: DesiredNamespace): DesiredNamespace {
    if (this.#classRates.size === 0) return desired;
    const limits = desired.limits.map((limit) => {
      const rate = this.#classRates.get(keyOf(limit));
      return rate?.planned === limit.bitsPerSecond ? { ...limit, bitsPerSecond: rate.current } : limit;
    });
    return { ...desired, limits };
  }
}

const keyOf = ({ link, serviceIndex }: DesiredLimit): string => `${link} ${serviceIndex}`;

const acceptedIn = (desired: DesiredState | undefined): Map<string, readonly string[]> =>
  new Map(desired?.tunnel?.peers.map(({ peerId, plain }) => [peerId, plain?.accepted ?? []]));
