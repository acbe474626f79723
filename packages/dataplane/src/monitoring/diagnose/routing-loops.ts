import { fault } from "@arctic/core/faults";
import { addressFromBytes, formatAddress } from "../../base/addresses/cidr.ts";
import type { SetCounters } from "../../base/linux/netlink/set-counters.ts";
import { ROUTING_LOOPS_TIMING } from "../../base/timing/diagnose.ts";
import type { PegasusServiceCounters } from "../../pegasus/contract.ts";
import { type ScopedFault, stopping } from "../../plan/contract/inspection.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import { NFT_TABLE } from "../../plan/desired/names.ts";
import { routingLoopSet } from "../../plan/gateway/ruleset/forward-checks.ts";
import { FAMILIES } from "../../plan/nftables/nft-objects.ts";

/** Reports the destinations for which packets from this host's own LANs have come back from another site. */
export function packetLoopFaults(setCounters: SetCounters): ScopedFault[] {
  const destinations = FAMILIES.flatMap((family) => setCounters(NFT_TABLE, routingLoopSet(family)))
    .flatMap(({ key }) => addressFromBytes(key) ?? [])
    .map(formatAddress);
  if (destinations.length === 0) return [];
  return [stopping("route", fault("routing_loop", { cause: "packets", destinations: destinations.join(", ") }))];
}

/** Reports the routing loops that this host's entries have detected. Pure. */
export function connectionLoopFaults(
  plan: NetworkPlan,
  counters: readonly PegasusServiceCounters[],
  nowMs: number,
): ScopedFault[] {
  return counters.flatMap(({ serviceId, lastLoop }): ScopedFault[] => {
    const service = plan.services.find(({ service_id }) => service_id === serviceId);
    if (service === undefined || lastLoop === undefined || nowMs - lastLoop.at > ROUTING_LOOPS_TIMING.reportedMs)
      return [];
    const exit = plan.peers.find(({ peer_id }) => peer_id === service.peer_id)?.name ?? service.peer_id;
    const found = fault("routing_loop", {
      cause: "connection",
      service: service.name,
      at: new Date(lastLoop.at).toISOString(),
      destination: lastLoop.text,
      peer_name: exit,
    });
    return [stopping("route", found, serviceId)];
  });
}
