/** What operators see of enrolled devices, beyond the policy in force. Pure. */

import type { PeerId } from "@arctic/core";
import type { AnyDevice, Network, Policy, PolicySource, Rule } from "@arctic/core/access";
import { ENROLMENTS, enrolledNameOf, isEnrolledName, isOfPerson, peopleIn, selectorsOf } from "@arctic/core/internal";

interface Source {
  readonly policy: Policy;
  readonly node: Pick<PolicySource, "registry">;
}

/** Returns the devices of blocked people, which the policy leaves out. Each has expired at the time of its block. */
export function blockedDevicesOf({ policy, node }: Source): (AnyDevice & { readonly changed_at: string })[] {
  const blocked = policy.people.filter(({ is_blocked }) => is_blocked);
  if (blocked.length === 0) return [];
  const personByKey = new Map(blocked.map((person) => [`${person.peer_id} ${person.id}`, person]));
  const blockedAtById = new Map(policy.blocks.map(({ name, changed_at }) => [name, changed_at]));
  const records = node.registry.live(ENROLMENTS).filter((record) => !policy.isInterrupted(record));
  return records.flatMap((record) =>
    (peopleIn(record)?.people ?? []).flatMap(({ id, devices }) => {
      const person = personByKey.get(`${record.owner} ${id}`);
      if (person === undefined) return [];
      return devices
        .filter(({ public_key }) => !policy.hasEnded(public_key))
        .map(({ label, public_key, address, enrolled_at }) => ({
          name: enrolledNameOf(id, label),
          peer_id: person.peer_id,
          public_key,
          address,
          groups: [],
          expires_at: blockedAtById.get(id),
          person,
          changed_at: new Date(enrolled_at * 1000).toISOString(),
        }));
    }),
  );
}

/** Returns the devices that an operator can ask about. Those of blocked people come last. */
export function knownDevicesOf(source: Source): readonly AnyDevice[] {
  const blocked = blockedDevicesOf(source);
  return blocked.length === 0 ? source.policy.allDevices : [...source.policy.allDevices, ...blocked];
}

/** Returns the enrolled device with this name, unless an operator's device has the name. */
export function enrolledDeviceNamed(source: Source, name: string): AnyDevice | undefined {
  const device = isEnrolledName(name) ? knownDevicesOf(source).find((one) => one.name === name) : undefined;
  return device?.person === undefined ? undefined : device;
}

const PLACEHOLDERS = "241.0.";

/** True for the address or the CIDR of a placeholder. */
export function isPlaceholder(address: string): boolean {
  return address.startsWith(PLACEHOLDERS);
}

/**
 * Returns a placeholder for the members of each delegated group, and for each person and enrolled device that a rule names. With them,
 * a preview shows what a rule allows people, even before the first sign-in. Their addresses are reserved (RFC 1112).
 */
export function placeholdersFor(
  groups: readonly string[] | undefined,
  rules: readonly Pick<Rule, "from" | "to" | "except">[],
): Network[] {
  if (groups === undefined || groups.length === 0) return [];
  const named = new Set(rules.flatMap(selectorsOf).filter(isOfPerson));
  // The people that an exception takes out of a group need a placeholder in both.
  const excepted = rules.flatMap(({ from, to, except = [] }) =>
    groups
      .filter((group) => from.includes(group) || to.includes(group))
      .flatMap((group) => except.map((exception) => ({ group, exception }))),
  );
  const groupsOf = (name: string) => [
    ...new Set(excepted.flatMap(({ group, exception }) => (exception === name && group !== name ? group : []))),
  ];
  const all = [
    ...groups.map((group) => ({ name: `people in ${group}`, groups: [group] })),
    ...[...named].map((name) => ({ name, groups: groupsOf(name) })),
    ...groups.flatMap((inner) =>
      groupsOf(inner).map((outer) => ({ name: `people in ${outer} and ${inner}`, groups: [outer, inner] })),
    ),
  ];
  return all.map((one, at) => ({
    ...one,
    device: one.name,
    enrolment: "leased",
    cidr: `${PLACEHOLDERS}${at >> 8}.${at & 255}/32`,
    peer_ids: ["" as PeerId],
    masquerade: false,
  }));
}
