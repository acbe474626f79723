import { join } from "node:path";
import type { ExitReport } from "./contract/exit-report.ts";
import { type DataplaneIdentity, type NetworkPlan, networkPlanSchema, type Observation } from "./contract/plan.ts";
import type { ControlHandler } from "./control/control-server.ts";
import type { DataplaneOptions } from "./dataplane-options.ts";
import { LeasedAddresses } from "./dhcp/leased-addresses.ts";
import { ConflictMonitor } from "./diagnose/find-conflicts.ts";
import { ExitMonitor } from "./exit-monitor.ts";
import { commandLogger } from "./linux/log.ts";
import type { Pegasus } from "./pegasus/contract.ts";
import { pegasusPlanFrom } from "./pegasus-plan.ts";
import type { Allocations } from "./planning/allocation.ts";
import { addressesByService } from "./planning/host-links.ts";
import { asksDhcp } from "./planning/macvlan.ts";
import { BandwidthAllocator, bandwidthLimits } from "./qos/bandwidth-allocator.ts";
import { KernelGuard } from "./reconcile/kernel-guard.ts";
import { observeKernel } from "./reconcile/observed.ts";
import { type KernelReport, Reconciler } from "./reconcile/reconciler.ts";
import { emptyPlan, PEGASUS_FOLDER, PLACEHOLDER_PEER, PLAN_FILE } from "./reconcile/removal.ts";
import { observationFrom } from "./report/observation.ts";
import type { PegasusReport } from "./report/service-state.ts";
import { findWireguard } from "./tempest/find-wireguard.ts";
import { kernelWireguard } from "./tempest/kernel-wireguard.ts";
import { KeyRotation } from "./tempest/key-rotation.ts";
import { UserspaceWireguard } from "./tempest/userspace-wireguard.ts";
import type { Wireguard } from "./tempest/wireguard.ts";

/** The complete data plane of a host. It executes one operation at a time. */
export interface Dataplane extends Omit<ControlHandler, "trace" | "inspect">, Pick<Pegasus, "probe"> {
  /** This host's view of the exits. */
  readonly exits: Pick<ExitMonitor, "reports" | "lostServiceIds">;
  /** With `remove`, deletes everything that the data plane created. Otherwise the refusing rules stay. */
  stop(remove: boolean): Promise<void>;
}

const DRAIN_MS = 3_000;
const NOT_STARTED = "the data plane has not started yet";

/** First installs the stored plan's refusing rules, then starts Pegasus, then carries traffic. */
export async function startDataplane(options: DataplaneOptions): Promise<Dataplane> {
  const dataplane = new RunningDataplane(options);
  await dataplane.start();
  return dataplane;
}

class RunningDataplane implements Dataplane {
  readonly #options: DataplaneOptions;
  #identity: DataplaneIdentity | undefined;
  #rotation: KeyRotation | undefined;
  #followTimer: NodeJS.Timeout | undefined;
  #reconciler: Reconciler | undefined;
  #pegasus: Pegasus | undefined;
  #pegasusError: string | undefined;
  readonly #limits: BandwidthAllocator;
  readonly #leases: LeasedAddresses;
  readonly #guard: KernelGuard;
  readonly #conflictMonitor: ConflictMonitor;
  readonly exits = new ExitMonitor();
  #plan: NetworkPlan = emptyPlan(PLACEHOLDER_PEER);
  #queue: Promise<unknown> = Promise.resolve();
  /** The number of queued and running operations. */
  #tasks = 0;
  #timer: NodeJS.Timeout | undefined;
  #agentSeenAt = performance.now();
  #isSilenced = false;
  #isStopping = false;

  constructor(options: DataplaneOptions) {
    this.#options = options;
    this.#conflictMonitor = new ConflictMonitor({ ...options, config: options.host });
    this.#leases = new LeasedAddresses({
      folder: options.state.path,
      log: options.log,
      onChange: () => void this.#enqueue(() => this.#makeCurrent(this.#plan)).catch(() => {}),
    });
    this.#guard = new KernelGuard({
      // During an operation the kernel's changes are the data plane's own.
      mayHaveChanged: () => this.#isIdle && this.#running().mayHaveChanged(),
      isUrgent: () => this.#isIdle && this.#running().isTableMissing(),
      repair: () => this.#tick(),
    });
    this.#limits = new BandwidthAllocator({
      classUse: options.classUse,
      takeTcpUse: () => this.#pegasus?.takeUse() ?? [],
      setTcpRate: (service, bitsPerSecond) => this.#pegasus?.setRate(service, bitsPerSecond),
      setTunnelRate: (limit, bitsPerSecond) =>
        this.#enqueue(() => this.#running().setClassRate(limit, bitsPerSecond)).catch(() => {}),
      nowMs: () => performance.now(),
    });
  }

  get identity(): DataplaneIdentity {
    if (this.#identity === undefined || this.#rotation === undefined) throw new Error(NOT_STARTED);
    return { ...this.#identity, tunnel: { ...this.#identity.tunnel, public_key: this.#rotation.announced } };
  }

  async start(): Promise<void> {
    const { state, runner, host, log, startPegasus, pegasusPort, workers, flowLog, version } = this.#options;
    const rotation = await this.#openRotation();
    this.#rotation = rotation;
    const found = await findWireguard(runner);
    if (found.backend === "none") log.error({ reason: found.missing }, "wireguard_missing");
    this.#reconciler = new Reconciler({
      runner,
      generation: this.#options.generation,
      changeWatch: this.#options.changeWatch,
      classUse: this.#options.classUse,
      sysctls: this.#options.sysctls,
      udpGro: this.#options.udpGro,
      state,
      config: host,
      wireguard: this.#wireguardOf(found.backend),
      missingWireguard: found.backend === "none" ? found.missing : undefined,
      tunnelKey: () => rotation.current,
      leasedCidrs: () => this.#leases.cidrs,
      exitReports: () => this.exits.reports,
      onCommand: commandLogger(log),
    });
    const stored = await state.read(PLAN_FILE, networkPlanSchema);
    if (stored !== undefined) this.#plan = stored;
    const { links } = await observeKernel(runner);
    await this.#leases.open(addressesByService(links));
    const report = await this.#reconciler.apply(this.#plan);
    this.#startDhcp(report);
    if (report.observed.forwardBlocks === undefined)
      log.warn(
        { reason: "this kernel has no XFRM: only nftables keeps services' traffic from leaving unencrypted" },
        "xfrm_missing",
      );
    log.info({ services: this.#plan.services.length, tunnel_backend: found.backend }, "kernel_ready");
    this.#options.onKernelReady?.();
    this.#pegasus = await startPegasus({
      stateDir: join(state.path, PEGASUS_FOLDER),
      linkPort: pegasusPort,
      capturePort: host.capturePort,
      workers,
      drainLimitMs: this.#options.drainLimitMs,
      flowLog,
      log,
      ...(this.#options.packetLog === undefined ? {} : { packetLog: this.#options.packetLog }),
      onExits: (reports) => void this.#followExits(reports),
    });
    this.exits.observe(report);
    await this.#applyPegasus(this.#plan, await this.#reconciler.numbersFor(this.#plan));
    this.#identity = {
      version,
      pegasus: { port: pegasusPort, tls_fingerprint: this.#pegasus.tlsFingerprint },
      tunnel: { public_key: rotation.announced, port: host.tunnelPort },
      tunnel_backend: found.backend,
      relay_engine: this.#pegasus.relayEngine,
    };
    this.#timer = setInterval(() => void this.#tick(), this.#options.reconcileEveryMs);
    this.#followTunnel();
    this.#guard.start();
  }

  get #isIdle(): boolean {
    return this.#tasks === 0 && this.#plan.services.length > 0;
  }

  apply(plan: NetworkPlan): Promise<Observation> {
    this.agentSeen();
    return this.#enqueue(async () => {
      this.#isSilenced = false;
      // On disk first: if that fails, the previous plan stays.
      await this.#options.state.write(PLAN_FILE, plan);
      return this.#makeCurrent(plan);
    });
  }

  observe(): Promise<Observation> {
    return this.#enqueue(() => this.#observe());
  }

  async rotateTunnelKey(): Promise<DataplaneIdentity> {
    await this.#rotation?.begin();
    return this.identity;
  }

  probe(...flow: Parameters<Pegasus["probe"]>): ReturnType<Pegasus["probe"]> {
    return this.#pegasus?.probe(...flow) ?? Promise.resolve({ type: "no_link", reason: "Pegasus is not running" });
  }

  agentSeen(): void {
    this.#agentSeenAt = performance.now();
  }

  async stop(remove: boolean): Promise<void> {
    this.#isStopping = true;
    clearInterval(this.#timer);
    clearTimeout(this.#followTimer);
    this.#guard.stop();
    this.#rotation?.stop();
    this.#limits.stop();
    await this.#queue.catch(() => {});
    if (remove) await this.#leases.releaseAllBut(new Set());
    this.#leases.stop();
    await (remove ? this.#pegasus?.stop(DRAIN_MS) : this.#pegasus?.leave(DRAIN_MS));
    if (remove) await this.#reconciler?.apply(emptyPlan(this.#plan.peer_id));
    else await this.#reconciler?.stopTunnel();
  }

  async #makeCurrent(plan: NetworkPlan): Promise<Observation> {
    const reconciler = this.#running();
    // Pegasus listens before the kernel redirects flows to it. Until then the kernel refuses them.
    await this.#applyPegasus(plan, await reconciler.numbersFor(plan));
    this.#plan = plan;
    // The interface still needs its address while the client releases it.
    await this.#leases.releaseAllBut(new Set(plan.services.filter(asksDhcp).map((service) => service.service_id)));
    const report = await this.#program(plan);
    this.#limits.setLimits(bandwidthLimits(plan, report.desired.limits));
    this.#startDhcp(report);
    this.#followTunnel();
    const observation = await this.#observationOf(report);
    this.#options.log.info(
      {
        services: plan.services.length,
        peers: plan.peers.length,
        active: observation.services.filter((service) => service.state === "active").length,
      },
      "plan_applied",
    );
    return observation;
  }

  async #program(plan: NetworkPlan): Promise<KernelReport> {
    const report = await this.#running().apply(plan);
    if (this.exits.observe(report)) await this.#applyPegasus(plan, await this.#running().numbersFor(plan));
    return report;
  }

  /** Sends new traffic to other exits, first TCP. */
  async #followExits(reports: readonly ExitReport[]): Promise<void> {
    this.exits.take(reports);
    await this.#enqueue(async () => {
      await this.#applyPegasus(this.#plan, await this.#running().numbersFor(this.#plan));
      await this.#program(this.#plan);
    }).catch(this.#failed("exits_not_followed"));
  }

  async #observe(): Promise<Observation> {
    const report = await this.#running().report();
    await this.#conflictMonitor.update({ plan: this.#plan, desired: report.desired, links: report.observed.links });
    return this.#observationOf(report);
  }

  async #observationOf(kernel: KernelReport): Promise<Observation> {
    return observationFrom(
      this.#plan,
      kernel,
      await this.#pegasusReport(),
      Date.now(),
      this.#conflictMonitor.conflicts,
    );
  }

  /** Starts a DHCP client on each interface that needs one and is up. */
  #startDhcp({ desired, observed }: KernelReport): void {
    const asking = new Set(this.#plan.services.filter(asksDhcp).map((service) => service.service_id));
    const up = new Set(observed.links.filter((link) => link.isUp).map((link) => link.name));
    this.#leases.start(
      desired.links.flatMap((link) =>
        link.kind === "macvlan" && asking.has(link.owner) && up.has(link.name)
          ? [{ serviceId: link.owner, link: link.name }]
          : [],
      ),
    );
  }

  async #applyPegasus(plan: NetworkPlan, numbers: Allocations): Promise<void> {
    try {
      await this.#pegasus?.apply(pegasusPlanFrom(plan, numbers, this.exits, this.#options));
      this.#pegasusError = undefined;
    } catch (error) {
      this.#pegasusError = `Pegasus did not take the plan: ${messageOf(error)}`;
      this.#options.log.error({ reason: messageOf(error) }, "pegasus_apply_failed");
    }
  }

  async #pegasusReport(): Promise<PegasusReport> {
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
      if (isSilent !== this.#isSilenced) await this.#enqueue(() => this.#silence(isSilent));
      else await this.#enqueue(() => this.#repair());
      await this.#rotation?.beginIfOld(Date.now());
      this.#followTunnel();
    } catch (error) {
      this.#failed("reconcile_failed")(error);
    }
  }

  async #repair(): Promise<void> {
    const reconciler = this.#running();
    reconciler.forgetObserved();
    const { restored } = await this.#program(this.#plan);
    if (restored.length === 0) return;
    const reason = "these were missing in the kernel: another program removed them, or a link came up";
    this.#options.log.warn({ reason, count: restored.length, first: restored.slice(0, 3) }, "kernel_restored");
  }

  async #silence(isSilent: boolean): Promise<void> {
    const stored = await this.#options.state.read(PLAN_FILE, networkPlanSchema);
    if (stored === undefined) return;
    const refuse = "the agent of this host has not been heard of for too long: start arctic-agent";
    const services = stored.services.map((service) => ({ ...service, refuse: service.refuse ?? refuse }));
    await this.#makeCurrent(isSilent ? { ...stored, services } : stored);
    this.#isSilenced = isSilent;
  }

  #wireguardOf(backend: DataplaneIdentity["tunnel_backend"]): Wireguard | undefined {
    const { runner, host, state, log } = this.#options;
    const name = host.tunnelInterface;
    switch (backend) {
      case "kernel":
        return kernelWireguard({ name, runner, configPath: join(state.path, "wireguard.conf") });
      case "userspace":
        return new UserspaceWireguard({
          name,
          runner,
          onLost: (reason) => {
            log.error({ reason }, "tunnel_process_lost");
            if (!this.#isStopping) void this.#tick();
          },
        });
      case "none":
        return undefined;
    }
  }

  #openRotation(): Promise<KeyRotation> {
    const { state, log, tunnelKeyOverlapMs, tunnelKeyLifetimeMs } = this.#options;
    return KeyRotation.open({
      folder: state.path,
      overlapMs: tunnelKeyOverlapMs,
      lifetimeMs: tunnelKeyLifetimeMs,
      onTaken: () => {
        log.info({ public_key: this.#rotation?.announced }, "tunnel_key_taken");
        void this.#tick();
      },
      onFailed: (error) => log.error({ reason: messageOf(error) }, "tunnel_key_failed"),
    });
  }

  /** While a peer has two keys or does not answer, checks which key and which endpoint work. */
  #followTunnel(): void {
    clearTimeout(this.#followTimer);
    const delayMs = this.#reconciler?.tunnelFollowDelayMs;
    if (this.#isStopping || delayMs === undefined) return;
    this.#followTimer = setTimeout(() => {
      this.#enqueue(() => this.#running().followTunnel())
        .catch(this.#failed("tunnel_key_failed"))
        .finally(() => this.#followTunnel());
    }, delayMs);
  }

  /** Logs why work in the background failed. */
  #failed(event: string): (error: unknown) => void {
    return (error) => {
      if (!this.#isStopping) this.#options.log.error({ reason: messageOf(error) }, event);
    };
  }

  #running(): Reconciler {
    if (this.#reconciler === undefined) throw new Error(NOT_STARTED);
    return this.#reconciler;
  }

  /** Refuses work once the data plane is stopping: it would bring back what the stop removes. */
  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isStopping) return Promise.reject(new Error("the data plane is stopping"));
    this.#tasks += 1;
    const result = this.#queue.then(work, work);
    this.#queue = result
      .catch(() => {})
      .finally(() => {
        this.#tasks -= 1;
      });
    return result;
  }
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
