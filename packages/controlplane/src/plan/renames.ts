/** Renames a device or a group, together with everything that refers to it. Pure. */
import type { Device, DeviceInput, PolicyChange, Rule, RuleInput } from "@arctic/client";
import { lanNameOf, withNames } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS, selectorsOf } from "@arctic/core/internal";
import { delegationFrom, settingsOfDelegation } from "../resources/delegation.ts";
import type { State, Subject } from "../resources/state.ts";
import { withReferencesRenamed } from "./planner.ts";

/** Returns the rules that name a device or the LAN behind it. */
export function rulesNamingDevice(rules: readonly Rule[], device: string): Rule[] {
  return rules.filter((rule) => selectorsOf(rule).some((one) => one === device || one === lanNameOf(device)));
}

/** Renames a device, and the rules that name it. `value` must have the device's present key. */
export function deviceRenaming(
  rules: readonly Rule[],
  before: Device,
  name: string,
  value: DeviceInput,
): PolicyChange[] {
  const names = new Map([
    [before.name, name],
    [lanNameOf(before.name), lanNameOf(name)],
  ]);
  const ofRule = (rule: Rule): PolicyChange => {
    const renamed: RuleInput = fieldsOf(POLICY_FIELDS.rule, withNames(rule, names));
    return { type: "rule", name: rule.name, value: renamed, if_match: rule.etag };
  };
  return [
    { type: "device", name: before.name, value: null, if_match: before.etag },
    { type: "device", name, value, if_new: true },
    ...rulesNamingDevice(rules, before.name).map(ofRule),
  ];
}

/** Returns the state in which a group has another name in all networks, devices and rules, and in the delegation. */
export function withGroupRenamed(state: State, former: string, name: string): State {
  const renamed = (group: string) => (group === former ? name : group);
  const subjects = state.subjects.map((subject): Subject => {
    const { type, settings } = subject;
    if (type === "rule") return withReferencesRenamed(subject, new Map([[former, name]]));
    if (type === "network" || type === "device")
      return { ...subject, settings: { ...settings, groups: (settings.groups as string[]).map(renamed) } };
    if (type !== "delegation") return subject;
    const terms = delegationFrom(settings);
    const groups = terms.groups.map((mapping) => ({ ...mapping, group: renamed(mapping.group) }));
    return { ...subject, settings: settingsOfDelegation({ ...terms, groups }) };
  });
  return { subjects, emptyGroups: state.emptyGroups?.map(renamed) };
}
