/** Wires the parts of the data plane together, and passes each plan to the kernel, Pegasus, Tempest and the resolver. */

import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { fault, faultText, type MissingWireguard } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { LastFailure } from "../base/linux/log.ts";
import { HERE, releaseInnerNamespace } from "../base/linux/namespace.ts";
import type { ActivityReport } from "../base/path-reports.ts";
import { LeasedAddresses } from "../kernel/dhcp/leased-addresses.ts";
import { KernelGuard } from "../kernel/reconcile/kernel-guard.ts";
import { ExpiryTimer, hasExpired, withoutExpired } from "../kernel/reconcile/match-expiry.ts";
import { observeKernel } from "../kernel/reconcile/observed.ts";
import { dhcpInterfacesOf, type KernelReport, Reconciler } from "../kernel/reconcile/reconciler.ts";
import { EMPTY_PLAN, PEGASUS_FOLDER } from "../kernel/reconcile/state-files.ts";
import { StoredPlan } from "../kernel/reconcile/stored-plan.ts";
import { TwinWatch } from "../kernel/reconcile/twin-watch.ts";
import { RouterWatch } from "../kernel/router/router-watch.ts";
import { KernelModules } from "../monitoring/diagnose/kernel-modules.ts";
import { noObservation } from "../monitoring/report/observation.ts";
import { Observer } from "../monitoring/report/observer.ts";
import { ActivityMeter } from "../paths/activity/activity-meter.ts";
import { KnownRates } from "../paths/activity/known-rates.ts";
import { PathWatch } from "../paths/activity/path-watch.ts";
import { TunnelCounters } from "../paths/activity/tunnel-counters.ts";
import { BandwidthAllocator, bandwidthLimits } from "../paths/qos/bandwidth-allocator.ts";
import { BulkYield } from "../paths/qos/bulk-yield.ts";
import { LossRepair } from "../paths/repair/loss-repair.ts";
import { hasWorkersInHostNamespace } from "../pegasus/workers/former-workers.ts";
import type { GatewayReport, ProbedMachines } from "../plan/contract/gateway-report.ts";
import { PLAN_LEVEL } from "../plan/contract/gateway-report.ts";
import { type HostFault, hostFaultOf } from "../plan/contract/inspection.ts";
import { hasTraffic, refusingAll } from "../plan/contract/legs.ts";
import type {
  DataplaneIdentity,
  DeviceReport,
  DeviceRequest,
  NetworkPlan,
  Observation,
} from "../plan/contract/plan.ts";
import { addressesByService } from "../plan/desired/host-links.ts";
import { usesDhcp } from "../plan/desired/macvlan.ts";
import { ResolverReadiness } from "../resolver/readiness.ts";
import { Resolver } from "../resolver/resolver.ts";
import type { FoundWireguard } from "../tempest/find-wireguard.ts";
import { findWireguard } from "../tempest/find-wireguard.ts";
import { OperationQueue } from "./operation-queue.ts";
import { PegasusControl, type PegasusControlOptions } from "./pegasus-control.ts";
import { Tunnels } from "./tunnels.ts";

export interface DataplaneOptions extends PegasusControlOptions {
  readonly version: string;
  /** Called when the kernel has the stored plan's rules. The host's network can then start. */
  readonly onKernelReady?: () => void;
}

/** The complete data plane of a host. It applies the plan to its components in order, one operation at a time. */
export class Dataplane {
  readonly #options: DataplaneOptions;
  readonly #tunnels: Tunnels;
  readonly pegasus: PegasusControl;
  readonly #reconciler: Reconciler;
  readonly #limits: BandwidthAllocator;
  readonly #leases: LeasedAddresses;
  readonly #resolverReadiness: ResolverReadiness;
  readonly #guard: KernelGuard;
  readonly observer: Observer;
  readonly modules: KernelModules;
  readonly resolver: Resolver;
  /** Undefined if the host could run WireGuard at the start. */
  readonly missingWireguard: MissingWireguard | undefined;
  readonly lossRepair: LossRepair | undefined;
  readonly #twins: TwinWatch;
  readonly router: RouterWatch;
  readonly #stored: StoredPlan;
  readonly #bulkYield: BulkYield;
  /** The plan in force. */
  #plan = EMPTY_PLAN;
  readonly #activity: ActivityMeter;
  readonly #paths: PathWatch;
  readonly #queue = new OperationQueue();
  readonly #expiry = new ExpiryTimer(() => void (this.#queue.isClosed || this.#tick()));
  #timer: NodeJS.Timeout | undefined;
  #agentSeenAt = performance.now();
  /**
   * Rejected if the kernel refused the last change. Observations then fail too, which tells the agent about the
   * failure.
   */
  #lastApply: Promise<unknown> | undefined;
  #desired: KernelReport["desired"] | undefined;
  #isSilenced = false;
  readonly #lastRepairFailure = new LastFailure();

  constructor(options: DataplaneOptions, found: FoundWireguard) {
    const { state, inner, log } = options;
    this.#stored = new StoredPlan(state, log);
    this.#options = options;
    this.missingWireguard = found.missing;
    this.#twins = new TwinWatch({ runner: options.runner, log, onChange: () => void this.#applyAgain("exits") });
    this.router = new RouterWatch({ ...options, onChange: () => void this.#applyAgain("exits") });
    this.pegasus = new PegasusControl(options);
    const counters = new TunnelCounters(inner?.within ?? HERE, inner?.setCounters);
    const activity = new ActivityMeter(counters, new KnownRates(state));
    this.#activity = activity;
    this.#paths = new PathWatch(activity, {
      checkLinks: (peerId) => this.pegasus.checkLinks(this.#plan, peerId),
      askPeer: (peerId) => this.#tunnels.tempest.ask(peerId),
    });
    this.#tunnels = new Tunnels(options, found, {
      activity,
      onAsked: (peerId) => this.#paths.check(peerId, "peer_asks"),
      onMoved: (peerId) => this.#paths.check(peerId),
      onChange: () => void (this.#queue.isClosed || this.#tick()),
      onPollDue: () => this.#queue.add(() => this.#pollTunnel()).catch(this.#failed("tunnel_key_failed")),
    });
    const { tempest: tunnel, devices } = this.#tunnels;
    this.#reconciler = new Reconciler({
      ...options,
      tunnel,
      devices,
      missingWireguard: found.missing,
      leasedCidrs: () => this.#leases.cidrs,
      exitReports: () => this.pegasus.exits.reports,
      yieldedNetworks: () => this.#twins.yielded,
      unansweredNetworks: () => this.router.refused,
      hasWorkersInHostNamespace: () => hasWorkersInHostNamespace(join(state.path, PEGASUS_FOLDER)),
      enqueue: (work) => void this.#queue.add(work).catch(this.#failed("reconcile_failed")),
    });
    const { uplinks } = options;
    this.lossRepair = uplinks && new LossRepair({ ...options, uplinks, activity, tunnel });
    this.#bulkYield = new BulkYield(activity);
    this.observer = new Observer(options);
    this.modules = new KernelModules(options.runner);
    this.#resolverReadiness = new ResolverReadiness(options.host, options.runner);
    this.resolver = new Resolver(
      options,
      () => void (this.#isIdle && this.#tick()),
      () => activity.isSiteIdle,
    );
    this.#leases = new LeasedAddresses({
      state,
      log,
      onChange: () =>
        void this.#queue.add(() => this.#makeCurrent(this.#plan)).catch(this.#failed("lease_not_followed")),
    });
    this.#guard = new KernelGuard({
      // Ignore changes during an operation, because the data plane makes them itself.
      mayHaveChanged: () => this.#isIdle && this.#reconciler.mayHaveChanged(),
      isUrgent: () => this.#isIdle && this.#reconciler.isTableMissing(),
      isSiteIdle: () => activity.isSiteIdle,
      repair: () => this.#tick(),
    });
    this.#limits = new BandwidthAllocator({
      htbCounters: (inner ?? options).htbCounters,
      takeTcpUse: () => this.pegasus.running?.takeUse() ?? [],
      setTcpRate: (service, bitsPerSecond) => this.pegasus.running?.setRate(service, bitsPerSecond),
      setTunnelRate: (limit, bitsPerSecond) =>
        this.#queue
          .add(() => this.#reconciler.setClassRate(limit, bitsPerSecond))
          .catch(this.#failed("limit_not_followed")),
      nowMs: () => performance.now(),
    });
  }

  get identity(): DataplaneIdentity {
    const pegasus = this.pegasus.running;
    if (pegasus === undefined) throw new Error("the data plane has not started yet");
    const { version, pegasusPort, host } = this.#options;
    return {
      version,
      pegasus: { port: pegasusPort, tls_fingerprint: pegasus.tlsFingerprint },
      tunnel: { public_key: this.#tunnels.rotation.announced, port: host.tunnelPort },
      tunnel_backend: this.#tunnels.backend,
      relay_engine: pegasus.relayEngine,
    };
  }

  get plan(): NetworkPlan {
    return this.#plan;
  }

  get activity(): ActivityReport {
    return { ...this.#paths.report, dropped_values: this.pegasus.running?.droppedValues?.() ?? 0 };
  }

  /** The state in force. Undefined until the kernel has a plan. */
  get desired(): KernelReport["desired"] | undefined {
    return this.#desired;
  }

  async start(): Promise<void> {
    void this.#resolverReadiness.check();
    const { runner, log } = this.#options;
    await Promise.all([this.#tunnels.start(), this.#activity.rates.recall(), this.router.recall()]);
    await this.#options.uplinks?.start({
      tunnel: this.#tunnels.tempest,
      activity: this.#activity,
      onChange: () => void this.#applyAgain("uplinks"),
    });
    await this.lossRepair?.start();
    const plan = await this.#stored.open();
    const found = addressesByService((await observeKernel(runner)).links);
    const leased = plan?.services.filter(usesDhcp).map(({ service_id }) => service_id);
    await this.#leases.open(new Map([...found].filter(([serviceId]) => leased?.includes(serviceId) !== false)));
    const startPegasus = async (): Promise<void> => {
      log.info({ services: plan?.services.length, tunnel_backend: this.#tunnels.backend }, "kernel_ready");
      this.#options.onKernelReady?.();
      await this.pegasus.start({
        onExits: () => void this.#applyAgain("exits"),
        onLinks: (samples, traffic) => {
          this.#activity.noteLinks(samples, traffic, performance.now());
          this.lossRepair?.noteLinks(samples);
          const yielding = this.#bulkYield.decide(samples, performance.now());
          if (yielding.length > 0) this.pegasus.running?.yieldToward?.(yielding);
        },
        onDoubt: (fingerprint) => this.#paths.check(this.#activity.peerIdOf(fingerprint)),
        onFormerWorkerEnded: () => void this.#tick(),
      });
    };
    // Without a readable plan, the kernel keeps its safeguards until the agent sends a plan.
    if (plan === undefined) await startPegasus();
    else await this.#queue.add(() => this.#makeCurrent(plan, startPegasus));
    this.#timer = setInterval(() => void this.#tick(), this.#options.reconcileEveryMs);
    this.#guard.start();
    this.#activity.start({
      onStates: () =>
        void this.#queue.add(() => this.#applyPegasus(this.#plan)).catch(this.#failed("rest_not_followed")),
      onSilent: (peerId) => this.#paths.check(peerId),
      onFailed: this.#failed("activity_not_measured"),
    });
  }

  get #isIdle(): boolean {
    return this.#queue.isIdle && (hasTraffic(this.#plan) || this.#hasUplinks);
  }

  get #hasUplinks(): boolean {
    return (this.#options.uplinks?.ranking.length ?? 0) > 0;
  }

  apply(plan: NetworkPlan): Promise<Observation> {
    this.agentSeen();
    return this.#queue.add(async () => {
      this.#isSilenced = false;
      await this.#stored.set(plan);
      return this.#makeCurrent(plan);
    });
  }

  observe(): Promise<Observation> {
    return this.#queue.add(() => this.#observe());
  }

  /** Lists the host's faults. Missing kernel modules come first, because they cause other faults. */
  async faults(): Promise<HostFault[]> {
    const [modules, observed] = await Promise.all([this.modules.faults(this.#desired), this.observer.faults()]);
    const ofLan = [this.#twins.fault ?? [], this.router.faults].flat().map((found) => hostFaultOf(found));
    return [...modules.map((found) => hostFaultOf(found)), ...observed, ...ofLan, ...this.resolver.faults()];
  }

  async rotateTunnelKey(): Promise<DataplaneIdentity> {
    await this.#tunnels.rotation.begin();
    return this.identity;
  }

  gateway(twins: readonly ProbedMachines[]): GatewayReport {
    this.#twins.twins = twins;
    const exit_policy = this.#options.host.exitPolicy as GatewayReport["exit_policy"];
    const dns = this.#resolverReadiness.isReady ? {} : { lacks_dns: true };
    return { ...this.pegasus.exits.site, exit_policy, probed: this.#twins.probed, plan_level: PLAN_LEVEL, ...dns };
  }

  async devices({ private_key: key, preshared_keys, check_port }: DeviceRequest): Promise<DeviceReport> {
    const isNew = key !== undefined && (await this.#tunnels.devices.setKey(key, preshared_keys));
    if (isNew && this.#plan.access?.devices !== undefined) await this.#tick();
    return this.#tunnels.devices.report(check_port);
  }

  agentSeen(): void {
    this.#agentSeenAt = performance.now();
  }

  /** With `remove`, deletes everything that the data plane created. Otherwise the refusing rules stay. */
  async stop(remove: boolean): Promise<void> {
    const drained = this.#queue.close();
    clearInterval(this.#timer);
    this.#guard.stop();
    this.#twins.stop();
    this.router.stop();
    this.#tunnels.stopTimers();
    this.#limits.stop();
    await Promise.all([this.#options.uplinks?.stop(), this.lossRepair?.stop(), this.#activity.stop(), drained]);
    await this.resolver.stop(!remove);
    if (remove) await this.#leases.releaseAllBut(new Set());
    this.#leases.stop();
    await this.pegasus.stop(remove);
    await this.#tunnels.devices
      .leave()
      .catch((error: unknown) => this.#options.log.error({ reason: messageOf(error) }, "device_interface_stays"));
    if (!remove) return this.#tunnels.tempest.stop();
    await this.#reconciler.apply(EMPTY_PLAN);
    await releaseInnerNamespace(this.#options.state.path);
  }

  /** @param startPegasus given only at startup. It runs as soon as the host has its safeguards. */
  async #makeCurrent(wanted: NetworkPlan, startPegasus?: () => Promise<void>): Promise<Observation> {
    const plan = withoutExpired(wanted);
    this.#expiry.follow(plan);
    this.#activity.follow(plan, this.#hasUplinks);
    // Pegasus listens before the kernel redirects flows to it. Until then the kernel refuses them.
    await this.#applyPegasus(plan);
    const isNew = !isDeepStrictEqual(plan, this.#plan);
    this.#plan = plan;
    // Release leases first, because the interface still needs its address while the DHCP client releases it.
    await this.#leases.releaseAllBut(new Set(plan.services.filter(usesDhcp).map((service) => service.service_id)));
    const report = await this.#applyKernel(plan, startPegasus);
    this.#limits.setLimits(bandwidthLimits(plan, report.desired.limits));
    this.#tunnels.schedulePoll();
    const observation = await this.#observationOf(report);
    const active = observation.services.filter((service) => service.state === "active").length;
    // The agent repeats an unchanged plan every minute.
    const level = isNew || startPegasus !== undefined ? "info" : "debug";
    this.#options.log[level]({ services: plan.services.length, peers: plan.peers.length, active }, "plan_applied");
    return observation;
  }

  async #applyKernel(plan: NetworkPlan, startPegasus?: () => Promise<void>): Promise<KernelReport> {
    if (plan.resolver === undefined) await this.resolver.stop();
    const applying = this.#reconciler.apply(this.#twins.shared.amend(plan), async ({ site, faults }) => {
      const hasChanged = this.pegasus.noteSite(site, faults);
      await startPegasus?.();
      if (hasChanged || startPegasus !== undefined) await this.#applyPegasus(plan);
    });
    this.#lastApply = applying;
    const report = await applying.finally(() => {
      this.#paths.noteChange();
      this.pegasus.noteKernelChanged();
    });
    this.#lastRepairFailure.clear();
    const { hostInfo, desired } = report;
    this.#desired = desired;
    this.#activity.counters.follow(desired.tunnel, hostInfo.allocations);
    this.#options.uplinks?.follow(plan, hostInfo);
    this.#twins.follow(desired.routes.networks, hostInfo);
    if (!this.#queue.isClosed) this.router.follow(desired.routes, hostInfo);
    if (!this.#queue.isClosed) await this.lossRepair?.follow(plan);
    this.#leases.start(dhcpInterfacesOf(report));
    void this.#resolverReadiness.check(report.hostInfo.routes);
    await this.resolver.follow(plan, report);
    return report;
  }

  /** Reapplies the plan to move traffic to other exits or uplinks. TCP moves first. */
  async #applyAgain(changed: "exits" | "uplinks"): Promise<void> {
    await this.#queue
      .add(async () => {
        await this.#applyPegasus(this.#plan);
        await this.#applyKernel(this.#plan);
      })
      .catch(this.#failed(`${changed}_not_followed`));
  }

  async #observe(): Promise<Observation> {
    if (this.#stored.plan === undefined) return noObservation(Date.now());
    await this.#lastApply;
    const report = await this.#reconciler.report();
    await this.observer.searchConflicts(this.#plan, report);
    return this.#observationOf(report);
  }

  async #observationOf(kernel: KernelReport): Promise<Observation> {
    const observation = this.observer.observe(this.#plan, kernel, await this.pegasus.report());
    return { ...observation, uplinks: this.#options.uplinks?.observe() };
  }

  async #applyPegasus(plan: NetworkPlan): Promise<void> {
    const allocations = await this.#reconciler.allocationsFor(plan);
    await this.pegasus.apply(this.#twins.shared.amend(plan), allocations, this.#activity);
  }

  /** Repairs what other programs changed, and refuses traffic if the agent has been silent for too long. */
  async #tick(): Promise<void> {
    const silentMs = performance.now() - this.#agentSeenAt;
    const { log, agentSilenceLimitMs } = this.#options;
    const isSilent = silentMs > agentSilenceLimitMs;
    try {
      if (isSilent && !this.#isSilenced) log.warn({ silent_hours: Math.round(silentMs / 3_600_000) }, "agent_silent");
      if (isSilent !== this.#isSilenced || hasExpired(this.#plan)) await this.#queue.add(() => this.#renew(isSilent));
      else await this.#queue.add(() => this.#repair());
      await this.#tunnels.rotation.beginIfOld(Date.now());
      this.#tunnels.schedulePoll();
    } catch (error) {
      if (this.#lastRepairFailure.isNew(messageOf(error))) this.#failed("reconcile_failed")(error);
    }
  }

  async #repair(): Promise<void> {
    if (this.#stored.plan === undefined) return;
    await this.#stored.retry();
    this.#reconciler.lookAgain();
    const { restored } = await this.#applyKernel(this.#plan);
    if (restored.length === 0) return;
    const reason = "these were missing in the kernel: another program removed them, or an interface came up";
    this.#options.log.warn({ reason, count: restored.length, first: restored.slice(0, 3) }, "kernel_restored");
  }

  async #renew(isSilent: boolean): Promise<void> {
    const stored = this.#stored.plan;
    if (stored === undefined) return;
    await this.#makeCurrent(isSilent ? refusingAll(stored, faultText(fault("agent_silent"))) : stored);
    this.#isSilenced = isSilent;
  }

  /** Checks which key, which endpoint, which MTU and which plain networks work for each peer. */
  async #pollTunnel(): Promise<void> {
    await this.#tunnels.tempest.poll();
    if (this.#reconciler.havePathsChanged()) await this.#applyKernel(this.#plan);
  }

  /** Returns a handler that logs the failure of background work. */
  #failed(event: string): (error: unknown) => void {
    return (error) => {
      if (!this.#queue.isClosed) this.#options.log.error({ reason: messageOf(error) }, event);
    };
  }
}

/** Starts a data plane: installs the stored plan's refusing rules, then starts Pegasus, then carries traffic. */
export async function startDataplane(options: DataplaneOptions): Promise<Dataplane> {
  const dataplane = new Dataplane(options, await findWireguard(options.runner));
  await dataplane.start();
  return dataplane;
}
