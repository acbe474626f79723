/** Turns the planner's steps into the API's change sets. Pure. */

import type { Device, PolicyChange } from "@arctic/client/schema";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import type { ResourceType } from "../resources/table.ts";
import { RESOURCES } from "../resources/table.ts";
import type { Step } from "./planner.ts";
import { requestOf } from "./steps.ts";

/** Services and peer settings belong to their peers, so they are not part of a change set. */
export function isPolicyStep({ type }: Step): boolean {
  return type !== "peer" && type !== "service";
}

/** Returns the change set for the steps that concern the policy. */
export function changesOf(steps: readonly Step[]): PolicyChange[] {
  const withoutRenames = steps.filter(isPolicyStep).flatMap((step): Step[] => {
    const { type, present, wanted } = step;
    const isRename = type === "device" && present && wanted && present.settings.name !== wanted.name;
    return isRename
      ? [
          { type, present },
          { type, wanted, reinstates: true },
        ]
      : [step];
  });
  return withReplacementsJoined(withoutRenames.map(changeOfStep));
}

export function changeOfStep(step: Step): PolicyChange {
  const { present, wanted, reinstates = false, emptyGroups } = step;
  const { change: type, settingId, isLock, offByField = {}, changeValueOf } = RESOURCES[step.type as ResourceType];
  const { id: name, body = null } = requestOf(step);
  const given = changeValueOf ? changeValueOf(wanted) : body;
  const unset = Object.entries(offByField).filter(
    ([field]) => wanted && !wanted[field] && (step.isRestoring || present?.settings[field]),
  );
  const takesIfNew = !isLock && type !== "device_range" && type !== "cluster_domain";
  return {
    type,
    ...(settingId === undefined && { name }),
    value: unset.length > 0 ? { ...given, ...Object.fromEntries(unset) } : given,
    ...(present === undefined ? takesIfNew && { if_new: true } : !isLock && present.etag && { if_match: present.etag }),
    ...(type === "device" && wanted && { reinstate: reinstates }),
    ...(emptyGroups && { empty_groups: emptyGroups }),
  } as PolicyChange;
}

/** Joins the deletion and the creation of one name, because a change set has only one change for each item. */
export function withReplacementsJoined(changes: readonly PolicyChange[]): PolicyChange[] {
  const groups = Map.groupBy(changes, (change) =>
    // A network is a different item if it only takes over a name.
    change.type !== "network" && "name" in change ? `${change.type} ${change.name}` : change,
  );
  return [...groups.values()].flatMap((group) => {
    const deletion = group.find(({ value }) => value === null);
    if (deletion === undefined || !("if_match" in deletion) || group.length === 1) return group;
    const others = group.filter((change) => change !== deletion);
    return others.map((change) => ({ ...change, if_new: undefined, if_match: deletion.if_match }));
  });
}

/** Returns the change that deletes a device. Only its gateway can delete an enrolled device, so that device loses its key. */
export function deviceDeletion({ name, public_key, person }: Device): PolicyChange {
  return person === undefined
    ? { type: "device", name, value: null }
    : { type: "revoked_key", name, value: { public_key } };
}

export function expiryChange(device: Device, expires_at: string | undefined): PolicyChange {
  return {
    type: "device",
    name: device.name,
    value: { ...fieldsOf(POLICY_FIELDS.device, device), expires_at },
    if_match: device.etag,
  };
}
