/** Keeps the delegation's groups and range apart from the names and networks that a change set would produce. Pure. */

import { networksOfDevice, overlaps } from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { delegatedGroups } from "@arctic/core/internal";
import { type Draft, delegationAfter, type Edit, type EditRefusal, itemsAfter, lansAmong } from "../resources/draft.ts";

/** The names and the LANs of a network, a device or a server. */
interface Item {
  readonly title: string;
  readonly names: readonly string[];
  readonly lans: readonly Cidr[];
}

/** Blames the delegation for its new groups and its new range, and other edits for their new names and addresses. */
export function* delegationRefusals(draft: Draft): Generator<EditRefusal> {
  const after = delegationAfter(draft);
  const range = parseCidr(after?.range ?? "");
  if (after === undefined || range === undefined) return;
  const groups = delegatedGroups(after);
  const isInRange = (item: Item | undefined): boolean => item?.lans.some((lan) => overlaps(lan, range)) === true;
  const { edits, items } = itemsOf(draft);
  const edit = draft.delegation;
  if (edit !== undefined) {
    const added = groups.filter((group) => !delegatedGroups(edit.before).includes(group));
    const isNewRange = edit.before?.range !== after.range;
    if (isNewRange && (range.prefix < 8 || range.prefix > 30))
      yield { edit, code: "INVALID_CIDR", message: `${after.range} needs a prefix length from 8 to 30` };
    for (const item of items) {
      const group = item.names.find((name) => added.includes(name));
      if (group !== undefined)
        yield conflict(edit, `the group ${group} has the name of ${item.title}: give one of them another name`);
      if (isNewRange && isInRange(item))
        yield conflict(edit, `${after.range} overlaps ${item.title}: choose another range for people's devices`);
    }
  }
  for (const { edit, before, after: item } of edits) {
    if (item === undefined) continue;
    const group = item.names.find((name) => groups.includes(name) && before?.names.includes(name) !== true);
    if (group !== undefined)
      yield conflict(edit, `${item.title} has the name of a group of people who sign in: choose another name`);
    if (isInRange(item) && !isInRange(before))
      yield conflict(
        edit,
        `${item.title} overlaps ${after.range}, the range of people's devices: see arctic sign-in show`,
      );
  }
}

function conflict(edit: Edit<unknown>, message: string): EditRefusal {
  return { edit, code: "CONFLICT", message };
}

/** Returns the edits of networks, devices and servers in one form, and all such items afterwards. */
function itemsOf({ present, networks, devices, servers }: Draft) {
  const of = <T>(all: readonly T[], edits: readonly Edit<T>[], itemOf: (one: T) => Item) => ({
    items: itemsAfter(all, edits).map(itemOf),
    edits: edits.map((edit) => ({
      edit: edit as Edit<unknown>,
      before: edit.before && itemOf(edit.before),
      after: edit.after && itemOf(edit.after),
    })),
  });
  const parts = [
    of(present.networks, networks, (network) => ({
      title: `the network ${network.name}`,
      names: [network.name, network.first_name ?? network.name],
      lans: lansAmong([network]).map(({ addresses }) => addresses),
    })),
    of(present.devices, devices, (device) => ({
      title: `the device ${device.name}`,
      names: networksOfDevice(device).map(({ name }) => name),
      lans: lansAmong(networksOfDevice(device)).map(({ addresses }) => addresses),
    })),
    of(present.servers, servers, ({ name }) => ({ title: `the server ${name}`, names: [name], lans: [] })),
  ];
  return { edits: parts.flatMap(({ edits }) => edits), items: parts.flatMap(({ items }) => items) };
}
