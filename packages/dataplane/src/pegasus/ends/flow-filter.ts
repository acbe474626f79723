import { fault } from "@arctic/core/faults";
import { PROTOCOLS } from "@arctic/core/match";
import { decide, refusalOf, refused, type Verdict } from "../../plan/contract/decide.ts";
import type { SiteReport } from "../../plan/contract/gateway-report.ts";
import { type HostFacts, hostFactsOf } from "../../plan/contract/host-facts.ts";
import { RouteTable } from "../../plan/contract/route-table.ts";
import type { PegasusPlan } from "../contract.ts";
import type { OpenRequest } from "../frames/frame.ts";
import type { HostAddresses } from "./host-addresses.ts";

/** Checks that a flow comes from the peer of the leg that it names, and then asks for the verdict. */

/**
 * @param linkFingerprint the fingerprint of the certificate with which the peer authenticated on the link.
 * @param site the state of the host to assume. By default, the state in the plan.
 */
export type FlowFilter = (request: OpenRequest, linkFingerprint: string, site?: SiteReport) => Verdict;

export function createFlowFilter(plan: PegasusPlan, addresses: HostAddresses): FlowFilter {
  const table = new RouteTable(plan);
  const factsBySite = new Map<SiteReport | undefined, HostFacts>();
  const fingerprintByPeer = new Map(plan.peers.map(({ peerId, tlsFingerprint }) => [peerId, tlsFingerprint]));
  return (request, linkFingerprint, site = plan.site) => {
    const { serviceId, byInterface, transparent, source, destination } = request;
    const host = factsBySite.get(site) ?? { ...factsOf(plan, site), ...addresses };
    factsBySite.set(site, host);
    const [leg] = table.legsBy(serviceId);
    if (leg === undefined) return refused(fault("service_unknown", { via: serviceId }));
    if (fingerprintByPeer.get(leg.peerId) !== linkFingerprint)
      return refused(fault("wrong_peer", { expected_id: leg.peerId }), leg);
    if (transparent !== leg.fullyTransparent)
      return refused(refusalOf(leg) ?? fault("transparency_differs", { via: serviceId }), leg);
    const flow = {
      source: source.address,
      destination: destination.address,
      protocol: PROTOCOLS.tcp,
      port: destination.port,
    };
    return decide(table, { ...flow, from: { serviceId, byInterface } }, host);
  };
}

export const factsOf = (plan: PegasusPlan, site = plan.site): HostFacts => ({
  ...hostFactsOf({ ...site, exit_policy: plan.exitPolicy }),
  clusterPorts: plan.clusterPorts,
});
