import type { Network } from "@arctic/client/schema";
import { addressBesideRouter } from "@arctic/controlplane";
import {
  etagFor,
  existing,
  gatewaysIn,
  isDown,
  type RuleScene,
  ruleFrom,
  serviceIdsInto,
} from "@arctic/controlplane/agent";
import type { PeerId, ServiceId } from "@arctic/core";
import { type Authored, faultsOf, type Network as NetworkValue, whyNotCarried } from "@arctic/core/access";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { presenceOf } from "../../peer/presence.ts";
import { stateReportOfPeer } from "../../peer/state-report.ts";
import { deletionOf, enactChange } from "../changes/single.ts";
import { pageOf } from "../http/page.ts";
import { type ApiContext, type Handlers, reply } from "../resources/context.ts";
import { BEST_FIRST, peersWithoutAgent, planFaultOf } from "../resources/peer-state.ts";
import { openTickets } from "../tickets/open-tickets.ts";

export const networkHandlers: Pick<
  Handlers,
  "listNetworks" | "putNetwork" | "deleteNetwork" | "listRules" | "putRule" | "deleteRule"
> = {
  listNetworks: ({ peer, query, context }) => {
    const sorted = peer().policy.networks.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const { items, ...next } = pageOf(sorted, ({ name }) => name, query);
    const scene = sceneOf(peer(), context);
    return reply({ networks: items.map((network) => networkFrom(scene, network)), ...next });
  },
  putNetwork: (call) => {
    const peer = call.peer();
    const { name = call.params.name } = call.body;
    enactChange(call, { type: "network", name: call.params.name, value: call.body });
    return reply(networkFrom(sceneOf(peer, call.context), existing("network", name, peer.policy.networks)));
  },
  deleteNetwork: deletionOf("network"),
  listRules: ({ peer, query, context }) => {
    const { items, ...next } = pageOf(peer().policy.rules, ({ name }) => name, query);
    const scene = sceneOf(peer(), context);
    return reply({ rules: items.map((rule) => ruleFrom(scene, rule)), ...next });
  },
  putRule: (call) => {
    const { name } = call.params;
    enactChange(call, { type: "rule", name, value: call.body });
    return reply(ruleFrom(sceneOf(call.peer(), call.context), existing("rule", name, call.peer().policy.rules)));
  },
  deleteRule: deletionOf("rule"),
};

/** The context that all items of a list share. */
interface Scene extends RuleScene {
  readonly peer: LocalPeer;
  readonly planFaults: (gateway: PeerId) => Fault | undefined;
  /** The gateways that may be up or down. */
  readonly unknown: ReadonlySet<PeerId>;
}

export function sceneOf(peer: LocalPeer, { tickets, clock }: Pick<ApiContext, "tickets" | "clock">): Scene {
  const invited = new Set(openTickets(peer, tickets, clock.now()).tickets.map(({ id }) => id));
  const { unknown } = presenceOf(peer);
  const planFaults = (id: PeerId) => (hasCurrentReport(peer, unknown, id) ? planFaultOf(peer, id) : undefined);
  return { peer, gateways: gatewaysIn(peer.planSource()), invited, planFaults, unknown, now: clock.now() };
}

/** The last report of a peer is outdated if the peer is down, or may be down. */
function hasCurrentReport(peer: LocalPeer, unknown: Scene["unknown"], id: PeerId): boolean {
  const view = peer.node.peers.get(id);
  return view === undefined || !(isDown(view) || unknown.has(id));
}

export function networkFrom(scene: Scene, network: NetworkValue & Authored): Network {
  const { peer, gateways } = scene;
  const conflictFacts = peer.policy.access.conflictFacts(network.name);
  const conflict = conflictFacts && fault("network_conflict", conflictFacts);
  const lasting = conflict ? faultText(conflict) : network.peer_ids.map((id) => gateways(id).problem).find(Boolean);
  const refused_by = lasting ? [] : network.peer_ids.filter((id) => faultsOf(network, gateways(id)).length > 0);
  const problem = lasting ?? refused_by.flatMap((id) => faultsOf(network, gateways(id))).join("; ");
  const faults = conflict ? [conflict] : gatewayFaults(scene, network);
  const route_via = addressBesideRouter(network, gateways);
  return {
    ...network,
    peer_ids: [...network.peer_ids],
    groups: [...network.groups],
    etag: etagFor(peer.policy, network),
    ...(problem && { problem }),
    ...(refused_by.length > 0 && { refused_by }),
    ...(route_via && { route_via }),
    ...stateOf(peer, network),
    faults,
    overall_state: faults.some(({ code }) => code !== "network_degraded") ? "inactive" : overallState(scene, network),
  };
}

/**
 * Returns the faults of a network's gateways. A network with another working gateway is only degraded. Hosts with an
 * open ticket are ignored.
 */
function gatewayFaults({ gateways, invited, planFaults }: Scene, network: NetworkValue): Fault[] {
  const expected = network.peer_ids.filter((id) => !invited.has(id));
  const found = expected.flatMap((peer_id) => {
    const one = whyNotCarried(network, gateways(peer_id)) ?? planFaults(peer_id);
    return one === undefined ? [] : { code: one.code, facts: { ...one.facts, peer_id } };
  });
  return found.length === expected.length ? found : found.map(({ facts }) => ({ code: "network_degraded", facts }));
}

function overallState({ peer, unknown }: Scene, network: NetworkValue): Network["overall_state"] {
  const { name, first_name = name, peer_ids } = network;
  const up = peer_ids.filter((id) => hasCurrentReport(peer, unknown, id));
  if (up.length === 0 && peer_ids.some((id) => unknown.has(id))) return undefined;
  if (up.length === 0) return peer_ids.some((id) => peersWithoutAgent(peer).has(id)) ? "degraded" : "inactive";
  const states = up.map((id) => stateReportOfPeer(peer, id)?.networks?.[first_name]);
  return BEST_FIRST.find((state) => states.includes(state));
}

/** The best state of this peer's services into the network. */
function stateOf(peer: LocalPeer, network: NetworkValue): Pick<Network, "state" | "reason"> {
  const self: PeerId = peer.identity.peerId;
  if (network.peer_ids.includes(self)) return { state: "local" };
  const ids = serviceIdsInto(network, self);
  const stopped = planFaultOf(peer, self);
  if (stopped !== undefined && peer.dataplane.planned.some(({ service_id }) => ids.includes(service_id as ServiceId)))
    return { state: "inactive", reason: faultText(stopped) };
  const seen = ids.flatMap((id) => peer.dataplane.observationOf(id) ?? []);
  const { state = "unknown", reason } =
    BEST_FIRST.flatMap((wanted) => seen.filter((one) => one.state === wanted))[0] ?? {};
  return { state, ...(reason === undefined ? {} : { reason }) };
}
