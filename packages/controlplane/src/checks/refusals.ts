/** Validates the state that a change set would produce. Dry runs, real runs and compose files share this code. Pure. */

import type { Rule } from "@arctic/core/access";
import {
  Access,
  contains,
  type Device,
  gatewaySelector,
  isMappable,
  isOwnAddress,
  lanNameOf,
  lansBehind,
  type Network,
  networksOfDevice,
  overlaps,
  usualRange,
} from "@arctic/core/access";
import { type Cidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { delegatedGroups, selectorsOf } from "@arctic/core/internal";
import { forbiddenKindOf } from "@arctic/dataplane/internal/addresses";
import { selectsAny } from "../plan/revoked-keys.ts";
import { delegationRefusals } from "./delegation-refusals.ts";
import {
  type Draft,
  delegationAfter,
  deviceRangeOf,
  type EditRefusal,
  itemsAfter,
  lansAmong,
  lastingDevices,
  networksToEnforce,
  untouched,
} from "./draft.ts";
import { nameRefusals } from "./name-refusals.ts";

/** Yields the mistakes of the edits. Only edits are blamed: a conflict between two other items blocks nothing. */
export function* refusalsIn(draft: Draft): Generator<EditRefusal> {
  const servers = itemsAfter(draft.present.servers, draft.servers);
  const access = new Access(
    networksToEnforce(draft),
    [],
    servers,
    delegatedGroups(delegationAfter(draft)),
    [],
    draft.present.access.hosts,
  );
  yield* delegationRefusals(draft);
  yield* networkRefusals(draft, access);
  yield* rangeRefusals(draft);
  yield* deviceRefusals(draft, access);
  yield* nameRefusals(draft, access);
  yield* ruleRefusals(draft, access);
  yield* renameRefusals(draft);
}

/** A rename must not give a device or a network the access of a rule that has the new name already. */
function* renameRefusals({ present, networks, devices, rules }: Draft): Generator<EditRefusal> {
  for (const edit of [...networks, ...devices]) {
    const name = edit.after?.name;
    if (edit.before === undefined || name === undefined || name === edit.before.name) continue;
    // A name that is in use can only be taken by a set that also changes its holder, and so says where its access goes.
    if (present.access.select(name).networks.length > 0) continue;
    const hasName = (rule: Rule) => selectorsOf(rule).some((one) => one === name || one === lanNameOf(name));
    const naming = new Set(present.rules.filter(hasName).map((rule) => rule.name));
    const foreign = itemsAfter(present.rules, rules).find((rule) => naming.has(rule.name) && hasName(rule));
    if (foreign === undefined) continue;
    const message = `the rule ${foreign.name} refers to the name ${name} already: choose another name, or first change that rule`;
    yield { edit, code: "CONFLICT", message };
  }
}

function* networkRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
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
      yield { edit, code: "INVALID_CIDR", message };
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

function* rangeRefusals(draft: Draft): Generator<EditRefusal> {
  const { range: edit } = draft;
  const range = parseCidr(edit?.after ?? "");
  if (edit === undefined || range === undefined) return;
  const other = lansAmong(networksToEnforce(draft)).find(({ addresses }) => overlaps(addresses, range));
  if (range.prefix < 8 || range.prefix > 30)
    yield { edit, code: "INVALID_CIDR", message: `${edit.after} needs a prefix length from 8 to 30` };
  else if (other !== undefined)
    yield { edit, code: "CONFLICT", message: `${edit.after} overlaps the network ${other.name}: choose another range` };
}

function* deviceRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
  if (draft.devices.length === 0) return;
  const rangeText = deviceRangeOf(draft);
  const range = parseCidr(rangeText ?? "");
  const networks = itemsAfter(draft.present.networks, draft.networks);
  const networkNames = new Set(networks.map(({ name }) => name));
  const renamed = new Map(networks.map(({ name, first_name }) => [first_name, name]));
  const others = untouched(draft.present.devices, draft.devices);
  const byAddress = new Map(others.map((device) => [device.address, device]));
  const byKey = new Map(others.map((device) => [device.public_key, device]));
  const conflictOf = (device: Device): string | undefined => {
    const twin = byAddress.get(device.address) ?? byKey.get(device.public_key);
    if (twin !== undefined)
      return `has the ${twin.address === device.address ? "address" : "key"} of ${twin.name}: each needs its own`;
    const lans = lansBehind(device).flatMap((text) => parseCidr(text) ?? []);
    if (range !== undefined && lans.some((lan) => overlaps(range, lan)))
      return `has a network that overlaps ${rangeText}, the device range`;
    if (lans.some((lan) => contains(lan, parseCidr(`${device.address}/32`) as Cidr)))
      return "has an address inside its own network: leave the address out";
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
    const conflict = conflictOf(after);
    if (conflict !== undefined) yield { edit, code: "CONFLICT", message: `the device ${after.name} ${conflict}` };
    byAddress.set(after.address, after);
    byKey.set(after.public_key, after);
  }
}

function* ruleRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
  const { present } = draft;
  let withExpired: Access | undefined;
  for (const edit of draft.rules) {
    const { before, after } = edit;
    if (after === undefined || access.problemOfRule(after) === undefined) continue;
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
    const isChecked = (side: "from" | "to") => (selector: string) =>
      !before?.[side].includes(selector) || present.access.select(selector).addresses.length > 0;
    const problem = withExpired.problemOfRule({
      ...after,
      from: after.from.filter(isChecked("from")),
      to: after.to.filter(isChecked("to")),
    });
    if (problem === undefined) continue;
    const meant = after.to.find((one) => !selectsAny(access, one) && selectsAny(access, gatewaySelector(one)));
    const hint = meant === undefined ? "" : `. For the gateway itself, write ${gatewaySelector(meant)}`;
    yield { edit, code: "INVALID_REQUEST", message: `the rule ${after.name} ${problem}${hint}` };
  }
}

/** Returns why no exit would carry traffic to the CIDR, or undefined if exits carry it. */
export function forbiddenRangeText(text: string | undefined): string | undefined {
  const { family = 4, network: value = 0n, prefix = 0 } = parseCidr(text ?? "") ?? {};
  const kind = prefix === 0 ? undefined : forbiddenKindOf({ family, value });
  return kind && `no exit carries traffic to ${text}, because its first address is ${kind}`;
}
