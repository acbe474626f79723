/** Plans a change set's networks and rules. Both are signed under the networks' first names. */

import { valueOfNetwork, valueOfRule } from "@arctic/client/schema";
import type { SigningFacts } from "@arctic/client/signing";
import type { NamedServer } from "@arctic/core/access";
import {
  Access,
  firstNames,
  firstNamesFor,
  hostsIn,
  MOST,
  type Network,
  type Rule,
  withNames,
} from "@arctic/core/access";
import { hostSelectedBy, selectorOfPeer, selectorsOf } from "@arctic/core/internal";
import { fieldRefusal, Refusal } from "../base/refusal.ts";
import { contentOf } from "../history/copies.ts";
import { type Edit, itemsAfter, untouched } from "../resources/draft.ts";
import { type Requested, signedPartOf, withTargets } from "./items.ts";
import { type ChangeScene, checkAddresses, type Planned } from "./planned.ts";
import { needsWrite } from "./statements.ts";

export function planNetworks(
  scene: ChangeScene,
  changes: readonly Requested<"network">[],
): (Planned & Edit<Network>)[] {
  const { policy } = scene;
  const targets = withTargets(policy, policy.networks, changes);
  const names = new Set(untouched(policy.networks, targets).map(({ name }) => name));
  const takenFirstNames = new Set(policy.networks.map(({ name, first_name = name }) => first_name));
  const groups = new Set(
    [...policy.networks, ...changes.map(({ value }) => value)].flatMap((one) => one?.groups ?? []),
  );
  return targets.map(({ change, before }) => {
    const typed = before?.first_name === undefined ? {} : { [before.name]: before.first_name };
    if (change.value === null) return { change, before, facts: { typed } };
    const { name = change.name } = change.value;
    if (names.has(name)) throw new Refusal("ALREADY_EXISTS", `the network ${name} exists already: choose another name`);
    names.add(name);
    const isFree = (one: string) => !takenFirstNames.has(one) && (one === name || !groups.has(one));
    const first = before === undefined ? firstNamesFor(name).find(isFree) : (before.first_name ?? before.name);
    const naming = name === before?.name ? undefined : namingFor(scene, name, first);
    takenFirstNames.add(first ?? name);
    const value = valueOfNetwork(change.value);
    const after = { ...value, name, first_name: first === name ? undefined : first };
    checkGateways(scene, after, before);
    const is_unchanged = !needsWrite({ policy }, `network:${first}`, before && signedPartOf(before), value);
    const facts = is_unchanged && naming === undefined ? undefined : { typed, naming, is_unchanged };
    return { change, before, after, facts };
  });
}

/**
 * Returns the network's names if they need a record, or else `undefined`. Throws Refusal if the network cannot have
 * this name.
 */
function namingFor({ policy }: ChangeScene, name: string, first_name: string | undefined): SigningFacts["naming"] {
  const former = policy.namesOf(first_name ?? name);
  if (first_name === undefined || (former.length >= MOST.names && !former.includes(name)))
    throw new Refusal("CONFLICT", `the name ${name} or its network was used too often: choose another one`);
  if (first_name === name && (former.at(-1) ?? name) === name) return undefined;
  return { first_name, former: [...former] };
}

function checkGateways({ peer, invited, joining }: ChangeScene, network: Network, before: Network | undefined): void {
  for (const text of [network.cidr, network.as]) checkAddresses(text);
  const stranger = network.peer_ids.find(
    (id) => !peer.node.peers.isMember(id) && !joining.has(id) && !before?.peer_ids.includes(id) && !invited().has(id),
  );
  if (stranger !== undefined)
    throw fieldRefusal(`body.peer_ids`, `${stranger} is not a member of this cluster; add it first`);
  const follower = network.peer_ids.find((id) => peer.isFollower(id));
  if (follower !== undefined)
    throw fieldRefusal(`body.peer_ids`, `${peer.nameOf(follower)} runs no agent, so it cannot be a gateway`);
}

/** @param networks the set's edits of networks. The rules use the names that the networks have afterwards. */
export function planRules(
  scene: ChangeScene,
  changes: readonly Requested<"rule">[],
  networks: readonly Edit<Network>[],
  servers: readonly Edit<NamedServer>[],
): (Planned & Edit<Rule>)[] {
  if (changes.length === 0) return [];
  const { policy } = scene;
  const access = new Access(
    itemsAfter<Network>(policy.networks, networks),
    [],
    itemsAfter<NamedServer>(policy.servers, servers),
    [],
    [],
    policy.access.hosts,
  );
  const namesBefore = firstNames(policy.networks);
  const namesAfter = firstNames(itemsAfter<Network>(policy.networks, networks));
  const targets = withTargets(policy, policy.rules, changes);
  const deleted = targets.flatMap(({ change, before }) => (change.value === null && before) || []);
  const deletedByContent = new Map(deleted.map((rule) => [contentOf("rule", rule), rule]));
  return targets.map(({ change, before }) => {
    const { name } = change;
    if (change.value === null) return { change, before, facts: {} };
    // A rule that the set renames keeps what the request does not mention.
    const original = before ?? deletedByContent.get(contentOf("rule", change.value));
    const except = change.value.except ?? original?.except?.slice();
    const opens_gateways = opensGateways(access, { ...change.value, name }, original) || undefined;
    const value = {
      ...valueOfRule({ ...change.value, except, opens_gateways }),
      proxy: change.value.proxy === false ? false : undefined,
    };
    const serversIn = (one: Access) => except?.filter((selector) => one.select(selector).isServer);
    const signedBefore = before && signedPartOf(withNames(before, namesBefore));
    const isWritten =
      needsWrite({ policy }, `rule:${name}`, signedBefore, withNames(value, namesAfter)) ||
      String(serversIn(access)) !== String(serversIn(policy.access));
    const selectors = new Set(selectorsOf(value));
    const typed = Object.fromEntries([
      ...[...namesAfter].filter(([selector]) => selectors.has(selector)),
      ...gatewayIdsIn(scene, access, value.to),
    ]);
    const facts = { typed, opens_gateways, except, excepted_servers: serversIn(access) };
    return { change, before, after: { ...value, name }, facts: isWritten ? facts : undefined };
  });
}

/** Maps each gateway's name among the selectors to the selector with its id. */
function gatewayIdsIn({ peer }: ChangeScene, access: Access, selectors: readonly string[]): [string, string][] {
  return selectors.flatMap((selector): [string, string][] => {
    const isGateway = access.select(selector).isGateway && peer.policy.access.select(selector).isGateway;
    const host = isGateway ? hostSelectedBy(selector, access.hosts) : undefined;
    return host === undefined ? [] : [[selector, selectorOfPeer(host.peer_id)]];
  });
}

/**
 * Unless the request decides, a rule opens gateways from the moment that it gains an address which is a gateway's, or may
 * turn out to be. Other edits keep the field.
 */
function opensGateways(access: Access, rule: Rule, before: Rule | undefined): boolean {
  if (rule.opens_gateways !== undefined) return rule.opens_gateways;
  if (before?.opens_gateways) return true;
  const mayBeGateway = (selector: string): boolean => {
    const selection = access.select(selector);
    if (selection.isGateway || hostsIn(selection).length === 0) return false;
    return (
      access.gatewaysNamedIn([selector]).length > 0 || selection.networks.some((one) => access.hasUnknownGateway(one))
    );
  };
  return rule.to.some((one) => !before?.to.includes(one) && mayBeGateway(one));
}
