import type { AccessStatus, Peer } from "@arctic/client/schema";
import { isDown, legNameInto, type StateReport } from "@arctic/controlplane/agent";
import type { PeerId, PeerView } from "@arctic/core";
import { isOutdated } from "@arctic/core/access";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { stateReportOfPeer } from "../../peer/state-report.ts";
import { dataplaneFaults } from "../problems/own-faults.ts";

/** The state of another peer: `left` or `revoked`, or else whether this peer reaches it. */
export function stateOfPeer(view: PeerView): Peer["state"] {
  return view.standing === "left" || view.standing === "revoked" ? view.standing : view.reachability;
}

/** The state of the answering peer. */
export function ownState({ node }: LocalPeer): Peer["state"] {
  const { standing } = node.cluster;
  return standing === "left" || standing === "revoked" ? standing : "connected";
}

/** Returns the fault of a gateway's networks if the gateway reports that its kernel does not follow its plan. */
export function planFaultOf(peer: LocalPeer, id: PeerId): Fault | undefined {
  const faults = id === peer.identity.peerId ? dataplaneFaults(peer) : stateReportOfPeer(peer, id)?.faults;
  const found = faults?.find(({ code }) => code === "plan_refused" || code === "dataplane_down");
  if (found === undefined) return undefined;
  const gateway = peer.nameOf(id) || id;
  const { cause } = found.facts;
  if (cause === "starting" || cause === "socket_closed") return fault("network_refused", { cause, gateway });
  const error = faultText(found);
  return fault("network_refused", {
    cause: found.code === "plan_refused" ? "plan_refused" : "unreachable",
    gateway,
    error,
  });
}

/** Returns the peers whose agent is down, but whose data plane still answers some peer that is up. */
export function peersWithoutAgent(peer: LocalPeer): Set<string> {
  const up = [peer.identity.peerId, ...peer.otherMembers().flatMap((view) => (isDown(view) ? [] : view.peerId))];
  return new Set(up.flatMap((id) => stateReportOfPeer(peer, id)?.without_agent ?? []));
}

/**
 * Returns the best state of the paths into each of this host's networks, keyed by the network's first name. A network that
 * only opens connections has the state of the paths out of it. Paths to and from sites that are down are ignored.
 */
export function ownNetworkStates(peer: LocalPeer): NonNullable<StateReport["networks"]> {
  const { identity, dataplane, node, policy } = peer;
  const { access, rules } = policy;
  const legs = dataplane.planned.filter(({ is_filtered, peer_id }) => {
    const view = is_filtered ? node.peers.get(peer_id as PeerId) : undefined;
    return view?.standing === "member" && !isDown(view);
  });
  const { entry = [], exit = [] } = Object.groupBy(legs, ({ role }) => role);
  const exitsByName = Map.groupBy(exit, ({ name }) => name);
  const isClient = (network: string): boolean =>
    rules.some((rule) =>
      access.resolve(rule).from.some(({ networks }) => networks.some(({ name }) => name === network)),
    );
  const own = access.networks.filter(({ peer_ids }) => peer_ids.includes(identity.peerId));
  return Object.fromEntries(
    own.flatMap(({ name, first_name = name, device }) => {
      const used = exitsByName.get(legNameInto(name)) ?? (device === undefined && isClient(name) ? entry : []);
      const seen = used.map(({ service_id }) => dataplane.observationOf(service_id)?.state);
      const best = BEST_FIRST.find((state) => seen.includes(state));
      return best === undefined ? [] : [[first_name, best]];
    }),
  );
}

export const BEST_FIRST = ["active", "degraded", "inactive"] as const;

/** Returns the other agents that are too old to carry traffic. */
export function outdatedPeers(peer: LocalPeer): AccessStatus["outdated_peers"] {
  return peer
    .otherMembers()
    .filter(({ peerId }) => isOutdated(peer.bodyOf(peerId)))
    .map(({ peerId }) => ({ peer_id: peerId, name: peer.nameOf(peerId) }));
}
