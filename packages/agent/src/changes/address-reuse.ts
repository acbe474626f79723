/** Keeps a device from inheriting a rule that names the address of an earlier device. Pure. */

import { contains, type Device, networksOfDevice, type Rule } from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { type Draft, untouched } from "./draft.ts";
import type { Mistake } from "./mistakes.ts";

/** The single IPv4 addresses that rules name. */
export function addressesInRules(rules: readonly Pick<Rule, "from" | "to">[]): string[] {
  const selectors = rules.flatMap(({ from, to }) => [...from, ...to]);
  return selectors.flatMap((selector) => /^([\d.]+)\/32$/.exec(selector)?.[1] ?? []);
}

/**
 * Yields the devices that get an address which a rule already names. A device may return to its own earlier address.
 * @param versions the earlier versions of all devices
 */
export function* inheritedRules(draft: Draft, versions: readonly Device[]): Generator<Mistake> {
  const selectors = lastingSelectors(draft);
  const versionsByName = Map.groupBy(versions, ({ name }) => name);
  for (const edit of draft.devices) {
    const { before, after } = edit;
    if (after === undefined) continue;
    const ownVersions = (versionsByName.get(before?.name ?? after.name) ?? []).filter(({ public_key }) =>
      [after.public_key, before?.public_key].includes(public_key),
    );
    const next = addressesOf(after);
    const earlier = ownVersions.flatMap(addressesOf);
    const inherited = selectors.find(
      ({ part }) => next.some((own) => contains(own, part)) && !earlier.some((own) => contains(own, part)),
    );
    if (inherited === undefined) continue;
    const message = `the device ${after.name} would inherit the rule ${inherited.rule}, which refers to ${inherited.selector}: choose another address, or first change or delete that rule`;
    yield { edit, code: "CONFLICT", message };
  }
}

function addressesOf(device: Device): Cidr[] {
  return networksOfDevice(device).flatMap(({ cidr }) => parseCidr(cidr) ?? []);
}

/** Returns the CIDRs that a rule names both before and after the edits. */
function lastingSelectors({ present, rules }: Draft): { rule: string; selector: string; part: Cidr }[] {
  const kept = untouched(present.rules, rules).map((rule) => ({ before: rule, after: rule }));
  return [...kept, ...rules].flatMap(({ before, after }) => {
    if (before === undefined || after === undefined) return [];
    const earlier = [...before.from, ...before.to];
    return [...after.from, ...after.to].flatMap((selector) => {
      const part = parseCidr(selector);
      return part !== undefined && earlier.includes(selector) ? { rule: after.name, selector, part } : [];
    });
  });
}
