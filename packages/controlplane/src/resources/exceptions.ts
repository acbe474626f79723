/** Checks a rule's exceptions, and the edits that would let a host slip out of one. Pure. */

import {
  type Access,
  contains,
  type Network,
  networksOfDevice,
  overlaps,
  type Rule,
  type Selection,
} from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { delegatedGroups, isOfPerson, serverMarkedBy, uncut } from "@arctic/core/internal";
import { type Draft, type Edit, type EditRefusal, itemsAfter, untouched } from "./draft.ts";

/**
 * Returns a mistake in the rule's exceptions, as a text that completes "the rule NAME …", and its remedy.
 * @param checked the exceptions that must name something
 * @param former the exceptions that the rule had before. They may stay, even if they lie in neither side any more.
 */
export function flawOfExceptions(
  rule: Rule,
  access: Access,
  checked: readonly string[] = rule.except ?? [],
  former: readonly string[] = [],
): readonly [what: string, remedy: string] | undefined {
  if (rule.except === undefined) return undefined;
  for (const given of checked) {
    const selector = serverMarkedBy(given) ?? given;
    if (access.select(selector).isGateway)
      return [`leaves out ${selector}, but a gateway chooses its own name and addresses`, "give the gateway's address"];
    const unknown = parseCidr(selector) ? undefined : access.flawOfRule({ name: rule.name, from: [], to: [selector] });
    if (unknown !== undefined) return unknown;
    if (!former.includes(given) && isIdle(selector, rule, access))
      return [
        `leaves out ${selector}, which lies in neither ${rule.from.join()} nor ${rule.to.join()}`,
        "give a part of one side, or remove that exception",
      ];
  }
  // A group can gain members that the rule does not leave out.
  const isGone = (selection: Selection): boolean => {
    const whole = uncut(selection);
    return selection.cut?.parts.length === 0 && (!isGroup(whole) || rule.except?.includes(whole.selector) === true);
  };
  const resolved = access.resolve(rule);
  const empty = (["from", "to"] as const).find((side) => resolved[side].length > 0 && resolved[side].every(isGone));
  return empty && [`leaves out all of ${rule[empty].join()}, so it would allow nothing`, "leave out only a part"];
}

/** True if an exception lies in neither side of the rule, and is no group or person whose members may come to lie there. */
export function isIdle(selector: string, { from, to }: Rule, access: Access): boolean {
  const sides = [...from, ...to].map((one) => access.select(one));
  const exception = access.select(selector);
  const cidr = parseCidr(selector);
  const parts = cidr ? [cidr] : exception.addresses;
  if (parts.length === 0 || sides.some(({ addresses }) => addresses.length === 0)) return false;
  const hasPeople = sides.some(({ networks }) => networks.some(({ enrolment }) => enrolment !== undefined));
  if (hasPeople && (cidr !== undefined || isOfPerson(selector))) return false;
  if (isGroup(exception) && sides.some((side) => isGroup(side) && isSameKind(side, exception))) return false;
  return !sides.some(({ addresses }) => addresses.some((one) => parts.some((part) => overlaps(one, part))));
}

/** Says why a copy of a rule lacks these exceptions. */
export function idleText(idle: readonly string[]): string {
  return `it loses the exception of ${idle.join(", ")}, which lies in neither side`;
}

/** `all` and a person count as groups. */
function isGroup({ selector, networks, isServer }: Selection): boolean {
  return !isServer && !parseCidr(selector) && !networks.some(({ name }) => name === selector);
}

/** True if both selections have devices, or if both have LANs. */
function isSameKind(one: Selection, other: Selection): boolean {
  const kinds = new Set(one.networks.map(({ device }) => device === undefined));
  return other.networks.some(({ device }) => kinds.has(device === undefined));
}

/** Yields the edits after which a host would remain in a rule's side, while the exception that covered it names nothing. */
export function* escapeRefusals(draft: Draft): Generator<EditRefusal> {
  const { present, delegation } = draft;
  const rules = itemsAfter(present.rules, draft.rules).filter(({ except }) => except !== undefined);
  const unchanged = new Set(untouched(present.rules, draft.rules));
  for (const rule of rules) {
    const former = present.rules.find(({ name }) => name === rule.name)?.except;
    for (const selector of rule.except?.filter((one) => former?.includes(one)) ?? []) {
      const refusal = (edit: Edit<unknown>, what: string): EditRefusal => ({
        edit,
        code: "CONFLICT",
        message: `${what}, so the rule ${rule.name} would no longer leave out ${selector}: first change that rule, or change both with arctic compose apply`,
      });
      const part = parseCidr(selector);
      for (const edit of draft.networks)
        if (part && edit.before && edit.after && movesAway(part, [edit.before], [edit.after]))
          yield refusal(edit, `the network ${edit.after.name} would get other addresses`);
      for (const edit of draft.devices) {
        if (edit.before === undefined || edit.after === undefined) continue;
        const before = networksOfDevice(edit.before);
        if (part && movesAway(part, before, networksOfDevice(edit.after)))
          yield refusal(edit, `the device ${edit.after.name} would get other addresses`);
        if (unchanged.has(rule) && edit.before.name !== edit.after.name && before.some(({ name }) => name === selector))
          yield refusal(edit, `the device ${edit.before.name} would get another name`);
      }
      const isDelegated = (terms: typeof present.delegation) => delegatedGroups(terms).includes(selector);
      if (delegation?.after && isDelegated(present.delegation) && !isDelegated(delegation.after))
        yield refusal(delegation, `the sign-in would lose the group ${selector}`);
    }
  }
}

/** True if an item leaves addresses in `part` for addresses outside it. A network that only grows or shrinks stays. */
function movesAway(part: Cidr, before: readonly Network[], after: readonly Network[]): boolean {
  const addressesOf = (networks: readonly Network[]) => networks.flatMap(({ cidr, as = cidr }) => parseCidr(as) ?? []);
  const onlyIn = (own: readonly Network[], others: readonly Network[]) =>
    addressesOf(own).filter((one) => !addressesOf(others).some((other) => overlaps(one, other)));
  return (
    onlyIn(before, after).some((left) => overlaps(left, part)) &&
    onlyIn(after, before).some((taken) => !contains(part, taken))
  );
}
