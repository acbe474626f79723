import { fault } from "@arctic/core/faults";
import { PROTOCOLS } from "@arctic/core/match";
import { decide, refusalOf, refused, type Verdict } from "../../contract/decide.ts";
import { type HostFacts, hostFactsOf } from "../../contract/gateway-report.ts";
import { RouteTable } from "../../contract/route-table.ts";
import type { PegasusPlan } from "../contract.ts";
import type { OpenRequest } from "../flows/frame.ts";
import type { HostAddresses } from "./host-addresses.ts";

/** Checks that a flow comes from the peer of the leg that it names, and then asks for the verdict. */

/** @param linkFingerprint the fingerprint of the certificate with which the peer authenticated on the link. */
export type FlowFilter = (request: OpenRequest, linkFingerprint: string) => Verdict;

export function createFlowFilter(plan: PegasusPlan, addresses: HostAddresses): FlowFilter {
  const table = new RouteTable(plan);
  const host = { ...factsOf(plan), ...addresses };
  const fingerprintByPeer = new Map(plan.peers.map(({ peerId, tlsFingerprint }) => [peerId, tlsFingerprint]));
  return ({ serviceId, byInterface, transparent, source, destination: { address, port } }, linkFingerprint) => {
    const [leg] = table.legsBy(serviceId);
    if (leg === undefined) return refused(fault("service_unknown", { via: serviceId }));
    if (fingerprintByPeer.get(leg.peerId) !== linkFingerprint)
      return refused(fault("wrong_peer", { expected_id: leg.peerId }), leg);
    if (transparent !== leg.fullyTransparent)
      return refused(refusalOf(leg) ?? fault("transparency_differs", { via: serviceId }), leg);
    const flow = { source: source.address, destination: address, protocol: PROTOCOLS.tcp, port };
    return decide(table, { ...flow, from: { serviceId, byInterface } }, host);
  };
}

export const factsOf = ({ site, exitPolicy, clusterPorts }: PegasusPlan): HostFacts => ({
  ...hostFactsOf({ ...site, exit_policy: exitPolicy }),
  clusterPorts,
});
