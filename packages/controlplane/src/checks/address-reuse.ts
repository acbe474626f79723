/** Keeps a device from inheriting a rule, a name or a domain that refers to the address of an earlier device. Pure. */

import { contains, type Device, networksOfDevice } from "@arctic/core/access";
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
