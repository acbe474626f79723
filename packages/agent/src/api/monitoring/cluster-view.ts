import type { LocalPeer } from "../../peer/local-peer.ts";
import type { ClusterView } from "../../problems/cluster-problems.ts";
import { accessStatusOf } from "../policy/approvals.ts";
import { deviceFrom } from "../policy/devices.ts";
import { networkFrom, ruleFrom, sceneOf } from "../policy/networks.ts";
import type { ApiContext } from "../resources/context.ts";
import { allPeers } from "../resources/peers.ts";
import { liveServices, serviceStates } from "../resources/service-records.ts";
import { serviceFrom } from "../resources/services.ts";

/** The whole cluster as this peer sees it: the input of `problemsOf`. */
export function clusterViewOf(peer: LocalPeer, context: Pick<ApiContext, "tickets" | "clock">): ClusterView {
  const scene = sceneOf(peer, context);
  const stateOf = serviceStates(peer);
  return {
    peers: allPeers(peer),
    networks: peer.policy.networks.map((network) => networkFrom(scene, network)),
    rules: peer.policy.rules.map((rule) => ruleFrom(scene, rule)),
    services: liveServices(peer).map((record) => serviceFrom(peer, record, stateOf)),
    devices: peer.policy.devices.map((device) => deviceFrom(peer, device, context.clock.now())),
    access: accessStatusOf(peer),
  };
}
