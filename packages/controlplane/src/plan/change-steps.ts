/** Turns a change set into the planner's steps. Pure. */

import {
  type PolicyChange,
  valueOfDefaults,
  valueOfDelegation,
  valueOfDomain,
  valueOfNetwork,
  valueOfRule,
} from "@arctic/client/schema";
import type { PolicyLists } from "../resources/resource.ts";
import type { State } from "../resources/state.ts";
import { settingsOf, subjectsIn, titleOf } from "../resources/state.ts";
import type { ResourceType } from "../resources/table.ts";
import { RESOURCE_TYPES, RESOURCES } from "../resources/table.ts";
import type { Step } from "./planner.ts";
import { subjectAfter } from "./planner.ts";

/** Returns the steps that a valid change set stands for. A new device with a deleted device's key is a rename. */
export function stepsOfChanges(state: State, changes: readonly PolicyChange[]): Step[] {
  const byTitle = new Map(state.subjects.map((subject) => [titleOf(subject), subject]));
  const steps = changes.map((change): Step => {
    const type = RESOURCE_TYPES.find((one) => RESOURCES[one].change === change.type) as ResourceType;
    const name = "name" in change ? change.name : "";
    const isNew = "if_new" in change && change.if_new === true;
    const present = isNew ? undefined : byTitle.get(titleOf({ type, settings: { name } }));
    const item = itemOf(change);
    const wanted = item && subjectAfter(type, settingsOf(type, { name, ...item }), present).settings;
    return { type, present, wanted, ...(change.type === "rule" && { emptyGroups: change.empty_groups ?? [] }) };
  });
  const isDeletion = ({ type, wanted }: Step) => type === "device" && wanted === undefined;
  const deletedByKey = new Map(steps.filter(isDeletion).map(({ present }) => [present?.settings.public_key, present]));
  const others = steps
    .filter((step) => !isDeletion(step))
    .map((step) =>
      step.type === "device" && !step.present ? { ...step, present: deletedByKey.get(step.wanted?.public_key) } : step,
    );
  const renamed = new Set(others.map(({ present }) => present));
  return [...steps.filter((step) => isDeletion(step) && !renamed.has(step.present)), ...others];
}

/** Returns the item that a change writes, with the defaults of its fields. A setting with its default value has none. */
function itemOf(change: PolicyChange): object | undefined {
  if (change.value === null) return undefined;
  const setting = (lists: PolicyLists) => subjectsIn(lists)[0]?.settings;
  switch (change.type) {
    case "network":
      return { ...valueOfNetwork(change.value), name: change.value.name ?? change.name };
    case "device":
      return { ...change.value, groups: change.value.groups ?? [] };
    case "rule":
      return { ...valueOfRule(change.value), proxy: change.value.proxy, opens_gateways: change.value.opens_gateways };
    case "domain":
      return valueOfDomain(change.value);
    case "device_range":
      return setting({ deviceRange: change.value.cidr });
    case "device_defaults":
      return setting({ deviceDefaults: valueOfDefaults(change.value) });
    case "delegation":
      return setting({ delegation: valueOfDelegation(change.value, undefined) });
    case "cluster_domain":
      return setting({ clusterDomain: change.value });
    default:
      return change.value;
  }
}
