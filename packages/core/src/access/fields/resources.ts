/** The field tables of the policy resources, by the type that their subjects name. */
import { DEVICE_FIELDS } from "../devices.ts";
import { NETWORK_FIELDS, RULE_FIELDS } from "../values.ts";
import { descriptiveFieldsIn } from "./table.ts";

/** The fields that an operator sets on each type of resource, except its name. */
export const POLICY_FIELDS = { network: NETWORK_FIELDS, device: DEVICE_FIELDS, rule: RULE_FIELDS } as const;

/** A type of resource that has a field table. */
export type PolicyType = keyof typeof POLICY_FIELDS;

/** Returns the descriptive fields in the record of a network, a device or a rule. Other subjects have none. */
export function aboutIn(subject: string, body: Readonly<Record<string, unknown>>): object {
  if (body.about === undefined) return {};
  const [type = ""] = subject.split(":");
  return Object.hasOwn(POLICY_FIELDS, type) ? descriptiveFieldsIn(POLICY_FIELDS[type as PolicyType], body.about) : {};
}
