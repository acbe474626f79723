import { addressFromBytes, formatAddress } from "../addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { routingLoopSet } from "../gateway/ruleset/forward-checks.ts";
import type { SetCounters } from "../linux/netlink/set-counters.ts";
import { FAMILIES } from "../nftables/nft-objects.ts";
import type { PegasusServiceCounters } from "../pegasus/contract.ts";
import { NFT_TABLE } from "../planning/names.ts";
import type { Finding } from "./conflict-findings.ts";

/** A loop counts as fixed after this long without another looping connection. */
const REPORTED_MS = 10 * 60_000;

const ADVICE =
  "Narrow the services' routes to the networks that each site has, or give a site's router an unreachable route for the rest";

/** Reports the destinations for which packets from this host's own LANs have come back from another site. */
export function packetLoopFindings(setCounters: SetCounters): Finding[] {
  const destinations = FAMILIES.flatMap((family) => setCounters(NFT_TABLE, routingLoopSet(family)))
    .flatMap(({ key }) => addressFromBytes(key) ?? [])
    .map(formatAddress);
  const text = `routing loop: packets of this site to ${destinations.join(", ")} went to another site and came back. ${ADVICE}`;
  return destinations.length === 0 ? [] : [{ code: "routing_loop", severity: "error", part: "route", text }];
}

/** Reports the routing loops that this host's entries have detected. Pure. */
export function connectionLoopFindings(
  plan: NetworkPlan,
  counters: readonly PegasusServiceCounters[],
  nowMs: number,
): Finding[] {
  return counters.flatMap(({ serviceId, lastLoop }): Finding[] => {
    const service = plan.services.find(({ service_id }) => service_id === serviceId);
    if (service === undefined || lastLoop === undefined || nowMs - lastLoop.at > REPORTED_MS) return [];
    const exit = plan.peers.find(({ peer_id }) => peer_id === service.peer_id)?.name ?? service.peer_id;
    const text =
      `service ${service.name}: routing loop: at ${new Date(lastLoop.at).toISOString()}, a connection to ${lastLoop.text} ` +
      `went to ${exit} and came back. ${ADVICE}`;
    return [{ code: "routing_loop", severity: "error", part: "route", serviceId, text }];
  });
}
