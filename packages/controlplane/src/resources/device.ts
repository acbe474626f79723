/** Devices as a resource: their row in the table, the edits that are refused, and the edits that grant access. Pure. */

import type { Settings } from "@arctic/client/portable";
import {
  type Access,
  contains,
  type Device,
  endOfDevice,
  lansBehind,
  networksOfDevice,
  overlaps,
} from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { connectedLans, POLICY_FIELDS } from "@arctic/core/internal";
import { type Draft, deviceRangeOf, type EditRefusal, itemsAfter, untouched } from "./draft.ts";
import { covers, hasNewItem, type Resource } from "./resource.ts";

export const DEVICE: Resource = {
  change: "device",
  label: "devices",
  fields: Object.keys(POLICY_FIELDS.device),
  chosenFields: ["address"],
  itemsIn: ({ devices }) => devices?.filter(({ person }) => person === undefined),
};

/** @param access the networks and servers after the edits */
export function* deviceRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
  if (draft.devices.length === 0) return;
  const rangeText = deviceRangeOf(draft);
  const range = parseCidr(rangeText ?? "");
  const networks = itemsAfter(draft.present.networks, draft.networks);
  const networkNames = new Set(networks.map(({ name }) => name));
  const renamed = new Map(networks.map(({ name, first_name }) => [first_name, name]));
  const others = untouched(draft.present.devices, draft.devices);
  const byAddress = new Map(others.map((device) => [device.address, device]));
  const byKey = new Map(others.map((device) => [device.public_key, device]));
  const conflictOf = (device: Device, before: Device | undefined): string | undefined => {
    const twin = byAddress.get(device.address) ?? byKey.get(device.public_key);
    if (twin !== undefined)
      return `has the ${twin.address === device.address ? "address" : "key"} of ${twin.name}: each needs its own`;
    const lans = lansBehind(device).flatMap((text) => parseCidr(text) ?? []);
    if (range !== undefined && lans.some((lan) => overlaps(range, lan)))
      return `has a network that overlaps ${rangeText}, the device range`;
    if (lans.some((lan) => contains(lan, parseCidr(`${device.address}/32`) as Cidr)))
      return "has an address inside its own network: leave the address out";
    const gateway = draft.gateways?.(device.peer_id);
    const isNew = (text: string) => before?.peer_id !== device.peer_id || !lansBehind(before).includes(text);
    const taken = lansBehind(device).find(
      (text) => isNew(text) && gateway && connectedLans(gateway).some((lan) => contains(parseCidr(text) as Cidr, lan)),
    );
    if (taken !== undefined)
      return `has the network ${taken}, which would cut ${gateway?.name} off from a LAN of its own: renumber one of the two`;
    const own = networksOfDevice(device);
    if (own.some(({ name }) => networkNames.has(name))) return "has the name of a network: choose another one";
    const holder = own.map(({ name }) => renamed.get(name)).find(Boolean);
    if (holder !== undefined)
      return `has the original name of the network ${holder}, which stays reserved: choose another name, or first delete ${holder}`;
    return own.map(({ name }) => access.conflictOf(name)).find(Boolean);
  };
  for (const edit of draft.devices) {
    const { after } = edit;
    if (after === undefined) continue;
    const conflict = conflictOf(after, edit.before);
    if (conflict !== undefined) yield { edit, code: "CONFLICT", message: `the device ${after.name} ${conflict}` };
    byAddress.set(after.address, after);
    byKey.set(after.public_key, after);
  }
}

export function deviceGrants(before: Settings, after: Settings): boolean {
  const hasLargerLan = lansBehind(after).some((lan) => !lansBehind(before).some((old) => covers(old, lan)));
  return (
    after.public_key !== before.public_key ||
    // A rule may name the new address.
    after.address !== before.address ||
    endOfDevice(after) > endOfDevice(before) ||
    hasNewItem(before.groups, after.groups) ||
    hasLargerLan
  );
}
