import { canonicalJson, type PeerId } from "@arctic/core";
import {
  type Authored,
  faultsOf,
  isMappable,
  type Network as NetworkValue,
  obstaclesTo,
  type Rule as RuleValue,
} from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import { forbiddenKindOf } from "@arctic/dataplane";
import { serviceIdsInto } from "../../network/plan-from-access.ts";
import { gatewaysIn } from "../../network/plan-from-registry.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { jsonFromBody } from "../../peer/own-record.ts";
import { enact, enactRule, isSameValue } from "../access/enact.ts";
import { checkConditions, etagOf } from "../http/conditions.ts";
import { pageOf } from "../http/page.ts";
import { Problem } from "../http/problem.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { type Network, type Rule, valueOfNetwork, valueOfRule } from "../schema/access.ts";

export const networkHandlers: Pick<
  Handlers,
  "listNetworks" | "putNetwork" | "deleteNetwork" | "listRules" | "putRule" | "deleteRule"
> = {
  listNetworks: ({ peer, query }) => {
    const sorted = peer().policy.networks.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const { items, ...next } = pageOf(sorted, ({ name }) => name, query);
    const gateways = gatewaysIn(peer().planSource());
    return reply({ networks: items.map((network) => networkFrom(peer(), network, gateways)), ...next });
  },
  putNetwork: (call) => {
    const { name } = call.params;
    const value = valueOfNetwork(call.body);
    const before = current(call, "network", call.peer().policy.networks);
    checkNetwork(call, { name, ...value }, before);
    if (!isSameValue(before && signedPartOf(before), value)) enact(call, `network:${name}`, value);
    return reply(networkFrom(call.peer(), existing("network", name, call.peer().policy.networks)));
  },
  deleteNetwork: (call) => {
    const { networks, rules } = call.peer().policy;
    current(call, "network", networks);
    const { name } = existing("network", call.params.name, networks);
    // Otherwise a later network of this name would inherit their access.
    const naming = rules.filter(({ from, to }) => [...from, ...to].includes(name)).map((rule) => rule.name);
    if (naming.length > 0)
      throw new Problem(
        "CONFLICT",
        `rules still name the network ${name}: first change or delete ${naming.join(", ")}`,
      );
    enact(call, `network:${name}`, undefined);
    return reply(undefined);
  },
  listRules: ({ peer, query }) => {
    const { items, ...next } = pageOf(peer().policy.rules, ({ name }) => name, query);
    const gateways = gatewaysIn(peer().planSource());
    return reply({ rules: items.map((rule) => ruleFrom(peer(), rule, gateways)), ...next });
  },
  putRule: (call) => {
    const { name } = call.params;
    const value = valueOfRule(call.body);
    const { policy } = call.peer();
    const before = current(call, "rule", policy.rules);
    const problem = policy.access.problemOfRule({ name, ...value });
    if (problem !== undefined) throw new Problem("INVALID_REQUEST", `the rule ${name} ${problem}`);
    const proxy = call.body.proxy === false ? false : undefined;
    if (!isSameValue(before && signedPartOf(before), { ...value, proxy })) enactRule(call, name, value, proxy ?? true);
    return reply(ruleFrom(call.peer(), existing("rule", name, call.peer().policy.rules)));
  },
  deleteRule: (call) => {
    const { rules } = call.peer().policy;
    current(call, "rule", rules);
    enact(call, `rule:${existing("rule", call.params.name, rules).name}`, undefined);
    return reply(undefined);
  },
};

type Named = Authored & { readonly name: string };

/** The network or rule that a write is about. Throws Problem if the write's conditions do not hold. */
function current<T extends Named>(
  { params: { name }, conditions }: Pick<Call<"deleteRule">, "params" | "conditions">,
  what: string,
  all: readonly T[],
): T | undefined {
  const found = all.find((one) => one.name === name);
  checkConditions(conditions, found && etagFor(found), `the ${what} ${name}`);
  return found;
}

function existing<T extends Named>(what: string, name: string, all: readonly T[]): T {
  const found = all.find((one) => one.name === name);
  if (found !== undefined) return found;
  const names = all.slice(0, 10).map((one) => one.name);
  const others = names.length === 0 ? `the cluster has no ${what}s` : `there are ${names.join(", ")}`;
  throw new Problem(
    "NOT_FOUND",
    `there is no ${what} ${name}; ${others}${all.length > names.length ? " and more" : ""}`,
  );
}

function checkNetwork(call: Call<"putNetwork">, network: NetworkValue, before: NetworkValue | undefined): void {
  const { name, cidr, as } = network;
  const peer = call.peer();
  if (as !== undefined && !isMappable(cidr, as))
    throw new Problem(
      "INVALID_CIDR",
      `${cidr} cannot be mapped one to one to ${as}: both need one family and one size`,
    );
  for (const text of [cidr, as]) {
    const { family = 4, network: value = 0n, prefix = 0 } = parseCidr(text ?? "") ?? {};
    const kind = prefix === 0 ? undefined : forbiddenKindOf({ family, value });
    if (kind !== undefined)
      throw new Problem("INVALID_CIDR", `no exit carries traffic to ${text}, because its first address is ${kind}`);
  }
  const now = call.context.clock.now();
  const stranger = network.peer_ids.find(
    (id) => !peer.node.peers.isMember(id) && !call.context.tickets.isFor(id, now) && !before?.peer_ids.includes(id),
  );
  if (stranger !== undefined)
    throw new Problem("INVALID_REQUEST", `body.peer_ids: ${stranger} is not a member of this cluster; add it first`);
  const problem = peer.policy.access.problemOfNetwork(network);
  if (problem !== undefined) throw new Problem("CONFLICT", `the network ${name} ${problem}`);
}

function networkFrom(
  peer: LocalPeer,
  network: NetworkValue & Authored,
  gateways = gatewaysIn(peer.planSource()),
): Network {
  const conflict = peer.policy.access.conflictOf(network.name);
  const lasting = conflict ? `it ${conflict}` : network.peer_ids.map((id) => gateways(id).problem).find(Boolean);
  const refused_by = lasting ? [] : network.peer_ids.filter((id) => faultsOf(network, gateways(id)).length > 0);
  const problem = lasting ?? refused_by.flatMap((id) => faultsOf(network, gateways(id))).join("; ");
  return {
    ...{ ...network, peer_ids: [...network.peer_ids], groups: [...network.groups], etag: etagFor(network) },
    ...(problem && { problem }),
    ...(refused_by.length > 0 && { refused_by }),
    ...stateOf(peer, network),
  };
}

/** The best state of this peer's services into the network. */
function stateOf(peer: LocalPeer, network: NetworkValue): Pick<Network, "state" | "reason"> {
  const self: PeerId = peer.identity.peerId;
  if (network.peer_ids.includes(self)) return { state: "local" };
  const seen = serviceIdsInto(network, self).flatMap((id) => peer.dataplane.observationOf(id) ?? []);
  const { state = "unknown", reason } =
    ["active", "degraded", "inactive"].flatMap((wanted) => seen.filter((one) => one.state === wanted))[0] ?? {};
  return { state, ...(reason === undefined ? {} : { reason }) };
}

function ruleFrom(peer: LocalPeer, rule: RuleValue & Authored, gateways = gatewaysIn(peer.planSource())): Rule {
  const problem = obstaclesTo(rule, peer.policy.access, gateways).join("; ");
  return { ...(rule as Rule), etag: etagFor(rule), ...(problem && { problem }) };
}

function signedPartOf({ name: _, changed_at: __, changed_by: ___, ...value }: Named): object {
  return value;
}

function etagFor(named: Named): string {
  return etagOf(canonicalJson(jsonFromBody(signedPartOf(named))));
}
