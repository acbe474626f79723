import type { ClusterView } from "@arctic/controlplane";
import { deviceFrom, domainFrom, liveServices, ruleFrom, serverFrom } from "@arctic/controlplane/agent";
import type { Policy } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { accessStatusOf } from "../policy/approvals.ts";
import { networkFrom, sceneOf } from "../policy/networks.ts";
import type { ApiContext } from "../resources/context.ts";
import { allPeers } from "../resources/peers.ts";
import { serviceStates } from "../resources/service-records.ts";
import { serviceFrom } from "../resources/services.ts";

/**
 * Returns the lists that the API would return to an administrator now. The agent computes its lists of problems from
 * this view. It has only the servers with a fault, because a cluster may have thousands.
 * @param enrolled the enrolled devices to include. For the same reason, the default is those with a fault.
 */
export function clusterViewOf(
  peer: LocalPeer,
  context: Pick<ApiContext, "tickets" | "clock">,
  enrolled: Policy["allDevices"] = faultyEnrolledDevices(peer, context.clock.now()),
): ClusterView {
  const scene = sceneOf(peer, context);
  const stateOf = serviceStates(peer);
  const now = context.clock.now();
  const { policy } = peer;
  const { networks, rules, devices, servers, domains } = policy;
  return {
    peers: allPeers(peer),
    networks: networks.toSorted(byName).map((network) => networkFrom(scene, network)),
    rules: rules.map((rule) => ruleFrom(scene, rule)),
    services: liveServices(peer)
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
      .map((record) => serviceFrom(peer, record, stateOf)),
    devices: [...devices, ...enrolled].toSorted(byName).map((device) => deviceFrom(peer, device, now)),
    servers: servers.filter((one) => policy.access.flawOfServer(one)).map((server) => serverFrom(policy, server)),
    domains: domains.map((domain) => domainFrom(policy, domain, scene.gateways)),
    access: accessStatusOf(peer),
  };
}

/** Apart from conflicts, devices with the same gateways have the same faults, so one of them is examined. */
function faultyEnrolledDevices(peer: LocalPeer, now: number): Policy["allDevices"] {
  const { allDevices, access, sessions } = peer.policy;
  const isFaultyByGateways = new Map<string, boolean>();
  return allDevices.filter((device) => {
    if (device.person === undefined) return false;
    if (access.conflictFacts(device.name) !== undefined) return true;
    const key = `${device.peer_id} ${sessions.gatewayOf(device)}`;
    if (!isFaultyByGateways.has(key)) isFaultyByGateways.set(key, deviceFrom(peer, device, now).problem !== undefined);
    return isFaultyByGateways.get(key);
  });
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1;
}
