/** Keeps a new item from inheriting a rule, a server or a domain that refers to an earlier device's address or name. Pure. */

import { contains, type Device, lanNameOf, networksOfDevice, type Rule } from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { selectorsOf } from "@arctic/core/internal";
import { type Draft, type Edit, type EditRefusal, itemsAfter, untouched, written } from "../resources/draft.ts";

/** The single addresses that networks, rules, servers and domains name. */
export function reservedAddresses({ present, networks, rules, servers, domains }: Draft): string[] {
  const selectors = [...present.rules, ...written(rules)].flatMap(selectorsOf);
  const cidrs = itemsAfter(present.networks, networks).map(({ cidr }) => cidr);
  return [
    ...[...cidrs, ...selectors].flatMap((selector) => /^([\d.]+)\/32$/.exec(selector)?.[1] ?? []),
    ...itemsAfter(present.servers, servers).flatMap(({ addresses }) => addresses),
    ...itemsAfter(present.domains, domains).flatMap(({ to }) => to),
  ];
}

/**
 * Yields the devices that get an address which a rule, a server or a domain already names. A device may return to its own earlier address.
 * @param versions the earlier versions of all devices
 */
export function* inheritedRules(draft: Draft, versions: readonly Device[]): Generator<EditRefusal> {
  const { present } = draft;
  if (draft.devices.length === 0) return;
  const references = [
    ...lastingReferences("rule", present.rules, draft.rules, selectorsOf),
    ...lastingReferences("server", present.servers, draft.servers, ({ addresses }) => addresses),
    ...lastingReferences("domain", present.domains, draft.domains, ({ to }) => to),
  ];
  const versionsByName = Map.groupBy(versions, ({ name }) => name);
  for (const edit of draft.devices) {
    const { before, after } = edit;
    if (after === undefined) continue;
    const ownVersions = (versionsByName.get(before?.name ?? after.name) ?? []).filter(({ public_key }) =>
      [after.public_key, before?.public_key].includes(public_key),
    );
    const next = addressesOf(after);
    const earlier = ownVersions.flatMap(addressesOf);
    const inherited = references.find(
      ({ part }) => next.some((own) => contains(own, part)) && !earlier.some((own) => contains(own, part)),
    );
    if (inherited === undefined) continue;
    const { type, name, text } = inherited;
    const message = `the device ${after.name} would inherit the ${type} ${name}, which refers to ${text}: choose another address, or first change or delete that ${type}`;
    yield { edit, code: "CONFLICT", message };
  }
}

/**
 * Yields the edits that give an item or a group the name of a deleted device, while a rule still allows that name.
 * @param deleted the names of the devices that have lost a key
 * @param reinstated the devices that the request declares to be the deleted ones
 */
export function* inheritedNames(
  { present, networks, devices, servers, rules }: Draft,
  deleted: readonly string[],
  reinstated: ReadonlySet<string>,
): Generator<EditRefusal> {
  const namesOf = ({ name, groups = [] }: { readonly name: string; readonly groups?: readonly string[] }) => [
    name,
    ...groups,
  ];
  const allowedBy = ({ from, to }: Rule) => [...from, ...to];
  const vacant = new Map(deleted.flatMap((name) => [name, lanNameOf(name)].map((one) => [one, name] as const)));
  if (vacant.size === 0) return;
  const holders = [...present.networks, ...present.servers, ...(present.allDevices ?? []).flatMap(networksOfDevice)];
  for (const name of holders.flatMap(namesOf)) vacant.delete(name);
  for (const edit of [...networks, ...devices, ...servers]) {
    if (edit.after === undefined || reinstated.has(edit.after.name)) continue;
    const { name: own } = edit.after;
    for (const name of namesOf(edit.after).flatMap((one) => [one, lanNameOf(one)])) {
      if (!vacant.has(name)) continue;
      const naming = present.rules.filter((rule) => allowedBy(rule).includes(name)).map((rule) => rule.name);
      const rule = itemsAfter(present.rules, rules).find(
        (one) => naming.includes(one.name) && allowedBy(one).includes(name),
      );
      if (rule === undefined) continue;
      const device = vacant.get(name);
      const message = `${own} would inherit the rule ${rule.name} from the deleted device ${device}: choose another name, or first change or delete that rule. To replace the deleted device, use arctic devices add ${device} --peer GATEWAY --reinstate (in the API: reinstate)`;
      yield { edit, code: "CONFLICT", message };
    }
  }
}

function addressesOf(device: Device): Cidr[] {
  return networksOfDevice(device).flatMap(({ cidr }) => parseCidr(cidr) ?? []);
}

/** Returns the CIDRs and addresses that an item names both before and after the edits. */
function lastingReferences<T extends { readonly name: string }>(
  type: string,
  all: readonly T[],
  edits: readonly Edit<T>[],
  textsOf: (item: T) => readonly string[],
): { type: string; name: string; text: string; part: Cidr }[] {
  const kept = untouched(all, edits).map((item) => ({ before: item, after: item }));
  return [...kept, ...edits].flatMap(({ before, after }) => {
    if (before === undefined || after === undefined) return [];
    const earlier = textsOf(before);
    return textsOf(after).flatMap((text) => {
      const part = parseCidr(text) ?? parseCidr(`${text}/${text.includes(":") ? 128 : 32}`);
      return part !== undefined && earlier.includes(text) ? { type, name: after.name, text, part } : [];
    });
  });
}
