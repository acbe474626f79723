import { OBSERVER_TIMING } from "../../base/timing/report.ts";
import type { HostAccess, KernelReport } from "../../kernel/reconcile/reconciler.ts";
import { type HostFault, hostFaultOf, type ScopedFault } from "../../plan/contract/inspection.ts";
import type { NetworkPlan, Observation } from "../../plan/contract/plan.ts";
import { ConflictMonitor, type ConflictMonitorOptions } from "../diagnose/find-conflicts.ts";
import { healthFaults, readHostHealth } from "../diagnose/host-health.ts";
import { lostReplyFaults } from "../diagnose/lost-replies.ts";
import { connectionLoopFaults, packetLoopFaults } from "../diagnose/routing-loops.ts";
import { excessFaults, faultsFrom } from "./faults.ts";
import { observationFrom } from "./observation.ts";
import type { Observed, PegasusReport } from "./service-state.ts";

/** Repeats a search only if its last result is older than `maxAgeMs`. */
class CachedFaults {
  readonly #maxAgeMs: number;
  #last: { readonly atMs: number; readonly faults: Promise<ScopedFault[]> } | undefined;

  constructor(maxAgeMs: number) {
    this.#maxAgeMs = maxAgeMs;
  }

  get(search: () => Promise<ScopedFault[]>): Promise<ScopedFault[]> {
    if (this.#last === undefined || performance.now() - this.#last.atMs > this.#maxAgeMs)
      this.#last = { atMs: performance.now(), faults: search() };
    return this.#last.faults;
  }
}

/** Turns the reports of the kernel and of Pegasus into the agent's view: the states of services, and the faults behind them. */
export class Observer {
  readonly #options: ConflictMonitorOptions & HostAccess;
  readonly #conflicts: ConflictMonitor;
  #last: Observed | undefined;
  readonly #health = new CachedFaults(OBSERVER_TIMING.healthEveryMs);
  readonly #replies = new CachedFaults(OBSERVER_TIMING.repliesEveryMs);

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
      last.pegasus.type === "running" ? connectionLoopFaults(last.plan, last.pegasus.counters.services, last.now) : [];
    const excessClients = last.pegasus.type === "running" ? last.pegasus.counters.excessClients : undefined;
    const replies = await this.#replies.get(() => lostReplyFaults(last.kernel.desired.routedLans, this.#options));
    const others = [
      ...loops,
      ...replies,
      ...(await this.#healthFaults()),
      ...excessFaults(excessClients ?? [], last.now),
    ];
    return [...faultsFrom(last), ...others.map((found) => hostFaultOf(found))];
  }

  #healthFaults(): Promise<ScopedFault[]> {
    const { setCounters, sysctls, state } = this.#options;
    return this.#health.get(async () => [
      ...packetLoopFaults(setCounters),
      ...healthFaults(await readHostHealth(sysctls, state.path)),
    ]);
  }
}
