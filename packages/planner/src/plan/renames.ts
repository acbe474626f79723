/** The change set that renames a device. The CLI and the dashboard both send it. Pure. */
import type { Device, DeviceInput, PolicyChange, Rule, RuleInput } from "@arctic/client";
import { lanNameOf, withNames } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";

/** Returns the rules that name a device or the LAN behind it. */
export function rulesNamingDevice(rules: readonly Rule[], device: string): Rule[] {
  return rules.filter(({ from, to }) => [...from, ...to].some((one) => one === device || one === lanNameOf(device)));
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
