import { backoffMs, messageOf } from "@arctic/core/internal/base";
import type { PacketLog } from "../../base/linux/netlink/packet-log.ts";
import type { DroppedValues } from "../../base/linux/plausible.ts";
import type { ExitReport } from "../../plan/contract/exit-report.ts";
import {
  type LimitedUse,
  type LinkAlert,
  NO_PLAN,
  type PegasusCounters,
  type PegasusLog,
  type PegasusPlan,
  type PegasusService,
  type ProbeOutcome,
  type ServiceEnd,
  serviceKey,
} from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";
import { zeroCounts } from "../metrics/flow-metrics.ts";
import type { LoggedFlow } from "../metrics/worker-counts.ts";
import { NO_TOTALS, totalOf, totalsAfterDeath, type WorkerTotals } from "../metrics/worker-totals.ts";
import { type FormerWorkers, newSocketPath } from "./former-workers.ts";
import type { WorkerCommand } from "./worker-command.ts";
import { type StartMessage, WorkerProcess } from "./worker-process.ts";
import { WorkerRates } from "./worker-rates.ts";

/**
 * Runs the workers of one Pegasus: gives all of them the same plan, restarts workers that die or hang, and sums their
 * counts.
 */

export interface WorkerPoolOptions {
  readonly workers: number;
  readonly command: WorkerCommand;
  readonly log: PegasusLog;
  readonly dropped: DroppedValues;
  /** The private folder for the workers' sockets. */
  readonly folder: string;
  readonly former: FormerWorkers;
  /** The part of the start message that is the same for all workers. */
  readonly settings: Omit<StartMessage, "type" | "plan" | "worker" | "workers" | "hasFormerWorkers" | "packetLogGroup">;
  readonly packetLog: PacketLog | undefined;
  readonly onExits: (reports: readonly ExitReport[]) => void;
  readonly onLinks: WorkerProcess["onLinks"];
  readonly onDoubt: (fingerprint: string) => void;
  readonly onFlow: (flow: LoggedFlow) => void;
}

interface WorkerSlot {
  worker: WorkerProcess | undefined;
  totals: WorkerTotals;
  /** The number of consecutive deaths. A worker that ran for a while resets the count. */
  deaths: number;
  /** Why the last worker did not start; undefined if it did. */
  fault: string | undefined;
  /** The timer of the next start. */
  restart: NodeJS.Timeout | undefined;
}

export class WorkerPool {
  readonly #options: WorkerPoolOptions;
  readonly #slots: readonly WorkerSlot[];
  readonly rights: "own_user" | "parent";
  readonly #limits = new WorkerRates(() => this.#running());
  #plan = NO_PLAN;
  #countTimer: NodeJS.Timeout | undefined;
  #state: "running" | "stopping" = "running";

  private constructor(options: WorkerPoolOptions, rights: WorkerPool["rights"]) {
    this.#options = options;
    this.rights = rights;
    this.#slots = Array.from({ length: options.workers }, () => ({
      worker: undefined,
      totals: NO_TOTALS,
      deaths: 0,
      fault: undefined,
      restart: undefined,
    }));
  }

  /** Resolves when all workers listen. @throws Error that says why they cannot. */
  static async start(options: WorkerPoolOptions): Promise<WorkerPool> {
    const worker = await firstWorker(options);
    const pool = new WorkerPool(options, worker.keepsRights === undefined ? "own_user" : "parent");
    pool.#countTimer = setInterval(() => void pool.#count(false), TIMERS.workerCountsEveryMs).unref();
    try {
      await Promise.all(
        pool.#slots.map((slot, at) => (at === 0 ? pool.#adopt(slot, worker) : pool.#startWorker(slot))),
      );
    } catch (error) {
      await pool.stop(0);
      throw error;
    }
    options.former.onAlert = (alert) => pool.#passOn(alert);
    options.former.onAllEnded = () => {
      for (const running of pool.#running()) running.notifyFormerWorkersEnded();
    };
    return pool;
  }

  /** Resolves when every running worker has applied the plan. Workers that start later start with it. */
  async apply(plan: PegasusPlan, sparesFormerWorkers = false): Promise<void> {
    this.#plan = plan;
    await Promise.all(this.#running().map((worker) => this.#applyTo(worker)));
    if (!sparesFormerWorkers) this.retireFormerWorkers();
    this.#limits.setPlan(plan.services);
  }

  retireFormerWorkers(): void {
    if (this.#plan !== NO_PLAN) this.#options.former.apply(this.#share());
  }

  takeUse(): LimitedUse[] {
    return this.#limits.takeUse();
  }

  setRate(service: ServiceEnd, bitsPerSecond: number): void {
    this.#limits.setRate(service, bitsPerSecond);
  }

  checkLinks(fingerprint: string): void {
    const alert: LinkAlert = { fingerprint, cause: "path_doubted" };
    for (const worker of [...this.#running(), this.#options.former]) worker.alert(alert);
  }

  yieldToward(fingerprints: readonly string[]): void {
    for (const worker of this.#running()) worker.yieldToward(fingerprints);
  }

  /** @throws Error with the reason if no worker can take flows */
  async counters(): Promise<PegasusCounters> {
    if (this.#slots.every(({ fault }) => fault !== undefined))
      throw new Error(`none of its workers runs: ${this.#slots[0]?.fault}`);
    await this.#count(true);
    const total = totalOf([...this.#slots.map(({ totals }) => totals), ...this.#options.former.totals]);
    const countsByKey = new Map(total.services.map((counts) => [serviceKey(counts), counts]));
    const services = this.#plan.services.map((service) => countsByKey.get(serviceKey(service)) ?? zeroCounts(service));
    return { ...total, services };
  }

  /** Detaches from the workers, which keep running for the next data plane. */
  leave(): void {
    this.#stopControl();
    for (const worker of this.#running()) worker.leave();
  }

  /** Opens the probe flow in one of the workers. */
  async probe(peerId: string, request: OpenRequest, limitMs: number): Promise<ProbeOutcome> {
    const [worker] = this.#running();
    return worker?.probe(peerId, request, limitMs) ?? { type: "no_link", reason: "Pegasus is not running" };
  }

  /** Waits up to `drainMs` for open flows to end. Resolves when all workers have exited, including former workers. */
  async stop(drainMs: number): Promise<void> {
    this.#stopControl();
    const stopped = this.#running().map(async (worker) => {
      worker.stop(drainMs);
      const timer = setTimeout(() => worker.kill(), drainMs + TIMERS.workerStopGraceMs);
      await worker.exited;
      clearTimeout(timer);
    });
    await Promise.all([...stopped, this.#options.former.end()]);
  }

  #stopControl(): void {
    this.#state = "stopping";
    clearInterval(this.#countTimer);
    this.#limits.stop();
    for (const { restart } of this.#slots) clearTimeout(restart);
  }

  #running(): WorkerProcess[] {
    return this.#slots.flatMap(({ worker }) => (worker === undefined ? [] : [worker]));
  }

  /** Passes an alert to the current workers, except the worker that has raised it. */
  #passOn(alert: LinkAlert, from?: WorkerProcess): void {
    for (const worker of this.#running()) if (worker !== from) worker.alert(alert);
    if (alert.cause === "link_failed" || alert.cause === "path_doubted") this.#options.onDoubt(alert.fingerprint);
  }

  async #applyTo(worker: WorkerProcess): Promise<void> {
    try {
      await worker.apply(this.#share());
    } catch (error) {
      // A worker that failed to apply the plan is replaced. The new worker starts with the plan.
      this.#options.log.error({ pid: worker.pid, reason: messageOf(error) }, "pegasus_plan_not_applied");
      worker.kill();
      throw error;
    }
  }

  async #startWorker(slot: WorkerSlot): Promise<void> {
    const packetLogFd = slot === this.#slots[0] ? this.#options.packetLog?.fd : undefined;
    const worker = await spawnWorker(this.#options, packetLogFd);
    if (this.#state === "stopping") worker.kill();
    else await this.#adopt(slot, worker);
  }

  async #adopt(slot: WorkerSlot, worker: WorkerProcess): Promise<void> {
    slot.worker = worker;
    worker.onFlows = (flows, missed) => {
      for (const flow of flows) this.#options.onFlow(flow);
      if (missed > 0) this.#options.log.warn({ flows: missed }, "flows_not_logged");
    };
    worker.onExits = this.#options.onExits;
    worker.onLinks = this.#options.onLinks;
    worker.onAlert = (alert) => {
      this.#options.former.alert(alert);
      this.#passOn(alert, worker);
    };
    const startedAt = performance.now();
    void worker.exited.then((reason) => this.#handleExit(slot, reason, performance.now() - startedAt));
    const plan = this.#plan;
    const { settings, workers, former, packetLog } = this.#options;
    const number = this.#slots.indexOf(slot);
    const hasFormerWorkers = former.isServing;
    const packetLogGroup = number === 0 ? packetLog?.group : undefined;
    await worker.listen({
      type: "start",
      ...settings,
      worker: number,
      workers,
      hasFormerWorkers,
      packetLogGroup,
      plan: this.#share(),
    });
    slot.fault = undefined;
    if (hasFormerWorkers && !former.isServing) worker.notifyFormerWorkersEnded();
    if (plan !== this.#plan) await this.#applyTo(worker);
  }

  #handleExit(slot: WorkerSlot, reason: string, livedMs: number): void {
    slot.worker = undefined;
    slot.totals = totalsAfterDeath(slot.totals);
    if (this.#state === "stopping") return;
    slot.deaths = livedMs > TIMERS.workerSteadyMs ? 1 : slot.deaths + 1;
    this.#options.log.error({ reason, deaths: slot.deaths }, "pegasus_worker_died");
    this.#restartLater(slot);
  }

  #restartLater(slot: WorkerSlot): void {
    const delayMs = backoffMs(slot.deaths - 1, TIMERS.workerRestartFirstMs, TIMERS.workerRestartLongestMs);
    clearTimeout(slot.restart);
    slot.restart = setTimeout(() => {
      slot.restart = undefined;
      void this.#restart(slot);
    }, delayMs);
  }

  async #restart(slot: WorkerSlot): Promise<void> {
    try {
      await this.#startWorker(slot);
      this.#options.log.info({ pid: slot.worker?.pid }, "pegasus_worker_restarted");
    } catch (error) {
      slot.fault = messageOf(error);
      this.#options.log.error({ reason: slot.fault }, "pegasus_worker_not_started");
      // If the worker ran, its exit handler schedules the next start. If it never ran, schedule it here.
      if (slot.worker === undefined && slot.restart === undefined && this.#state === "running") {
        slot.deaths += 1;
        this.#restartLater(slot);
      }
    }
  }

  /** The plan for each worker. It splits limits equally; {@link WorkerRates} adjusts them to the use of each worker. */
  #share(): PegasusPlan {
    const { workers } = this.#options;
    if (workers === 1) return this.#plan;
    const shareOf = (service: PegasusService) => ({ ...service, limitBps: service.limitBps / workers });
    return { ...this.#plan, services: this.#plan.services.map(shareOf) };
  }

  /**
   * Fetches the workers' counts. Flow counts must survive a worker's death, so they are fetched every second. Link
   * counts need not be, because links end with their worker.
   */
  async #count(withLinks: boolean): Promise<void> {
    await Promise.all(
      this.#slots.map(async (slot) => {
        const { worker } = slot;
        const counts = await worker?.count(withLinks);
        if (counts === undefined || slot.worker !== worker) return;
        const { links, servedLinks } = withLinks ? counts : slot.totals.latest;
        slot.totals = { ...slot.totals, latest: { ...counts, links, servedLinks } };
      }),
    );
  }
}

function spawnWorker(options: WorkerPoolOptions, packetLogFd: number | undefined): Promise<WorkerProcess> {
  const { command, folder, dropped } = options;
  const socketPath = newSocketPath(folder, command.hasInnerNamespace);
  return WorkerProcess.start({ command, socketPath, packetLogFd, dropped });
}

async function firstWorker(options: WorkerPoolOptions): Promise<WorkerProcess> {
  const { packetLog, log } = options;
  try {
    const worker = await spawnWorker(options, packetLog?.fd);
    if (worker.keepsRights !== undefined)
      log.warn({ rights: "parent", reason: worker.keepsRights }, "pegasus_worker_has_more_rights");
    return worker;
  } catch (error) {
    throw new Error(`Pegasus cannot start a worker: ${messageOf(error)}. It needs CAP_NET_RAW; run it as root`);
  }
}
