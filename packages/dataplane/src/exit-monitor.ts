import type { ExitReport, ExitReports } from "./contract/exit-report.ts";
import type { KernelReport } from "./reconcile/reconciler.ts";

/**
 * Tracks the state of exits: those that its services lead to, as Pegasus sees them, and its own, as the kernel's
 * links show them.
 */
export class ExitMonitor {
  #reports: ExitReports = new Map();
  #lostServiceIds: ReadonlySet<string> = new Set();

  get reports(): ExitReports {
    return this.#reports;
  }

  /** This host's exit services whose networks it cannot reach. */
  get lostServiceIds(): ReadonlySet<string> {
    return this.#lostServiceIds;
  }

  take(reports: readonly ExitReport[]): void {
    this.#reports = new Map(reports.map((report) => [report.peerId, report]));
  }

  /** Returns whether other services than before have lost their networks. */
  observe({ desired }: KernelReport): boolean {
    const before = this.#lostServiceIds;
    const lost = desired.faults.flatMap(({ part, serviceId }) => (part === "exit" ? [serviceId] : []));
    this.#lostServiceIds = new Set(lost);
    return before.size !== this.#lostServiceIds.size || lost.some((serviceId) => !before.has(serviceId));
  }
}
