/**
 * Rules as a resource: their row in the table, the edits that are refused, the edits that grant access, and the part of a
 * rule that an export or a merge carries. Pure.
 */

import {
  Access,
  contains,
  gatewaySelector,
  joinPorts,
  networksOfDevice,
  parsePorts,
  type Rule,
} from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import { endOfRule, POLICY_FIELDS, selectorsOf } from "@arctic/core/internal";
import { type Draft, type EditRefusal, untouched } from "./draft.ts";
import { flawOfExceptions, isIdle } from "./exceptions.ts";
import { hasNewItem, type Resource } from "./resource.ts";

export const RULE: Resource = {
  change: "rule",
  label: "rules",
  fields: Object.keys(POLICY_FIELDS.rule),
  chosenFields: ["opens_gateways"],
  keptFields: ["except"],
  offByField: { opens_gateways: false },
  itemsIn: ({ rules }) => rules,
};

/** @param access the networks and servers after the edits */
export function* ruleRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
  const { present } = draft;
  let withExpired: Access | undefined;
  for (const edit of draft.rules) {
    const { before, after } = edit;
    if (after === undefined || (after.except === undefined && access.problemOfRule(after) === undefined)) continue;
    // A rule may name an expired device, which can be renewed, and an enrolled device.
    withExpired ??= new Access(
      [
        ...access.networks,
        ...untouched(present.allDevices ?? present.devices, draft.devices).flatMap(networksOfDevice),
      ],
      [],
      access.servers,
      access.delegatedGroups,
      [...(draft.emptyGroups ?? []), ...[...present.networks, ...present.devices].flatMap(({ groups }) => groups)],
      access.hosts,
    );
    // A selector that had no effect before must not keep an operator from changing the rest of its rule.
    const isChecked = (side: "from" | "to" | "except") => (selector: string) =>
      !before?.[side]?.includes(selector) || present.access.select(selector).addresses.length > 0;
    const checked = { ...after, from: after.from.filter(isChecked("from")), to: after.to.filter(isChecked("to")) };
    const exceptions = after.except?.filter(isChecked("except"));
    const problem =
      withExpired.problemOfRule(checked) ??
      flawOfExceptions(after, withExpired, exceptions, before?.except)?.join(": ");
    if (problem === undefined) continue;
    const meant = after.to.find((one) => !selectsAny(access, one) && selectsAny(access, gatewaySelector(one)));
    const hint = meant === undefined ? "" : `. For the gateway itself, write ${gatewaySelector(meant)}`;
    const { selector = "" } = withExpired.flawFacts(checked) ?? {};
    const field = (["from", "to"] as const).find((side) => checked[side].includes(selector)) ?? "except";
    yield { edit, code: "INVALID_REQUEST", message: `the rule ${after.name} ${problem}${hint}`, field };
  }
}

export function ruleGrants(before: Rule, after: Rule, access: Access): boolean {
  const addressesOf = (side: readonly string[]) => side.flatMap((selector) => access.select(selector).addresses);
  const isWider = (side: "from" | "to") => {
    const allowed = addressesOf(before[side]);
    const added = after[side].filter((selector) => !before[side].includes(selector));
    return (
      // An empty group grants access once it has a member.
      added.some((selector) => addressesOf([selector]).length === 0) ||
      addressesOf(added).some((cidr) => !allowed.some((outer) => contains(outer, cidr)))
    );
  };
  const portsOf = (...rules: Rule[]) =>
    JSON.stringify(joinPorts(rules.map(({ ports }) => ports?.flatMap((text) => parsePorts(text) ?? []))));
  return (
    endOfRule(after) > endOfRule(before) ||
    (after.opens_gateways === true && !before.opens_gateways) ||
    after.to.some((selector) => access.select(selector).isGateway && !before.to.includes(selector)) ||
    hasNewItem(after.except ?? [], before.except ?? []) ||
    isWider("from") ||
    isWider("to") ||
    portsOf(before, after) !== portsOf(before)
  );
}

/**
 * Returns the part of a rule that another cluster with these networks accepts. It loses the `lost` selectors, which select
 * nothing, and the `idle` exceptions, which lie in neither side. `rule` is undefined if nothing remains.
 */
export function portableRule<T extends Rule>(
  given: T,
  access: Access,
  emptyGroups: readonly string[] = [],
): { readonly rule: T | undefined; readonly lost: string[]; readonly idle: string[] } {
  const doubtful = access.lostExceptionOf(given);
  if (doubtful !== undefined) return { rule: undefined, lost: [doubtful], idle: [] };
  const isKnown = (selector: string): boolean => {
    const { isGateway, addresses } = access.select(selector);
    return emptyGroups.includes(selector) || isGateway || addresses.length > 0;
  };
  // An exception's CIDR need not lie inside a network.
  const isWide = (selector: string) => given.except?.includes(selector) && parseCidr(selector) !== undefined;
  const lost = selectorsOf(given).filter((selector) => !isKnown(selector) && !isWide(selector));
  const known = narrowedRule(given, (selector) => !lost.includes(selector));
  const idle = known?.except?.filter((selector) => isIdle(selector, known, access)) ?? [];
  return { rule: known && narrowedRule(known, (selector) => !idle.includes(selector)), lost, idle };
}

/** Removes selectors from a rule. Returns the same object if all are kept, and `undefined` if a side becomes empty. */
export function narrowedRule<T extends Rule>(rule: T, isKept: (selector: string) => boolean): T | undefined {
  if (selectorsOf(rule).every(isKept)) return rule;
  const from = rule.from.filter(isKept);
  const to = rule.to.filter(isKept);
  const except = rule.except?.filter(isKept);
  if (from.length === 0 || to.length === 0) return undefined;
  return { ...rule, from, to, ...(except && { except: except.length > 0 ? except : undefined }) };
}

/** Whether a rule's selector matches a LAN or a device. */
export function selectsAny(access: Access, selector: string): boolean {
  return access.select(selector).networks.some(({ isInternet }) => !isInternet);
}
