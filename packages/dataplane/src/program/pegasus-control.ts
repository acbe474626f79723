import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type Fault, type FaultCode, fault, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { PacketLog } from "../base/linux/netlink/packet-log.ts";
import { PEGASUS_CONTROL_TIMING } from "../base/timing/pegasus.ts";
import type { HostAccess } from "../kernel/reconcile/reconciler.ts";
import { PEGASUS_FOLDER } from "../kernel/reconcile/state-files.ts";
import type { PegasusReport } from "../monitoring/report/service-state.ts";
import type { Uplinks } from "../paths/uplinks/uplinks.ts";
import type { Pegasus, PegasusOptions, StartPegasus } from "../pegasus/contract.ts";
import type { SiteReport } from "../plan/contract/gateway-report.ts";
import type { ScopedFault } from "../plan/contract/inspection.ts";
import type { NetworkPlan } from "../plan/contract/plan.ts";
import type { Allocations } from "../plan/desired/allocation.ts";
import type { RunSettings } from "./config.ts";
import { initialExitStates, type KnownPaths, pegasusPlanFrom } from "./pegasus-plan.ts";

export interface PegasusControlOptions extends HostAccess, RunSettings {
  readonly startPegasus: StartPegasus;
  readonly packetLog?: PacketLog;
  readonly uplinks?: Uplinks;
}

const NOT_RUNNING = fault("pegasus_failed", { cause: "not_running" });

/** Starts Pegasus, gives it each plan with the state of the exits, and reports its failures. */
export class PegasusControl {
  readonly exits = initialExitStates();
  /** Undefined until Pegasus has started. */
  running: Pegasus | undefined;
  readonly #options: PegasusControlOptions;
  /** False until the kernel's rules name this data plane's packet log. Former workers get the new connections until then. */
  #hasKernel = false;
  #fault: Fault<"pegasus_failed"> | undefined;

  constructor(options: PegasusControlOptions) {
    this.#options = options;
  }

  async start(events: Pick<PegasusOptions, "onExits" | "onLinks" | "onDoubt" | "onFormerWorkerEnded">): Promise<void> {
    const { state, host, log, startPegasus, pegasusPort, workers, flowLog, drainLimitMs, packetLog } = this.#options;
    this.running = await startPegasus({
      ...events,
      workers,
      drainLimitMs,
      flowLog,
      log,
      ...(packetLog === undefined ? {} : { packetLog }),
      stateDir: join(state.path, PEGASUS_FOLDER),
      linkPort: pegasusPort,
      capturePort: host.capturePort,
      namespacePath: host.namespacePath,
      onExits: (reports) => {
        this.exits.reports = new Map(reports.map((report) => [report.peerId, report]));
        events.onExits?.(reports);
      },
    });
  }

  /** Records the reconciler's view of this host. Returns whether the plan must be sent to Pegasus again. */
  noteSite(site: SiteReport, faults: readonly ScopedFault<FaultCode>[]): boolean {
    const lostServiceIds = new Set(
      faults.filter(({ part }) => part === "exit").flatMap(({ serviceId }) => serviceId ?? []),
    );
    const isKnown = isDeepStrictEqual([site, lostServiceIds], [this.exits.site, this.exits.lostServiceIds]);
    Object.assign(this.exits, { site, lostServiceIds });
    return !isKnown;
  }

  /** Sends the plan to Pegasus. A failure appears in {@link report}. */
  async apply(plan: NetworkPlan, allocations: Allocations, paths: KnownPaths): Promise<void> {
    try {
      await this.running?.apply(pegasusPlanFrom(plan, allocations, this.exits, this.#options, paths), !this.#hasKernel);
      this.#fault = undefined;
    } catch (error) {
      this.#fault = fault("pegasus_failed", { cause: "plan_refused", error: messageOf(error) });
      this.#options.log.error({ reason: messageOf(error) }, "pegasus_apply_failed");
    }
  }

  /** Call it after each change of the kernel, even a failed one: former workers must not miss the later plans. */
  noteKernelChanged(): void {
    if (!this.#hasKernel) this.running?.retireFormerWorkers?.();
    this.#hasKernel = true;
  }

  async report(): Promise<PegasusReport> {
    if (this.#fault !== undefined) return { type: "failed", fault: this.#fault };
    if (this.running === undefined) return { type: "failed", fault: NOT_RUNNING };
    try {
      return { type: "running", counters: await this.running.counters() };
    } catch (error) {
      return { type: "failed", fault: fault("pegasus_failed", { cause: "no_answer", error: messageOf(error) }) };
    }
  }

  checkLinks({ peers }: NetworkPlan, peerId: string): void {
    const fingerprint = peers.find(({ peer_id }) => peer_id === peerId)?.pegasus?.tls_fingerprint;
    if (fingerprint !== undefined) this.running?.checkLinks?.(fingerprint);
  }

  probe(...flow: Parameters<Pegasus["probe"]>): ReturnType<Pegasus["probe"]> {
    return this.running?.probe(...flow) ?? Promise.resolve({ type: "no_link", reason: faultText(NOT_RUNNING) });
  }

  /** Without `remove`, the workers keep their open flows for the next data plane. */
  async stop(remove: boolean): Promise<void> {
    await (remove
      ? this.running?.stop(PEGASUS_CONTROL_TIMING.drainMs)
      : this.running?.leave(PEGASUS_CONTROL_TIMING.drainMs));
  }
}
