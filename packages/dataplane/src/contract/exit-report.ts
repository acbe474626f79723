import type { RoutedService } from "./match.ts";
import type { PlanService } from "./plan.ts";

/** An entry's view of the host at the other end of its services. */
export interface ExitReport {
  readonly peerId: string;
  readonly isAnswering: boolean;
  /** It changes only if the path's round-trip time has doubled or halved, so that services do not alternate. */
  readonly roundTripMs: number;
  /** Services whose networks the exit says it cannot reach. */
  readonly lostServiceIds: readonly string[];
}

/** By peer id. An exit without a report counts as usable. */
export type ExitReports = ReadonlyMap<string, ExitReport>;

/** The values that decide between this service and others for the same networks. */
export function exitStateOf(
  service: Pick<PlanService, "service_id" | "peer_id" | "refuse">,
  reports: ExitReports,
): Pick<RoutedService, "isOut" | "roundTripMs"> {
  const report = reports.get(service.peer_id);
  const isLost = report !== undefined && (!report.isAnswering || report.lostServiceIds.includes(service.service_id));
  return { isOut: isLost || service.refuse !== undefined, roundTripMs: report?.roundTripMs ?? 0 };
}
