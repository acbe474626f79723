/** Gives the planner this peer's state, and the facts for the effects that only an agent knows. */

import type { PlannedService, PolicyChange } from "@arctic/client/schema";
import { type ChangeEffects, MAX_EFFECTS } from "@arctic/client/schema";
import type { AnyDevice, Policy } from "@arctic/core/access";
import { networksOfDevice } from "@arctic/core/access";
import { delegatedGroups, ENROLMENTS, enrolmentsFrom } from "@arctic/core/internal";
import { memoized } from "@arctic/core/internal/base";
import { fileSourceOf } from "../device-files/file-source.ts";
import { freshFilesOf } from "../device-files/fresh-file.ts";
import { outdatedReasons } from "../device-files/outdated.ts";
import { gatewaysIn } from "../host-plan/plan-from-registry.ts";
import { stepsOfChanges } from "../plan/change-steps.ts";
import { effects } from "../plan/effects.ts";
import type { Step } from "../plan/planner.ts";
import { listsOf } from "../records/policy-cache.ts";
import { liveTerms, plannedTerms } from "../records/service-openings.ts";
import type { RecordView } from "../records/view.ts";
import { accessIn, connectable } from "../resources/access.ts";
import { delegationFrom } from "../resources/delegation.ts";
import { deviceRangeOf } from "../resources/draft.ts";
import { itemsOf, type State, stateOf } from "../resources/state.ts";
import { clusterDomainIn, resourceOf } from "../resources/table.ts";
import { emptyDraft } from "./empty-draft.ts";
import type { Planned } from "./planned.ts";

export function stateOfPolicy(policy: Policy): State {
  const devices = policy.allDevices.map((device) => ({
    ...device,
    suspension: policy.suspensions.get(device.public_key),
  }));
  const status = { delegated_groups: delegatedGroups(policy.delegation), empty_groups: [...policy.groupsInRules] };
  return { ...stateOf({ ...listsOf(policy), devices }, status), hosts: policy.access.hosts };
}

/** Returns the steps of the changes that need records, with the values that the agent has chosen. */
export function stepsOfPlan(present: State, planned: readonly Planned[]): Step[] {
  const changes = planned.flatMap(({ change, facts }) => {
    if (facts === undefined) return change.type === "suspension" ? change : [];
    const { chosenFields = [], keptFields = [] } = resourceOf(change.type) ?? {};
    const fields = [...chosenFields, ...keptFields];
    const chosen = Object.entries(facts).filter(([field, value]) => fields.includes(field) && value !== undefined);
    return { ...change, value: change.value && { ...change.value, ...Object.fromEntries(chosen) } } as PolicyChange;
  });
  return stepsOfChanges(present, changes);
}

export function effectsAt(
  peer: RecordView,
  before: State,
  after: State,
  now: number,
  planned: readonly PlannedService[] = [],
): ChangeEffects {
  const enrolledIn = memoized((state: State) => enrolledDevicesIn(peer, state, now));
  const all = effects(before, after, {
    now,
    limit: MAX_EFFECTS + 1,
    gateways: gatewaysIn(peer.planSource()),
    pingsGateways: peer.policy.pingsGateways,
    services: { before: liveTerms(peer), after: plannedTerms(peer, planned) },
    enrolledIn,
    outdatedFilesIn: (state) => outdatedFilesIn(peer, state, enrolledIn(state), now),
  });
  const lists = Object.entries(all) as [string, unknown[]][];
  if (lists.every(([, list]) => list.length <= MAX_EFFECTS)) return all;
  return {
    ...all,
    ...Object.fromEntries(lists.map(([field, list]) => [field, list.slice(0, MAX_EFFECTS)])),
    is_truncated: true,
  };
}

function enrolledDevicesIn({ node, policy }: RecordView, state: State, now: number): readonly AnyDevice[] {
  const [terms] = itemsOf(state, "delegation");
  if (terms === undefined) return [];
  const blocked = new Set(itemsOf(state, "block").map(({ name }) => name));
  const keys = new Set(
    [...itemsOf(state, "device"), ...itemsOf(state, "revoked_key")].map(({ public_key }) => public_key),
  );
  const restrictions = {
    isBlocked: (id: string) => blocked.has(id),
    isKeyTaken: (key: string) => keys.has(key) || policy.hasEnded(key),
  };
  const records = node.registry.live(ENROLMENTS).filter((record) => !policy.isInterrupted(record));
  return enrolmentsFrom(records, delegationFrom(terms), restrictions, now).devices;
}

function outdatedFilesIn(
  peer: RecordView,
  state: State,
  enrolled: readonly AnyDevice[],
  now: number,
): ChangeEffects["outdated_files"] {
  const { policy } = peer;
  const issuedByKey = new Map(policy.allDevices.map((device) => [device.public_key, policy.issuedFileOf(device)]));
  const allDevices = [...itemsOf(state, "device"), ...enrolled];
  const withFiles = connectable(allDevices, state, now).filter(({ public_key }) => issuedByKey.get(public_key));
  if (withFiles.length === 0) return [];
  const view = {
    access: accessIn(state, now, connectable(enrolled, state, now).flatMap(networksOfDevice)),
    allDevices,
    deviceDefaults: itemsOf(state, "defaults")[0] ?? {},
    delegation: itemsOf(state, "delegation").map(delegationFrom)[0],
    clusterDomain: clusterDomainIn(itemsOf(state, "cluster_domain")[0]),
    domains: itemsOf(state, "domain"),
    failovers: itemsOf(state, "failover"),
  };
  const range = deviceRangeOf({ ...emptyDraft(peer), range: { after: itemsOf(state, "range")[0]?.cidr } });
  const freshFileOf = freshFilesOf(fileSourceOf(peer, view, range));
  return withFiles.flatMap((device) => {
    const issued = issuedByKey.get(device.public_key);
    const fresh = freshFileOf(device);
    const reasons = issued && fresh ? outdatedReasons(issued, fresh, device.address) : [];
    return reasons.map(({ message }) => ({ device: device.name, reason: message }));
  });
}
