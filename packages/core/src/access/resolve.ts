/** Resolves the lists of a policy. */

import { policySubjectOf } from "../kinds/policy.ts";
import type { LiveRecord } from "../registry/record.ts";
import { Access } from "./access.ts";
import type { AnyDevice } from "./devices.ts";
import { networksOfDevice } from "./devices.ts";
import type { NamedServer } from "./dns/resources.ts";
import { isEnrolledName } from "./sign-in/records.ts";
import type { Network, Rule } from "./values.ts";
import { ALL, isName } from "./values.ts";

interface Dated {
  readonly changed_at: string;
}

/**
 * Networks, rules and devices, resolved. If two networks overlap, the network that was changed earlier is in force. An
 * enrolled device always yields to what an operator has signed.
 */
export function accessFrom(
  networks: readonly (Network & Dated)[],
  rules: readonly Rule[],
  devices: readonly (AnyDevice & Dated)[] = [],
  servers: readonly NamedServer[] = [],
  groups: readonly string[] = [],
  emptyGroups: readonly string[] = [],
): Access {
  const ofDevices = devices.flatMap((one) =>
    networksOfDevice(one).map((network) => ({ ...network, changed_at: one.changed_at })),
  );
  const all = [...networks, ...ofDevices];
  const signed = all.filter(({ enrolment }) => enrolment === undefined);
  const byAge = signed.sort((a, b) => Date.parse(a.changed_at) - Date.parse(b.changed_at));
  return new Access(
    [...byAge, ...all.filter(({ enrolment }) => enrolment !== undefined)],
    rules,
    servers,
    groups,
    emptyGroups,
  );
}

/**
 * Returns the groups that rules name. A group has no record, and lasts as long as it has a member or a rule. Agents
 * refuse a rule with an unknown name, so a name is a group unless a network, a device or a server has or had that name.
 */
export function groupsInRules(
  rules: readonly Rule[],
  networks: readonly Network[],
  records: readonly LiveRecord[],
): string[] {
  const names = new Set(rules.flatMap(({ from, to }) => [...from, ...to]));
  for (const { name } of networks) names.delete(name);
  for (const { id } of records) names.delete(/^(?:network|device|server):(.*)/.exec(policySubjectOf(id))?.[1] ?? "");
  return [...names].filter((name) => isName(name) && name !== ALL && !isEnrolledName(name));
}
