import { ATTEMPT_RATE, type ExcessClient, type SharedResource } from "../contract/excess.ts";
import type { HostFault } from "../contract/inspection.ts";

/** Reports the clients that exceed their share of Pegasus. */

/** A client is reported for this long after it last exceeded its share. */
const REPORTED_MS = 60_000;

const FINDINGS: Readonly<Record<SharedResource, string>> = {
  rate: `has tried over ${ATTEMPT_RATE.perSecond} TCP connections a second, as a scan does`,
  attempts: "has had more than its share of unanswered TCP connections, as a scan does",
  accept_queue: "has opened TCP connections faster than the proxy accepts them",
  descriptors: "has held more than its share of open TCP connections",
  memory: "has had more than its share of data waiting for slow readers",
};

const CONSEQUENCE = "Its new connections bypass the proxy, or are refused if the other gateway is too old for that";

/** One fault for each client. Pure. */
export function excessFaults(clients: readonly ExcessClient[], nowMs: number): HostFault[] {
  const byAddress = [...Map.groupBy(clients, ({ address }) => address)].sort(([a], [b]) => a.localeCompare(b));
  return byAddress.flatMap(([address, reports]): HostFault[] => {
    const lastAt = Math.max(...reports.map(({ at }) => at));
    if (nowMs - lastAt > REPORTED_MS) return [];
    // Prefer a worker's reason, because the kernel's samples do not say why it diverts a client.
    const counted = reports.findLast(({ resource, at }) => resource !== "rate" && lastAt - at <= REPORTED_MS);
    const detail = `the client ${address} ${FINDINGS[counted?.resource ?? "rate"]} within the last minute. ${CONSEQUENCE}`;
    return [{ code: "client_over_share", detail }];
  });
}
