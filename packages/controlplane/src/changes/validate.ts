/** Validates changes against the state that they would produce together. */

import { valueOfDefaults } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import { DEVICE_DEFAULTS, deviceVersionsIn, type Policy } from "@arctic/core/access";
import { Refusal } from "../base/refusal.ts";
import { inheritedRules } from "../checks/address-reuse.ts";
import { capacityRefusal } from "../checks/capacity.ts";
import { refusalsIn } from "../checks/refusals.ts";
import { unnamedAddressRefusal } from "../checks/unnamed-addresses.ts";
import { gatewaysIn } from "../host-plan/plan-from-registry.ts";
import { plannedTerms, type ServiceTerms } from "../records/service-openings.ts";
import { type Edit, untouched } from "../resources/draft.ts";
import { checkConditions } from "./conditions.ts";
import { planDevices, planRevokedKeys } from "./devices.ts";
import { emptyDraft } from "./empty-draft.ts";
import { planFailovers } from "./failovers.ts";
import { etagOfDefaults, type Requested } from "./items.ts";
import { planClusterDomain, planDomains, planServers } from "./names.ts";
import { planNetworks, planRules } from "./networks.ts";
import { type ChangePlan, type ChangeScene, checkAddresses, type Planned } from "./planned.ts";
import { checkReopenings, type Reopenings } from "./reopenings.ts";
import { planBlocks, planDelegation } from "./sign-in.ts";
import { needsWrite } from "./statements.ts";
import { planSuspensions } from "./suspensions.ts";

export type ValidPlan = ChangePlan & Reopenings;

/** Throws Refusal for the first change that cannot be stored. */
export function validateChanges(scene: ChangeScene, changes: readonly Requested[]): ValidPlan {
  const { peer, policy } = scene;
  const ofType = <Type extends Requested["type"]>(type: Type) =>
    changes.filter((change): change is Requested & Requested<Type> => change.type === type);
  const networks = planNetworks(scene, ofType("network"));
  const [range] = onlyOne(ofType("device_range")).map((change) => planRange(policy, change));
  const defaults = onlyOne(ofType("device_defaults")).map((change) => planDefaults(policy, change));
  const servers = planServers(policy, ofType("server"));
  const rules = planRules(scene, ofType("rule"), networks, servers);
  const domains = planDomains(policy, ofType("domain"));
  const [clusterDomain] = onlyOne(ofType("cluster_domain")).map((change) => planClusterDomain(policy, change));
  const withoutDevices = { ...emptyDraft(peer), networks, rules, range, servers, domains, clusterDomain };
  const hasDevices = changes.some(({ type }) => type === "device");
  const devices = hasDevices ? planDevices(scene, ofType("device"), withoutDevices, ofType("suspension")) : [];
  const suspensions = planSuspensions(scene, ofType("suspension"), ofType("device"));
  const revokedKeys = planRevokedKeys(scene, ofType("revoked_key"), devices);
  const moved = devices.filter(({ before, after }) => before?.peer_id !== after?.peer_id);
  const failovers = planFailovers(scene, ofType("failover"), untouched(policy.allDevices, moved));
  const [delegation] = onlyOne(ofType("delegation")).map((change) => planDelegation(scene, change, withoutDevices));
  const ofPeople = [delegation ?? [], planBlocks(scene, ofType("block"))].flat();

  const emptyGroups = [...policy.groupsInRules, ...ofType("rule").flatMap(({ empty_groups = [] }) => empty_groups)];
  const draft = { ...withoutDevices, devices, delegation, emptyGroups, gateways: gatewaysIn(peer.planSource()) };
  const versions = hasDevices ? deviceVersionsIn(peer.node.registry.live("policy")) : [];
  for (const refusals of [refusalsIn(draft), inheritedRules(draft, versions)])
    for (const { code, message, field } of refusals)
      throw new Refusal(code, message, field && { issues: [{ path: field, message }] });
  const tooLarge = capacityRefusal(draft, policy.access, (id) => peer.nameOf(id));
  if (tooLarge !== undefined) throw new Refusal("INVALID_REQUEST", tooLarge);
  const opening = unnamedAddressRefusal(draft, carryingServices(scene), policy);
  if (opening !== undefined) throw new Refusal("CONFLICT", opening);
  const names = [servers, domains, clusterDomain ?? []].flat();
  const all: Planned[] = [
    networks,
    rules,
    names,
    range ?? [],
    defaults,
    devices,
    suspensions,
    revokedKeys,
    failovers,
    ofPeople,
  ].flat();
  const byChange = new Map(all.map((planned) => [planned.change, planned]));
  const plan = { planned: changes.map((change) => byChange.get(change) as Planned), draft };
  return { ...plan, ...checkReopenings(scene, plan) };
}

/** A service whose target has left the cluster carries nothing. */
function carryingServices({ peer, services = [] }: ChangeScene): ServiceTerms[] {
  const isMember = (id: string) => id === peer.identity.peerId || peer.node.peers.isMember(id as PeerId);
  return plannedTerms(peer, services).filter(({ target_peer_id }) => isMember(target_peer_id));
}

function onlyOne<T extends Requested>(changes: readonly T[]): readonly T[] {
  if (changes.length <= 1) return changes;
  throw new Refusal("INVALID_REQUEST", `two changes have the type ${changes[0]?.type}: remove one`);
}

function planRange({ deviceRange: before }: Policy, change: Requested<"device_range">): Planned & Edit<string> {
  const after = change.value?.cidr;
  checkAddresses(after);
  return { change, before, after, facts: before === after ? undefined : {} };
}

function planDefaults(policy: Policy, change: Requested<"device_defaults">): Planned {
  const { deviceDefaults: before } = policy;
  // Empty defaults have an entity tag, but `If-None-Match` treats them as absent.
  const isEmpty = Object.keys(before).length === 0;
  const conditions = isEmpty ? { ...change.conditions, if_none_match: undefined } : change.conditions;
  checkConditions(conditions, etagOfDefaults(policy), "the set of defaults for devices");
  return {
    change,
    facts: needsWrite({ policy }, DEVICE_DEFAULTS, before, valueOfDefaults(change.value)) ? {} : undefined,
  };
}
