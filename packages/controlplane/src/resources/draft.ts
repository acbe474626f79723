/** A change set as the checks see it: the edits of each type, beside the present items. Pure. */

import {
  type Access,
  type AnyDevice,
  type Delegation,
  type Device,
  type ForwardedDomain,
  type Gateways,
  isOwnAddress,
  type NamedServer,
  type Network,
  networksOfDevice,
  type Rule,
  usualRange,
} from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";

/** An edit creates an item if `before` is absent, and deletes it if `after` is absent. The two names differ in a rename. */
export interface Edit<T> {
  readonly before?: T | undefined;
  readonly after?: T | undefined;
}

/** The reason why one edit cannot be stored. */
export interface EditRefusal {
  readonly edit: Edit<unknown>;
  readonly code: "CONFLICT" | "INVALID_CIDR" | "INVALID_REQUEST";
  readonly message: string;
  /** The item's field that causes the refusal, if a single field does. */
  readonly field?: string | undefined;
}

/** The state before a change set. */
export interface Present {
  readonly networks: readonly Network[];
  readonly devices: readonly Device[];
  /** `devices` and the enrolled devices. Absent if no cluster is at hand. */
  readonly allDevices?: readonly AnyDevice[];
  readonly delegation?: Delegation | undefined;
  readonly rules: readonly Rule[];
  readonly servers: readonly NamedServer[];
  readonly domains: readonly ForwardedDomain[];
  readonly clusterDomain: string;
  readonly deviceRange: string | undefined;
  readonly access: Pick<Access, "networks" | "lanAt" | "select" | "hosts">;
}

/** The present state, with the edits of a change set. */
export interface Draft {
  readonly present: Present;
  readonly networks: readonly Edit<Network>[];
  readonly devices: readonly Edit<Device>[];
  readonly rules: readonly Edit<Rule>[];
  readonly servers: readonly Edit<NamedServer>[];
  readonly domains: readonly Edit<ForwardedDomain>[];
  /** Present if the set names the cluster domain. */
  readonly clusterDomain?: Edit<string> | undefined;
  /** Present if the set names the delegation. */
  readonly delegation?: Edit<Delegation> | undefined;
  /** Absent if no cluster is at hand. */
  readonly gateways?: Gateways;
  /** Present if the set names the device range. */
  readonly range?: Edit<string> | undefined;
  /** Groups that rules may name even without a member. */
  readonly emptyGroups?: readonly string[];
  /** The LANs that gateways report. The default device range avoids them. */
  readonly reportedLans: readonly Cidr[];
}

/** Returns the items that no edit changes. */
export function untouched<T>(all: readonly T[], edits: readonly Edit<T>[]): T[] {
  const touched = new Set(edits.map(({ before }) => before));
  return all.filter((item) => !touched.has(item));
}

export function written<T>(edits: readonly Edit<T>[]): T[] {
  return edits.flatMap(({ after }) => after ?? []);
}

/** Returns all items after the edits. */
export function itemsAfter<T>(all: readonly T[], edits: readonly Edit<T>[]): T[] {
  return [...untouched(all, edits), ...written(edits)];
}

export function delegationAfter({ present, delegation }: Draft): Delegation | undefined {
  return delegation === undefined ? present.delegation : delegation.after;
}

/**
 * Returns the networks that must be in force afterwards, including those of devices. The edited networks come last, so
 * that a conflict is blamed on them. Enrolled devices are left out, because they yield to every edit.
 */
export function networksToEnforce({ present, networks, devices }: Draft): Network[] {
  const touchedNetworks = new Set(networks.map(({ before }) => before?.name));
  const touchedDevices = new Set(devices.map(({ before }) => before?.name));
  const kept = present.access.networks.filter(({ name, device, enrolment }) =>
    device === undefined ? !touchedNetworks.has(name) : enrolment === undefined && !touchedDevices.has(device),
  );
  return [...kept, ...written(networks), ...written(devices).flatMap(networksOfDevice)];
}

/**
 * Returns the LANs that a device range must not overlap, under both their real and their mapped addresses. A gateway's own
 * address may lie in the range.
 */
export function lansAmong(networks: readonly Network[]): { name: string; addresses: Cidr }[] {
  return networks
    .filter((network) => network.device !== network.name && !isOwnAddress(network))
    .flatMap(({ name, cidr, as = cidr }) => [as, cidr].map((text) => ({ name, addresses: parseCidr(text) as Cidr })))
    .filter(({ addresses }) => addresses.prefix > 0);
}

/** Returns the present devices that the set does not delete. */
export function lastingDevices({ present, devices }: Draft): Device[] {
  return untouched(
    present.devices,
    devices.filter(({ after }) => after === undefined),
  );
}

/** Returns the range that new devices get their addresses from. The set's own devices do not affect the default. */
export function deviceRangeOf(draft: Draft): string | undefined {
  const chosen = draft.range ? draft.range.after : draft.present.deviceRange;
  if (chosen !== undefined) return chosen;
  const devices = draft.devices.map(({ before }) => ({ before }));
  const lans = lansAmong(networksToEnforce({ ...draft, devices })).map(({ addresses }) => addresses);
  // A default range that the delegation has taken over stays the default, like a range that has a device.
  const delegated = draft.present.delegation?.range ?? "";
  const first = { address: delegated.split("/")[0] ?? "" };
  const pinned = usualRange([first], []) === delegated ? [first] : [];
  return usualRange([...lastingDevices(draft), ...pinned], [...lans, ...draft.reportedLans]);
}
