import { totalmem } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { PacketLog } from "../../base/linux/netlink/packet-log.ts";
import type { ExitReport } from "../../plan/contract/exit-report.ts";
import { contested } from "../../plan/contract/match.ts";
import { type LinkAlert, type PegasusPlan, type ProbeOutcome, type ServiceEnd, serviceKey } from "../contract.ts";
import { Entry } from "../ends/entry.ts";
import { signalExcess } from "../ends/excess-signal.ts";
import { Exit } from "../ends/exit.ts";
import { createHostAddresses } from "../ends/host-addresses.ts";
import { ENDPOINT_KERNEL, sendStrayAck } from "../ends/kernel-signals.ts";
import { probeFlow } from "../ends/probe.ts";
import { MAX_BUDGET_BYTES, MemoryBudget } from "../flows/memory-budget.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";
import type { TlsIdentity } from "../link/certificate.ts";
import { adoptPathRates } from "../link/path-rates.ts";
import { systemClock } from "../link/system-network.ts";
import { EndpointWatch } from "../liveness/endpoint-watch.ts";
import { HalfOpenResets } from "../liveness/half-open-resets.ts";
import { FlowLog } from "../metrics/flow-log.ts";
import { FlowMetrics } from "../metrics/flow-metrics.ts";
import type { WorkerCounts } from "../metrics/worker-counts.ts";
import { ExitWatch } from "../paths/exit-watch.ts";
import { PeerNetwork } from "../paths/peer-network.ts";
import { flowsAtMost } from "../shares/descriptors.ts";
import { FairShares } from "../shares/fair-shares.ts";
import { Limiter } from "../splice/limiter.ts";
import { Splice } from "../splice/splice.ts";
import type { ServiceRate, ServiceUse } from "./worker-message.ts";

/** The data path of one worker: the entry, the exit, the links to peers, and the counters. */

export interface DataPathOptions {
  readonly identity: TlsIdentity;
  readonly linkPort: number;
  readonly capturePort: number;
  readonly flowLog: boolean;
  /** Whether the connections of clients and servers are in the inner namespace. */
  readonly hasInnerNamespace: boolean;
  /** The number of this worker, from 0, and the number of all workers. */
  readonly worker: number;
  readonly workers: number;
  /** Whether workers of a former data plane of this host still serve their sessions on the link port. */
  hasFormerWorkers(): boolean;
  /** Delivers the SYNs of new connections. Only one worker of the host has it. */
  readonly packetLog: PacketLog | undefined;
  readonly onExits: (reports: readonly ExitReport[]) => void;
  /** Passes an alert to the other workers of this host. */
  onAlert?(alert: LinkAlert): void;
}

export class DataPath {
  readonly #options: DataPathOptions;
  readonly #metrics = new FlowMetrics();
  readonly #entry: Entry;
  readonly #flowLog: FlowLog | undefined;
  readonly #exit: Exit;
  readonly #memory: MemoryBudget;
  readonly #shares: FairShares;
  #network: PeerNetwork | undefined;
  /** The limiters by role and service id. Each host limits the bytes that enter its links. */
  readonly #limitersByKey = new Map<string, Limiter>();
  /** The plan's services with a limit. */
  #limited: readonly ServiceEnd[] = [];
  #useTakenAt = performance.now();
  readonly #exitWatch: ExitWatch;

  private constructor(options: DataPathOptions) {
    this.#options = options;
    // The workers' buffers share a quarter of the host's memory, or of their cgroup's.
    const hostBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
    this.#memory = new MemoryBudget(Math.min(MAX_BUDGET_BYTES, hostBytes / 4 / options.workers));
    this.#shares = new FairShares({
      descriptors: flowsAtMost(),
      memoryBytes: this.#memory.shortAtBytes,
      divert: signalExcess,
      now: Date.now,
    });
    this.#flowLog = options.flowLog ? new FlowLog() : undefined;
    this.#exitWatch = new ExitWatch({
      nowMs: () => performance.now(),
      sessionWith: (peerId) => this.#network?.linksTo(peerId)?.session,
      onReports: options.onExits,
    });
    const endpoints = new EndpointWatch(systemClock, ENDPOINT_KERNEL);
    const halfOpen = new HalfOpenResets(systemClock, sendStrayAck);
    this.#entry = new Entry({
      endpoints,
      halfOpen,
      capturePort: options.capturePort,
      packetLog: options.packetLog,
      hasInnerNamespace: options.hasInnerNamespace,
      metrics: this.#metrics,
      shares: this.#shares,
      flowLog: this.#flowLog,
      linksOf: (peerId) => this.#network?.linksTo(peerId),
      onClientWaits: (peerId) => this.#network?.clientWaits(peerId),
      limitOf: (service) => this.#limitOf(service),
    });
    this.#exit = new Exit({
      endpoints,
      halfOpen,
      hasInnerNamespace: options.hasInnerNamespace,
      metrics: this.#metrics,
      shares: this.#shares,
      host: createHostAddresses(() => performance.now()),
      limitOf: (service) => this.#limitOf(service),
      startSplice: (job) => new Splice(job),
    });
  }

  /** Starts to listen on the link port and the capture ports of the plan. @throws the system's error. */
  static async start(options: DataPathOptions, plan: PegasusPlan): Promise<DataPath> {
    const path = new DataPath(options);
    path.#network = await PeerNetwork.listen({
      ...options,
      memory: path.#memory,
      onConnection: (flow, request, fingerprint) => path.#exit.open(flow, request, fingerprint),
      onAbortFromEntry: (request, fingerprint) => path.#exit.abort(request, fingerprint),
      onAbortFromExit: (request, peerId) => path.#entry.abort(request, peerId),
      onRefused: (reason) => path.#metrics.refuseUnmatched(reason),
    });
    await path.apply(plan);
    path.#entry.start();
    setInterval(() => path.#reviewShares(), TIMERS.reviewSharesEveryMs).unref();
    return path;
  }

  /** Applies a plan. Its limits must already be reduced to this worker's share. */
  async apply(plan: PegasusPlan): Promise<void> {
    this.#exit.apply(plan);
    for (const service of plan.services) this.#limitOf(service).setRate(service.limitBps);
    this.#limited = plan.services.filter((service) => !this.#limitOf(service).isUnlimited);
    adoptPathRates(plan.knownRates ?? []);
    this.#network?.apply(plan);
    this.#watchExits(plan);
    await this.#entry.apply(plan);
  }

  handleAlert(alert: LinkAlert): void {
    this.#network?.handleAlert(alert);
  }

  counts(withLinks: boolean): WorkerCounts {
    return {
      services: this.#metrics.services,
      links: (withLinks ? this.#network?.counts : undefined) ?? [],
      servedLinks: (withLinks ? this.#network?.servedCounts : undefined) ?? [],
      unmatched: this.#metrics.unmatched,
      excessClients: this.#shares.excessClients,
    };
  }

  /** Returns the use of each limit since the last call. */
  takeUse(): ServiceUse[] {
    const now = performance.now();
    const seconds = Math.max(0.001, (now - this.#useTakenAt) / 1000);
    this.#useTakenAt = now;
    return this.#limited.map(({ serviceId, role }) => {
      const use = this.#limitOf({ serviceId, role }).takeUse();
      return { serviceId, role, ...use, bitsPerSecond: (use.bytes * 8) / seconds };
    });
  }

  /** Sets this worker's share of each limit, in bits per second, until the next plan. */
  setRates(rates: readonly ServiceRate[]): void {
    for (const { bitsPerSecond, ...service } of rates) {
      const limiter = this.#limitersByKey.get(serviceKey(service));
      if (limiter !== undefined && !limiter.isUnlimited && bitsPerSecond > 0) limiter.setRate(bitsPerSecond);
    }
  }

  /** The connections that have ended since the last call. Undefined if they are not logged. */
  takeFlows(): ReturnType<FlowLog["take"]> | undefined {
    return this.#flowLog?.take();
  }

  /** Opens a test flow to the peer and returns its outcome. */
  probe(peerId: string, request: OpenRequest, limitMs: number): Promise<ProbeOutcome> {
    return probeFlow(this.#network?.linksTo(peerId), request, limitMs);
  }

  /**
   * Leaves new flows to the other workers on the same ports. Resolves when the open flows have ended, and the peers have
   * left their sessions. Resets the flows after `limitMs`.
   */
  async retire(limitMs: number): Promise<void> {
    this.#entry.stopListening();
    this.#network?.retire();
    const until = performance.now() + limitMs;
    let idleSince = performance.now();
    while (performance.now() < Math.min(until, idleSince + TIMERS.retiredIdleMs)) {
      await sleep(TIMERS.retiredPollMs);
      if (this.#isBusy || this.#entry.hasAttempts || this.#network?.isServing === true) idleSince = performance.now();
    }
    await this.stop(0);
  }

  /** Stops accepting flows, waits up to `drainMs` for open flows to end, and resets the rest. */
  async stop(drainMs: number): Promise<void> {
    this.#exitWatch.stop();
    this.#entry.stopListening();
    this.#exit.stopAccepting();
    this.#network?.stopListening();
    const until = performance.now() + drainMs;
    while (this.#isBusy && performance.now() < until) {
      await sleep(TIMERS.drainPollMs);
    }
    this.#entry.resetAll("cancelled");
    this.#exit.resetAll();
    // Wait, so that the resets are still sent.
    await sleep(TIMERS.drainPollMs);
    this.#network?.close("this host is stopping");
  }

  get flowsTotal(): number {
    return this.#metrics.services.reduce((sum, { flowsTotal }) => sum + flowsTotal, 0);
  }

  get flowCount(): number {
    return this.#entry.flowCount + this.#exit.flowCount;
  }

  /** A flow's last bytes may still wait for a link after its socket has closed. */
  get #isBusy(): boolean {
    return this.flowCount > 0 || this.#memory.waitingBytes > 0;
  }

  #reviewShares(): void {
    this.#shares.renew();
    this.#shares.reviewMemory(this.#memory.waitingBytes, this.#entry.waitingBytes());
  }

  /** The first worker watches the exits of services that have an alternative. */
  #watchExits({ services, peers }: PegasusPlan): void {
    if (this.#options.worker !== 0) return;
    const watched = contested(services.filter(({ role }) => role === "entry"));
    const resting = peers.filter(({ isResting }) => isResting === true);
    this.#exitWatch.watch(
      new Set([...watched].map(({ peerId }) => peerId)),
      new Set(resting.map(({ peerId }) => peerId)),
    );
  }

  #limitOf(service: ServiceEnd): Limiter {
    const key = serviceKey(service);
    const found = this.#limitersByKey.get(key);
    if (found !== undefined) return found;
    const fresh = new Limiter();
    this.#limitersByKey.set(key, fresh);
    return fresh;
  }
}
