/** Serves peers of 0.4 to 0.6: the policy that they follow, and the rules that they cannot apply. */

import type { ChangeEffects } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import { Access, accessFrom, type Capabilities, capabilitiesOf, type Policy } from "@arctic/core/access";
import { personNamedBy } from "@arctic/core/internal";
import { hasNames } from "../../host-plan/plan-resolver.ts";
import { plannedPolicyOf } from "../../records/policy-cache.ts";
import type { PlanSource, RecordView } from "../../records/view.ts";

/**
 * The policy as a peer with these capabilities sees it. Up to 0.5, a peer ignores enrolled devices, named servers, forwarded domains and the rules that expire. For a 0.4 peer,
 * each device is at the gateway that it names, wherever its session is.
 */
export function policySeenBy({ policy }: RecordView, capabilities: Capabilities): PlanSource["policy"] {
  const { followsFailovers, knowsRuleExpiry } = capabilities;
  const rules = policy.rules.filter(({ expires_at }) => expires_at === undefined);
  const seesSessions = followsFailovers || policy.failovers.length === 0;
  const seesAll =
    seesSessions && rules.length === policy.rules.length && !hasNames(policy) && policy.delegation === undefined;
  if (capabilities.knowsGatewayRules) return plannedPolicyOf(policy);
  if (knowsRuleExpiry || seesAll) return { ...plannedPolicyOf(policy), access: withoutHosts(policy) };
  const { networks, devices, deviceRange, requiresApproval } = policy;
  const inForce = new Set(policy.access.networks.map(({ device }) => device));
  const access = accessFrom(
    networks,
    rules,
    devices
      .filter(({ name }) => inForce.has(name))
      .map((device) => (followsFailovers ? { ...device, peer_id: policy.sessions.gatewayOf(device) } : device)),
  );
  const seen = { access, devices, deviceRange, requiresApproval, approvalOf: (id: string) => policy.approvalOf(id) };
  return followsFailovers ? { ...seen, issuedFileOf: (device) => policy.issuedFileOf(device) } : seen;
}

/** Up to 0.6, no rule reaches a gateway or names a person. */
function withoutHosts({ access, rules }: Policy): Access {
  const inForce = new Set(access.rules.map(({ name }) => name));
  return new Access(
    access.networks.map(({ person_id: _, ...network }) => network),
    rules.filter(({ name }) => inForce.has(name)),
    access.servers,
  );
}

/** Finds the gateways before 0.7 that are on the path of a rule which they cannot apply in full. */
export function refusalsOfOldGateways(peer: RecordView, { rules }: Access): ChangeEffects["refusing_gateways"] {
  const isOld = (id: PeerId) => peer.bodyOf(id) !== undefined && !capabilitiesOf(peer.bodyOf(id)).knowsGatewayRules;
  const old = peer
    .otherAgents()
    .map(({ peerId }) => peerId)
    .filter(isOld);
  return (old.length === 0 ? [] : rules).flatMap(({ name: rule, from, to, expires_at, opens = [] }) => {
    const networks = [...from, ...to].flatMap((selection) => selection.networks);
    const unknown = [
      expires_at !== undefined && "rules that expire",
      [...from, ...to].some(({ isServer }) => isServer) && "named servers",
      networks.some(({ enrolment }) => enrolment !== undefined) && "people who sign in",
    ].filter(Boolean);
    const lans = Map.groupBy(
      new Set(networks.filter(({ name, device = name }) => name !== device)),
      ({ device }) => device,
    );
    const unknownTo = (id: PeerId) => [
      ...([...lans.values()].some(({ length }) => length > 1) ? ["devices with several networks"] : []),
      ...([...from, ...to].some(({ selector }) => personNamedBy(selector)) ? ["rules for a person"] : []),
      ...(capabilitiesOf(peer.bodyOf(id)).knowsNames ? [] : unknown),
      ...(to.some(({ isGateway }) => isGateway) || opens.some(({ host }) => host.peer_id === id)
        ? ["rules for gateways"]
        : []),
    ];
    return old
      .filter((id) => networks.some(({ peer_ids }) => peer_ids.includes(id)))
      .flatMap((id) =>
        unknownTo(id).map((what) => ({ gateway: peer.nameOf(id), rule, reason: `it is too old for ${what}` })),
      );
  });
}
