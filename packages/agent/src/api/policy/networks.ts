import { type Network, type Rule, valueOfNetwork, valueOfRule } from "@arctic/client/schema";
import { networkStatements, ruleStatements, type SigningFacts } from "@arctic/client/signing";
import { canonicalJson, type PeerId, type ServiceId } from "@arctic/core";
import {
  type Authored,
  accessFrom,
  capabilitiesOf,
  faultsOf,
  faultsOfRule,
  firstNames,
  firstNamesFor,
  type Gateways,
  isMappable,
  lanNameOf,
  MOST,
  type Network as NetworkValue,
  obstaclesTo,
  overlaps,
  type Rule as RuleValue,
  usualRange,
  whyNotCarried,
  withNames,
} from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { forbiddenKindOf } from "@arctic/dataplane";
import { withDetail } from "../../compat/fault-detail.ts";
import { serviceIdsInto } from "../../network/plan-from-access.ts";
import { gatewaysIn } from "../../network/plan-from-registry.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { jsonFromBody } from "../../peer/own-record.ts";
import { presenceOf, stateReportOfPeer } from "../../peer/presence.ts";
import { isDown } from "../../peer/state-report.ts";
import { enact, enactAll, needsWrite } from "../access/enact.ts";
import { checkConditions, etagOf } from "../http/conditions.ts";
import { pageOf } from "../http/page.ts";
import { Problem } from "../http/problem.ts";
import { type ApiContext, type Call, type Handlers, reply } from "../resources/context.ts";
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
    const { tickets } = call.context;
    const { name = call.params.name } = call.body;
    const value = valueOfNetwork(call.body);
    const before = current(call, "network", peer.policy.networks);
    if (call.body.name !== undefined) existing("network", call.params.name, peer.policy.networks);
    const naming = namingFor(peer, name, before);
    const first_name = naming?.first_name ?? before?.first_name;
    checkNetwork(call, { name, first_name, ...value }, before);
    const invited = tickets.ofHosts.find(({ peer_id }) => value.peer_ids.every((id) => id === peer_id));
    const is_unchanged = !needsWrite(peer, `network:${first_name ?? name}`, before && signedPartOf(before), value);
    const ends_with_ticket = invited !== undefined && !is_unchanged;
    const facts = { typed: typedIn(peer, [call.params.name]), naming, is_unchanged, ends_with_ticket };
    const endings = enactAll(call, networkStatements(call.params.name, call.body, facts), facts);
    if (invited !== undefined) tickets.addEndings(invited.peer_id, endings);
    return reply(networkFrom(sceneOf(peer, call.context), existing("network", name, peer.policy.networks)));
  },
  deleteNetwork: (call) => {
    const { networks, rules } = call.peer().policy;
    current(call, "network", networks);
    const { name } = existing("network", call.params.name, networks);
    // Refuse while rules name the network: a later network with this name would inherit their access.
    const naming = rules.filter(({ from, to }) => [...from, ...to].includes(name)).map((rule) => rule.name);
    if (naming.length > 0)
      throw new Problem(
        "CONFLICT",
        `rules still refer to the network ${name}: first change or delete ${naming.join(", ")}`,
      );
    const facts = { typed: typedIn(call.peer(), [name]) };
    enactAll(call, networkStatements(name, undefined, facts), facts);
    return reply(undefined);
  },
  listRules: ({ peer, query, context }) => {
    const { items, ...next } = pageOf(peer().policy.rules, ({ name }) => name, query);
    const scene = sceneOf(peer(), context);
    return reply({ rules: items.map((rule) => ruleFrom(scene, rule)), ...next });
  },
  putRule: (call) => {
    const { name } = call.params;
    const value = valueOfRule(call.body);
    const { policy } = call.peer();
    const before = current(call, "rule", policy.rules);
    const rule = { name, ...value };
    // A rule may name an expired device, which can be renewed.
    const problem =
      policy.access.problemOfRule(rule) && accessFrom(policy.networks, [], policy.devices).problemOfRule(rule);
    if (problem !== undefined) throw new Problem("INVALID_REQUEST", `the rule ${name} ${problem}`);
    const proxy = call.body.proxy === false ? false : undefined;
    const facts = { typed: typedIn(call.peer(), [...value.from, ...value.to]) };
    if (needsWrite(call.peer(), `rule:${name}`, before && signedPartOf(before), { ...value, proxy }))
      enactAll(call, ruleStatements(name, call.body, facts), facts);
    return reply(ruleFrom(sceneOf(call.peer(), call.context), existing("rule", name, call.peer().policy.rules)));
  },
  deleteRule: (call) => {
    const { rules } = call.peer().policy;
    current(call, "rule", rules);
    enact(call, `rule:${existing("rule", call.params.name, rules).name}`, undefined);
    return reply(undefined);
  },
};

type Named = Authored & { readonly name: string; readonly first_name?: string | undefined };

/** Returns the item that a write targets, if it exists. Throws Problem if the write's conditions do not hold. */
export function current<T extends Named>(
  { params: { name }, conditions, peer }: Pick<Call<"deleteRule">, "params" | "conditions" | "peer">,
  what: string,
  all: readonly T[],
): T | undefined {
  const found = all.find((one) => one.name === name);
  checkConditions(conditions, found && etagFor(peer(), found), `the ${what} ${name}`);
  return found;
}

export function existing<T extends Named>(what: string, name: string, all: readonly T[]): T {
  const found = all.find((one) => one.name === name);
  if (found !== undefined) return found;
  const names = all.slice(0, 10).map((one) => one.name);
  const others = names.length === 0 ? `the cluster has no ${what}s` : `there are ${names.join(", ")}`;
  throw new Problem(
    "NOT_FOUND",
    `there is no ${what} ${name}; ${others}${all.length > names.length ? " and more" : ""}`,
  );
}

/** Maps each of these names that belongs to a renamed network to that network's first name. */
function typedIn({ policy }: LocalPeer, names: readonly string[]): Record<string, string> {
  return Object.fromEntries([...firstNames(policy.networks)].filter(([name]) => names.includes(name)));
}

/**
 * Returns the network's names if they need a record, or else `undefined`. Throws Problem if the network cannot have
 * this name.
 */
function namingFor(peer: LocalPeer, name: string, before: NetworkValue | undefined): SigningFacts["naming"] {
  const { policy } = peer;
  if (name === before?.name) return undefined;
  if (policy.networks.some((other) => other.name === name))
    throw new Problem("ALREADY_EXISTS", `the network ${name} exists already: choose another name`);
  const taken = new Set(policy.networks.flatMap((one) => [one.first_name ?? one.name, ...one.groups]));
  const isFree = (one: string) => !taken.has(one) || (one === name && policy.access.select(name).networks.length > 0);
  const first_name = before === undefined ? firstNamesFor(name).find(isFree) : (before.first_name ?? before.name);
  const former = policy.namesOf(first_name ?? name);
  if (first_name === undefined || (former.length >= MOST.names && !former.includes(name)))
    throw new Problem("CONFLICT", `the name ${name} or its network was used too often: choose another one`);
  if (first_name === name && (former.at(-1) ?? name) === name) return undefined;
  const outdated = peer.otherAgents().filter(({ peerId }) => !capabilitiesOf(peer.bodyOf(peerId)).knowsRenames);
  if (outdated.length === 0) return { first_name, former: [...former] };
  const names = outdated.map(({ peerId }) => peer.nameOf(peerId) || peerId).join(", ");
  throw new Problem("CONFLICT", `${names} would still know the network as ${first_name}: upgrade Arctic there first`);
}

/** Throws Problem if no exit would carry traffic to the CIDR. */
export function checkAddresses(text: string | undefined): void {
  const { family = 4, network: value = 0n, prefix = 0 } = parseCidr(text ?? "") ?? {};
  const kind = prefix === 0 ? undefined : forbiddenKindOf({ family, value });
  if (kind !== undefined)
    throw new Problem("INVALID_CIDR", `no exit carries traffic to ${text}, because its first address is ${kind}`);
}

function checkNetwork(call: Call<"putNetwork">, network: NetworkValue, before: NetworkValue | undefined): void {
  const { name, cidr, as } = network;
  const peer = call.peer();
  if (as !== undefined && !isMappable(cidr, as))
    throw new Problem(
      "INVALID_CIDR",
      `${cidr} cannot be mapped one to one to ${as}: both must have the same address family and prefix length`,
    );
  for (const text of [cidr, as]) checkAddresses(text);
  const { devices, deviceRange = devices.length > 0 ? usualRange(devices, []) : undefined } = peer.policy;
  const range = parseCidr(deviceRange ?? "");
  const addresses = parseCidr(as ?? cidr);
  if (range && addresses?.prefix && overlaps(range, addresses) && (before?.as ?? before?.cidr) !== (as ?? cidr))
    throw new Problem("CONFLICT", `${as ?? cidr} overlaps ${deviceRange}, the device range: see arctic devices range`);
  if (devices.some((device) => device.name === name || lanNameOf(device.name) === name))
    throw new Problem("CONFLICT", `the network ${name} has the name of a device: choose another name`);
  const { invited } = sceneOf(peer, call.context);
  const stranger = network.peer_ids.find(
    (id) => !peer.node.peers.isMember(id) && !invited.has(id) && !before?.peer_ids.includes(id),
  );
  if (stranger !== undefined)
    throw new Problem("INVALID_REQUEST", `body.peer_ids: ${stranger} is not a member of this cluster; add it first`);
  const follower = network.peer_ids.find((id) => peer.isFollower(id));
  if (follower !== undefined)
    throw new Problem(
      "INVALID_REQUEST",
      `body.peer_ids: ${peer.nameOf(follower)} runs no agent, so it cannot be a gateway`,
    );
  const problem = peer.policy.access.problemOfNetwork(network, before?.name);
  if (problem !== undefined) throw new Problem("CONFLICT", `the network ${name} ${problem}`);
}

/** The context that all items of a list share. */
interface Scene {
  readonly peer: LocalPeer;
  readonly gateways: Gateways;
  /** The hosts that have an open ticket. */
  readonly invited: ReadonlySet<string>;
  readonly planFaults: (gateway: PeerId) => Fault | undefined;
  /** The gateways that may be up or down. */
  readonly unknown: ReadonlySet<PeerId>;
}

export function sceneOf(peer: LocalPeer, { tickets, clock }: Pick<ApiContext, "tickets" | "clock">): Scene {
  const invited = new Set(openTickets(peer, tickets, clock.now()).tickets.map(({ id }) => id));
  const { unknown } = presenceOf(peer);
  const planFaults = (id: PeerId) => (hasCurrentReport(peer, unknown, id) ? planFaultOf(peer, id) : undefined);
  return { peer, gateways: gatewaysIn(peer.planSource()), invited, planFaults, unknown };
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
  return {
    ...network,
    peer_ids: [...network.peer_ids],
    groups: [...network.groups],
    etag: etagFor(peer, network),
    ...(problem && { problem }),
    ...(refused_by.length > 0 && { refused_by }),
    ...stateOf(peer, network),
    faults: faults.map(withDetail),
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

export function ruleFrom({ peer, gateways, invited }: Scene, rule: RuleValue & Authored): Rule {
  const { access } = peer.policy;
  const found = faultsOfRule(rule, access, gateways);
  const isInvited = (name: string) => access.select(name).networks[0]?.peer_ids.every((id) => invited.has(id));
  const faults = found
    .filter(({ facts }) => facts.network === undefined || !isInvited(facts.network))
    .slice(0, MAX_FAULTS)
    .map(withDetail);
  const problem = found.length === 0 ? undefined : obstaclesTo(rule, access, gateways).join("; ");
  return { ...(rule as Rule), etag: etagFor(peer, rule), ...(problem && { problem }), faults };
}

/** A list of rules has to fit into a relayed response. */
const MAX_FAULTS = 8;

export function signedPartOf({ name: _, first_name: __, changed_at: ___, changed_by: ____, ...value }: Named): object {
  return value;
}

/** Returns the entity tag of a named item. A rule keeps its tag if one of its networks is renamed. */
export function etagFor({ policy }: LocalPeer, named: Named): string {
  const value = signedPartOf(named);
  const signed = "from" in value ? withNames(value as RuleValue, firstNames(policy.networks)) : value;
  return etagOf(canonicalJson(jsonFromBody(signed)));
}
