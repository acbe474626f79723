import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { RunSettings } from "./config.ts";
import type { GatewayReport, ProbedMachines } from "./contract/gateway-report.ts";
import { hasTraffic } from "./contract/legs.ts";
import type { DataplaneIdentity, DeviceReport, NetworkPlan, Observation } from "./contract/plan.ts";
import { LeasedAddresses } from "./dhcp/leased-addresses.ts";
import { messageOf } from "./linux/log.ts";
import { HERE, releaseInnerNamespace } from "./linux/namespace.ts";
import type { PacketLog } from "./linux/netlink/packet-log.ts";
import { OperationQueue } from "./operation-queue.ts";
import type { Pegasus, StartPegasus } from "./pegasus/contract.ts";
import { hasWorkersInHostNamespace } from "./pegasus/workers/former-workers.ts";
import { initialExitStates, pegasusPlanFrom } from "./pegasus-plan.ts";
import { addressesByService } from "./planning/host-links.ts";
import { usesDhcp } from "./planning/macvlan.ts";
import { BandwidthAllocator, bandwidthLimits } from "./qos/bandwidth-allocator.ts";
import { KernelGuard } from "./reconcile/kernel-guard.ts";
import { observeKernel } from "./reconcile/observed.ts";
import { type HostAccess, type KernelReport, Reconciler } from "./reconcile/reconciler.ts";
import { EMPTY_PLAN, PEGASUS_FOLDER } from "./reconcile/state-files.ts";
import { StoredPlan } from "./reconcile/stored-plan.ts";
import { TwinWatch } from "./reconcile/twin-watch.ts";
import { LossRepair } from "./repair/loss-repair.ts";
import { noObservation } from "./report/observation.ts";
import { Observer } from "./report/observer.ts";
import type { PegasusReport } from "./report/service-state.ts";
import type { DeviceTunnel } from "./tempest/device-tunnel.ts";
import { type FoundWireguard, findWireguard } from "./tempest/find-wireguard.ts";
import type { KeyRotation } from "./tempest/key-rotation.ts";
import { TunnelController } from "./tempest/tunnel-controller.ts";
import { openDeviceTunnel, openKeyRotation, openTempest } from "./tunnels.ts";
import type { Uplinks } from "./uplinks/uplinks.ts";

export interface DataplaneOptions extends HostAccess, RunSettings {
  readonly version: string;
  readonly startPegasus: StartPegasus;
  readonly packetLog?: PacketLog;
  readonly uplinks?: Uplinks;
  /** Called when the kernel has the stored plan's rules. From then on the network may start. */
  readonly onKernelReady?: () => void;
}

const DRAIN_MS = 3_000;

/** First installs the stored plan's refusing rules, then starts Pegasus, then carries traffic. */
export async function startDataplane(options: DataplaneOptions): Promise<Dataplane> {
  const dataplane = new Dataplane(options, await findWireguard(options.runner));
  await dataplane.start();
  return dataplane;
}

/** The complete data plane of a host. It executes one operation at a time. */
export class Dataplane {
  readonly #options: DataplaneOptions;
  readonly #wireguard: FoundWireguard;
  readonly #tunnel: TunnelController;
  readonly #devices: DeviceTunnel;
  readonly #reconciler: Reconciler;
  /** `start` sets it before anything else. */
  #rotation!: KeyRotation;
  #pollTimer: NodeJS.Timeout | undefined;
  #pegasus: Pegasus | undefined;
  #pegasusError: string | undefined;
  readonly #limits: BandwidthAllocator;
  readonly #leases: LeasedAddresses;
  readonly #guard: KernelGuard;
  readonly observer: Observer;
  readonly exits = initialExitStates();
  readonly lossRepair: LossRepair | undefined;
  readonly #twins = new TwinWatch();
  readonly #stored: StoredPlan;
  /** The plan in force. */
  #plan = EMPTY_PLAN;
  readonly #queue = new OperationQueue();
  #timer: NodeJS.Timeout | undefined;
  #agentSeenAt = performance.now();
  /** Rejected if the kernel refused the last change. Observations then fail too, so the agent learns of a failed repair. */
  #lastApply: Promise<unknown> | undefined;
  #isSilenced = false;

  constructor(options: DataplaneOptions, found: FoundWireguard) {
    const { state, inner, log } = options;
    this.#stored = new StoredPlan(state, log);
    this.#options = options;
    this.#wireguard = found;
    const repair = (): void => void (this.#queue.isClosed || this.#tick());
    const wireguard = openTempest(options, found, repair);
    this.#devices = openDeviceTunnel(options, found, repair);
    const within = inner?.within ?? HERE;
    this.#tunnel = new TunnelController({ wireguard, state, within, tunnelKey: () => this.#rotation.current });
    this.#reconciler = new Reconciler({
      ...options,
      tunnel: this.#tunnel,
      devices: this.#devices,
      missingWireguard: found.missing,
      leasedCidrs: () => this.#leases.cidrs,
      exitReports: () => this.exits.reports,
      yieldedNetworks: () => this.#twins.yielded,
      hasWorkersInHostNamespace: () => hasWorkersInHostNamespace(join(state.path, PEGASUS_FOLDER)),
    });
    const { uplinks } = options;
    this.lossRepair = uplinks && new LossRepair({ ...options, uplinks, within, tunnel: this.#tunnel });
    this.observer = new Observer(options);
    this.#leases = new LeasedAddresses({
      state,
      log,
      onChange: () => void this.#queue.add(() => this.#makeCurrent(this.#plan)).catch(() => {}),
    });
    this.#guard = new KernelGuard({
      // During an operation the kernel's changes are the data plane's own.
      mayHaveChanged: () => this.#isIdle && this.#reconciler.mayHaveChanged(),
      isUrgent: () => this.#isIdle && this.#reconciler.isTableMissing(),
      repair: () => this.#tick(),
    });
    this.#limits = new BandwidthAllocator({
      htbCounters: (inner ?? options).htbCounters,
      takeTcpUse: () => this.#pegasus?.takeUse() ?? [],
      setTcpRate: (service, bitsPerSecond) => this.#pegasus?.setRate(service, bitsPerSecond),
      setTunnelRate: (limit, bitsPerSecond) =>
        this.#queue.add(() => this.#reconciler.setClassRate(limit, bitsPerSecond)).catch(() => {}),
      nowMs: () => performance.now(),
    });
  }

  get identity(): DataplaneIdentity {
    if (this.#pegasus === undefined) throw new Error("the data plane has not started yet");
    const { version, pegasusPort, host } = this.#options;
    return {
      version,
      pegasus: { port: pegasusPort, tls_fingerprint: this.#pegasus.tlsFingerprint },
      tunnel: { public_key: this.#rotation.announced, port: host.tunnelPort },
      tunnel_backend: this.#wireguard.backend,
      relay_engine: this.#pegasus.relayEngine,
    };
  }

  get plan(): NetworkPlan {
    return this.#plan;
  }

  async start(): Promise<void> {
    const { runner, log } = this.#options;
    const { backend, missing } = this.#wireguard;
    this.#rotation = await openKeyRotation(this.#options, () => {
      log.info({ public_key: this.#rotation.announced }, "tunnel_key_taken");
      void this.#tick();
    });
    if (backend === "none") log.error({ reason: missing }, "wireguard_missing");
    await this.#options.uplinks?.start({ tunnel: this.#tunnel, onChange: () => void this.#applyAgain("uplinks") });
    await this.lossRepair?.start();
    const plan = await this.#stored.open();
    const found = addressesByService((await observeKernel(runner)).links);
    const leased = plan?.services.filter(usesDhcp).map(({ service_id }) => service_id);
    await this.#leases.open(new Map([...found].filter(([serviceId]) => leased?.includes(serviceId) !== false)));
    const startPegasus = async (): Promise<void> => {
      log.info({ services: plan?.services.length, tunnel_backend: backend }, "kernel_ready");
      this.#options.onKernelReady?.();
      this.#pegasus = await this.#startPegasus();
    };
    // Without a readable plan, the kernel keeps its safeguards until the agent sends one.
    if (plan === undefined) await startPegasus();
    else await this.#queue.add(() => this.#makeCurrent(plan, startPegasus));
    this.#timer = setInterval(() => void this.#tick(), this.#options.reconcileEveryMs);
    this.#guard.start();
  }

  #startPegasus(): Promise<Pegasus> {
    const { state, host, log, startPegasus, pegasusPort, workers, flowLog, drainLimitMs, packetLog } = this.#options;
    return startPegasus({
      ...{ workers, drainLimitMs, flowLog, log, ...(packetLog === undefined ? {} : { packetLog }) },
      stateDir: join(state.path, PEGASUS_FOLDER),
      linkPort: pegasusPort,
      capturePort: host.capturePort,
      namespacePath: host.namespacePath,
      onExits: (reports) => {
        this.exits.reports = new Map(reports.map((report) => [report.peerId, report]));
        void this.#applyAgain("exits");
      },
      onLinks: (samples) => this.lossRepair?.noteLinks(samples),
      onFormerWorkerEnded: () => void this.#tick(),
    });
  }

  get #isIdle(): boolean {
    return this.#queue.isIdle && (hasTraffic(this.#plan) || (this.#options.uplinks?.ranking.length ?? 0) > 0);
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

  async rotateTunnelKey(): Promise<DataplaneIdentity> {
    await this.#rotation.begin();
    return this.identity;
  }

  probe(...flow: Parameters<Pegasus["probe"]>): ReturnType<Pegasus["probe"]> {
    return this.#pegasus?.probe(...flow) ?? Promise.resolve({ type: "no_link", reason: "Pegasus is not running" });
  }

  gateway(twins: readonly ProbedMachines[]): GatewayReport {
    this.#twins.twins = twins;
    const exit_policy = this.#options.host.exitPolicy as GatewayReport["exit_policy"];
    return { ...this.exits.site, exit_policy, probed: this.#twins.probed };
  }

  async devices(privateKey: string | undefined): Promise<DeviceReport> {
    const isNew = privateKey !== undefined && (await this.#devices.setKey(privateKey));
    if (isNew && this.#devices.error !== undefined) await this.#tick();
    return this.#devices.report();
  }

  agentSeen(): void {
    this.#agentSeenAt = performance.now();
  }

  /** With `remove`, deletes everything that the data plane created. Otherwise the refusing rules stay. */
  async stop(remove: boolean): Promise<void> {
    const drained = this.#queue.close();
    clearInterval(this.#timer);
    clearTimeout(this.#pollTimer);
    this.#guard.stop();
    this.#twins.stop();
    this.#rotation.stop();
    this.#limits.stop();
    await Promise.all([this.#options.uplinks?.stop(), this.lossRepair?.stop(), drained]);
    if (remove) await this.#leases.releaseAllBut(new Set());
    this.#leases.stop();
    await (remove ? this.#pegasus?.stop(DRAIN_MS) : this.#pegasus?.leave(DRAIN_MS));
    await this.#devices.leave();
    if (!remove) return this.#tunnel.stop();
    await this.#reconciler.apply(EMPTY_PLAN);
    await releaseInnerNamespace(this.#options.state.path);
  }

  /** @param startPegasus at the start: runs as soon as the host has its safeguards. */
  async #makeCurrent(plan: NetworkPlan, startPegasus?: () => Promise<void>): Promise<Observation> {
    // Pegasus listens before the kernel redirects flows to it. Until then the kernel refuses them.
    await this.#applyPegasus(plan);
    this.#plan = plan;
    // The interface still needs its address while the client releases it.
    await this.#leases.releaseAllBut(new Set(plan.services.filter(usesDhcp).map((service) => service.service_id)));
    const report = await this.#applyKernel(plan, startPegasus);
    this.#limits.setLimits(bandwidthLimits(plan, report.desired.limits));
    this.#pollTunnel();
    const observation = await this.#observationOf(report);
    const active = observation.services.filter((service) => service.state === "active").length;
    this.#options.log.info({ services: plan.services.length, peers: plan.peers.length, active }, "plan_applied");
    return observation;
  }

  async #applyKernel(plan: NetworkPlan, startPegasus?: () => Promise<void>): Promise<KernelReport> {
    const applying = this.#reconciler.apply(this.#twins.shared.amend(plan), async ({ site, faults }) => {
      const lostServiceIds = new Set(faults.flatMap(({ part, serviceId }) => (part === "exit" ? [serviceId] : [])));
      const isKnown = isDeepStrictEqual([site, lostServiceIds], [this.exits.site, this.exits.lostServiceIds]);
      Object.assign(this.exits, { site, lostServiceIds });
      await startPegasus?.();
      if (!isKnown || startPegasus !== undefined) await this.#applyPegasus(plan);
    });
    this.#lastApply = applying;
    const report = await applying;
    const { hostInfo, desired } = report;
    this.#options.uplinks?.follow(plan, hostInfo);
    this.#twins.follow(desired.routes.networks, hostInfo, this.#options.runner, () => void this.#applyAgain("exits"));
    if (!this.#queue.isClosed) await this.lossRepair?.follow(plan);
    this.#startDhcp(report);
    return report;
  }

  /** Sends traffic to other exits or by other uplinks, first TCP. */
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
    const observation = this.observer.observe(this.#plan, kernel, await this.pegasusReport());
    return { ...observation, uplinks: this.#options.uplinks?.observe() };
  }

  /** Starts a DHCP client on each interface that needs one and is up. */
  #startDhcp({ desired, pending }: KernelReport): void {
    const incomplete = new Set(pending.map(({ owner }) => owner));
    const links = desired.interfaces.filter(
      ({ numbered: { service } }) => usesDhcp(service) && !incomplete.has(service.service_id),
    );
    this.#leases.start(links.map(({ numbered, link }) => ({ serviceId: numbered.service.service_id, link })));
  }

  async #applyPegasus(plan: NetworkPlan): Promise<void> {
    const allocations = await this.#reconciler.allocationsFor(plan);
    try {
      const amended = this.#twins.shared.amend(plan);
      await this.#pegasus?.apply(pegasusPlanFrom(amended, allocations, this.exits, this.#options));
      this.#pegasusError = undefined;
    } catch (error) {
      this.#pegasusError = `Pegasus did not accept the plan: ${messageOf(error)}`;
      this.#options.log.error({ reason: messageOf(error) }, "pegasus_apply_failed");
    }
  }

  async pegasusReport(): Promise<PegasusReport> {
    if (this.#pegasusError !== undefined) return { type: "failed", reason: this.#pegasusError };
    if (this.#pegasus === undefined) return { type: "failed", reason: "Pegasus is not running" };
    try {
      return { type: "running", counters: await this.#pegasus.counters() };
    } catch (error) {
      return { type: "failed", reason: `Pegasus does not answer: ${messageOf(error)}` };
    }
  }

  /** Repairs what other programs changed, and refuses traffic if the agent has been silent for too long. */
  async #tick(): Promise<void> {
    const silentMs = performance.now() - this.#agentSeenAt;
    const { log, agentSilenceLimitMs } = this.#options;
    const isSilent = silentMs > agentSilenceLimitMs;
    try {
      if (isSilent && !this.#isSilenced) log.warn({ silent_hours: Math.round(silentMs / 3_600_000) }, "agent_silent");
      if (isSilent !== this.#isSilenced) await this.#queue.add(() => this.#silence(isSilent));
      else await this.#queue.add(() => this.#repair());
      await this.#rotation.beginIfOld(Date.now());
      this.#pollTunnel();
    } catch (error) {
      this.#failed("reconcile_failed")(error);
    }
  }

  async #repair(): Promise<void> {
    if (this.#stored.plan === undefined) return;
    await this.#stored.retry();
    this.#reconciler.forgetObserved();
    const { restored } = await this.#applyKernel(this.#plan);
    if (restored.length === 0) return;
    const reason = "these were missing in the kernel: another program removed them, or a link came up";
    this.#options.log.warn({ reason, count: restored.length, first: restored.slice(0, 3) }, "kernel_restored");
  }

  async #silence(isSilent: boolean): Promise<void> {
    const stored = this.#stored.plan;
    if (stored === undefined) return;
    const refuse = "the agent of this host has been silent for too long: start arctic-agent";
    const services = stored.services.map((service) => ({ ...service, refuse: service.refuse ?? refuse }));
    const access = stored.access && { ...stored.access, devices: undefined };
    await this.#makeCurrent(isSilent ? { ...stored, services, access } : stored);
    this.#isSilenced = isSilent;
  }

  /** Checks which key, which endpoint and which MTU work for each peer. */
  #pollTunnel(): void {
    clearTimeout(this.#pollTimer);
    const delayMs = this.#tunnel.pollDelayMs;
    if (this.#queue.isClosed || delayMs === undefined) return;
    this.#pollTimer = setTimeout(() => {
      this.#queue
        .add(async () => {
          await this.#tunnel.poll();
          if (this.#reconciler.hasMtuChanged()) await this.#applyKernel(this.#plan);
        })
        .catch(this.#failed("tunnel_key_failed"))
        .finally(() => this.#pollTunnel());
    }, delayMs);
  }

  /** Logs why work in the background failed. */
  #failed(event: string): (error: unknown) => void {
    return (error) => {
      if (!this.#queue.isClosed) this.#options.log.error({ reason: messageOf(error) }, event);
    };
  }
}
