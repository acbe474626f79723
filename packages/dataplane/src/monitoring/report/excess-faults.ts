import { type Fault, fault } from "@arctic/core/faults";
import { EXCESS_FAULTS_TIMING } from "../../base/timing/report.ts";
import { ATTEMPT_RATE, type ExcessClient } from "../../plan/contract/excess.ts";

/** Reports the clients that exceed their share of Pegasus. */

/** One fault for each client. Pure. */
export function excessFaults(clients: readonly ExcessClient[], nowMs: number): Fault<"client_over_share">[] {
  const byAddress = [...Map.groupBy(clients, ({ address }) => address)].sort(([a], [b]) => a.localeCompare(b));
  return byAddress.flatMap(([address, reports]) => {
    const lastAt = Math.max(...reports.map(({ at }) => at));
    if (nowMs - lastAt > EXCESS_FAULTS_TIMING.reportedMs) return [];
    // Prefer a worker's reason, because the kernel's samples do not say why it diverts a client.
    const counted = reports.findLast(
      ({ resource, at }) => resource !== "rate" && lastAt - at <= EXCESS_FAULTS_TIMING.reportedMs,
    );
    const cause = counted?.resource ?? "rate";
    if (cause !== "rate") return fault("client_over_share", { cause, client: address });
    return fault("client_over_share", { cause, client: address, per_second: String(ATTEMPT_RATE.perSecond) });
  });
}
