import {
  type Access,
  contains,
  isMappable,
  isOwnAddress,
  lanNameOf,
  type Network,
  overlaps,
  usualRange,
} from "@arctic/core/access";
import { type Cidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { POLICY_FIELDS, selectorsOf } from "@arctic/core/internal";
import { type Draft, type EditRefusal, itemsAfter, lastingDevices, untouched } from "./draft.ts";
import { covers, hasNewItem, type Resource } from "./resource.ts";

export const NETWORK: Resource = {
  change: "network",
  label: "networks",
  fields: Object.keys(POLICY_FIELDS.network),
  itemsIn: ({ networks }) => networks,
};

/** @param access the networks and servers after the edits */
export function* networkRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
  const devices = itemsAfter(draft.present.devices, draft.devices);
  const deviceNames = new Set(devices.flatMap(({ name }) => [name, lanNameOf(name)]));
  const lasting = lastingDevices(draft);
  const rangeInUse = draft.present.deviceRange ?? (lasting.length > 0 ? usualRange(lasting, []) : undefined);
  const rangeText = draft.range?.after ?? rangeInUse;
  const range = parseCidr(rangeText ?? "");
  const conflictOf = ({ before, after }: Draft["networks"][number]): string | undefined => {
    if (after === undefined) return before && usersOf(before.name, draft);
    const seen = after.as ?? after.cidr;
    const addresses = parseCidr(seen);
    const isNew = (before?.as ?? before?.cidr) !== seen || before?.own_address !== after.own_address;
    if (range && addresses?.prefix && overlaps(range, addresses) && isNew && !isOwnAddress(after))
      return `${seen} overlaps ${rangeText}, the device range: see arctic devices range`;
    if (deviceNames.has(after.name)) return `the network ${after.name} has the name of a device: choose another name`;
    const conflict = access.conflictOf(after.name);
    return conflict && `the network ${after.name} ${conflict}`;
  };
  for (const edit of draft.networks) {
    const { cidr = "", as } = edit.after ?? {};
    if (as !== undefined && !isMappable(cidr, as)) {
      const message = `${cidr} cannot be mapped one to one to ${as}: both must have the same address family and prefix length`;
      yield { edit, code: "INVALID_CIDR", message, field: "as" };
      continue;
    }
    const misshapen = edit.after && ownAddressRefusal(edit.after);
    const message = conflictOf(edit) ?? takenAddress(edit, draft);
    if (misshapen !== undefined) yield { edit, code: "INVALID_REQUEST", message: misshapen };
    else if (message !== undefined) yield { edit, code: "CONFLICT", message };
  }
}

function ownAddressRefusal(network: Network): string | undefined {
  const { name, own_address, own_prefix_length, masquerade } = network;
  if (!own_address)
    return own_prefix_length ? `the network ${name} has own_prefix_length without own_address` : undefined;
  if (isOwnAddress(network) && !masquerade) return undefined;
  return `the network ${name} is a gateway's own address, so it must be one IPv4 address with one gateway, and can be neither mapped nor masqueraded`;
}

/**
 * A gateway that assigned itself an address of its LAN or its uplink would take that address from its holder. An imported
 * server's address is exempt, because the gateway's report may still have the old WireGuard interface.
 */
function takenAddress({ before, after }: Draft["networks"][number], { gateways }: Draft): string | undefined {
  const [peer] = after?.peer_ids ?? [];
  if (
    !after?.own_address ||
    after.own_prefix_length !== undefined ||
    peer === undefined ||
    (before?.own_address && before.cidr === after.cidr)
  )
    return undefined;
  const gateway = gateways?.(peer);
  const address = parseCidr(after.cidr) as Cidr;
  const isAround = (text: string): boolean => [networkOf(text) ?? []].flat().some((one) => contains(one, address));
  const link = gateway?.links.find(({ name, addresses }) => name !== undefined && addresses.some(isAround));
  if (gateway === undefined || link === undefined) return undefined;
  return `${after.cidr} lies in a subnet of ${link.name} on ${gateway.name}: choose an address that no interface uses, or let Arctic choose one`;
}

/** A network cannot be deleted while rules name it: a later network with this name would inherit their access. */
function usersOf(network: string, { present, rules }: Draft): string | undefined {
  const users = untouched(present.rules, rules).filter((rule) => selectorsOf(rule).includes(network));
  if (users.length === 0) return undefined;
  const names = users.map(({ name }) => name).join(", ");
  return `rules still refer to the network ${network}: first change or delete ${names}`;
}

export function networkGrants(before: Network | undefined, after: Network, { rules }: Access): boolean {
  const isWider =
    before === undefined ||
    !covers(before.cidr, after.cidr) ||
    !covers(before.as ?? before.cidr, after.as ?? after.cidr) ||
    hasNewItem(before.groups, after.groups) ||
    hasNewItem(before.peer_ids, after.peer_ids);
  const selections = isWider ? rules.flatMap(({ from, to }) => [...from, ...to]) : [];
  return selections.some(({ networks }) => networks.some(({ name }) => name === after.name));
}

/** Whether a network loses addresses. @param after `undefined` if the network is deleted */
export function dropsAddresses(
  before: { readonly cidr?: unknown },
  after: { readonly cidr?: unknown } | undefined,
): boolean {
  return after === undefined || !covers(after.cidr, before.cidr);
}
