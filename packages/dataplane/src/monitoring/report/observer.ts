import { OBSERVER_TIMING } from "../../base/timing/report.ts";
import type { HostAccess, KernelReport } from "../../kernel/reconcile/reconciler.ts";
import { type Finding, type HostFault, hostFaultOf } from "../../plan/contract/inspection.ts";
import type { NetworkPlan, Observation } from "../../plan/contract/plan.ts";
import { ConflictMonitor, type ConflictMonitorOptions } from "../diagnose/find-conflicts.ts";
import { healthFindings, readHostHealth } from "../diagnose/host-health.ts";
import { lostReplyFindings } from "../diagnose/lost-replies.ts";
import { connectionLoopFindings, packetLoopFindings } from "../diagnose/routing-loops.ts";
import { excessFaults, faultsFrom } from "./faults.ts";
import { observationFrom } from "./observation.ts";
import type { Observed, PegasusReport } from "./service-state.ts";

/** Repeats a search only if its last result is older than `maxAgeMs`. */
class CachedFindings {
  readonly #maxAgeMs: number;
  #last: { readonly atMs: number; readonly findings: Promise<Finding[]> } | undefined;

  constructor(maxAgeMs: number) {
    this.#maxAgeMs = maxAgeMs;
  }

  get(search: () => Promise<Finding[]>): Promise<Finding[]> {
    if (this.#last === undefined || performance.now() - this.#last.atMs > this.#maxAgeMs)
      this.#last = { atMs: performance.now(), findings: search() };
    return this.#last.findings;
  }
}

/** Turns the reports of the kernel and of Pegasus into the agent's view: the states of services, and the faults behind them. */
export class Observer {
  readonly #options: ConflictMonitorOptions & HostAccess;
  readonly #conflicts: ConflictMonitor;
  #last: Observed | undefined;
  readonly #health = new CachedFindings(OBSERVER_TIMING.healthEveryMs);
  readonly #replies = new CachedFindings(OBSERVER_TIMING.repliesEveryMs);

  constructor(options: ConflictMonitorOptions & HostAccess) {
    this.#options = options;
    this.#conflicts = new ConflictMonitor(options);
  }

  /** Looks for conflicts with other programs, if the host has changed or the last search is old. */
  searchConflicts(plan: NetworkPlan, kernel: KernelReport): Promise<void> {
    return this.#conflicts.update({ plan, ...kernel });
  }

  observe(plan: NetworkPlan, kernel: KernelReport, pegasus: PegasusReport): Observation {
    const conflicts = this.#conflicts.standing(pegasus.type === "running" ? pegasus.counters.services : []);
    this.#last = { plan, kernel, pegasus, conflicts, now: Date.now() };
    return observationFrom(plan, kernel, pegasus, this.#last.now, conflicts);
  }

  /** The faults from the last observation, and the faults of the host's resources. */
  async faults(): Promise<HostFault[]> {
    const last = this.#last;
    if (last === undefined) return [];
    const loops =
      last.pegasus.type === "running"
        ? connectionLoopFindings(last.plan, last.pegasus.counters.services, last.now)
        : [];
    const excessClients = last.pegasus.type === "running" ? last.pegasus.counters.excessClients : undefined;
    const replies = await this.#replies.get(() => lostReplyFindings(last.kernel.desired.routedLans, this.#options));
    const others = [
      ...loops,
      ...replies,
      ...(await this.#healthFindings()),
      ...excessFaults(excessClients ?? [], last.now),
    ];
    return [...faultsFrom(last), ...others.map((found) => hostFaultOf(found))];
  }

  #healthFindings(): Promise<Finding[]> {
    const { setCounters, sysctls, state } = this.#options;
    return this.#health.get(async () => [
      ...packetLoopFindings(setCounters),
      ...healthFindings(await readHostHealth(sysctls, state.path)),
    ]);
  }
}
