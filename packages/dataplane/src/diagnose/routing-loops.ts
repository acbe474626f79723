import type { NetworkPlan } from "../contract/plan.ts";
import type { PegasusServiceCounters } from "../pegasus/contract.ts";
import type { Finding } from "./conflict-findings.ts";

/** After this time without a further connection, a loop counts as repaired. */
const REPORTED_MS = 10 * 60_000;

/** Names the routing loops that this host's entries have seen. Pure. */
export function loopFindings(plan: NetworkPlan, counters: readonly PegasusServiceCounters[], nowMs: number): Finding[] {
  return counters.flatMap(({ serviceId, lastLoop }): Finding[] => {
    const service = plan.services.find(({ service_id }) => service_id === serviceId);
    if (service === undefined || lastLoop === undefined || nowMs - lastLoop.at > REPORTED_MS) return [];
    const exit = plan.peers.find(({ peer_id }) => peer_id === service.peer_id)?.name ?? service.peer_id;
    const text =
      `service ${service.name}: routing loop: at ${new Date(lastLoop.at).toISOString()}, a connection to ${lastLoop.text} ` +
      `went to ${exit} and came back. Narrow the services' routes to the networks that each site has, ` +
      "or give a site's router an unreachable route for the rest";
    return [{ part: "route", serviceId, text }];
  });
}
