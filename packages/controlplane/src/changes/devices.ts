/** Plans a change set's devices. A new device that gets the key of a deleted device is that device, renamed. */

import { type DeviceInput, valueOfDevice } from "@arctic/client/schema";
import { bytesFromBase64url, type PeerId } from "@arctic/core";
import {
  type Device,
  deviceVersionsIn,
  freeAddress,
  networksOfDevice,
  type Policy,
  SUSPENDED_EXPIRY,
} from "@arctic/core/access";
import { type Cidr, isInCidr, parseAddress, parseCidr } from "@arctic/core/cidr";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { Refusal } from "../base/refusal.ts";
import { reservedAddresses } from "../checks/address-reuse.ts";
import { enrolledDeviceNamed, knownDevicesOf } from "../devices/enrolled.ts";
import { deviceServiceOf } from "../records/device-service.ts";
import type { RecordView } from "../records/view.ts";
import { type Draft, deviceRangeOf, type Edit, written } from "../resources/draft.ts";
import { membersOf } from "./empty-draft.ts";
import { type Requested, signedPartOf, withTargets } from "./items.ts";
import { type ChangeScene, checkAddresses, type Planned } from "./planned.ts";
import { needsWrite } from "./statements.ts";
import { suspensionAfter } from "./suspensions.ts";

/** @param draft the set's other edits */
export function planDevices(
  scene: ChangeScene,
  changes: readonly Requested<"device">[],
  draft: Draft,
  suspensions: readonly Requested<"suspension">[],
): (Planned & Edit<Device>)[] {
  const { peer, policy, joining } = scene;
  for (const { name } of changes) refuseIfEnrolled(peer, name);
  const targets = withTargets(policy, policy.devices, changes);
  const deleted = targets.flatMap(({ change, before }) => (change.value === null && before) || []);
  const deletedByKey = new Map(deleted.map((device) => [device.public_key, device]));
  const paired = targets.map(({ change, before }) => ({
    change,
    before: before ?? deletedByKey.get(change.value?.public_key ?? ""),
  }));
  const renamed = new Set(paired.filter(({ change }) => change.value !== null).map(({ before }) => before));
  const gone = deleted.filter((device) => !renamed.has(device)).map((before) => ({ before }));
  const newAddress = addressAllocator(scene, changes, { ...draft, devices: gone });
  const suspendsByName = new Map(suspensions.map(({ name, value }) => [name, value !== null]));
  const keysInUse = new Set(policy.devices.map(({ public_key }) => public_key));

  return paired.map(({ change, before }) => {
    const { name, value: input } = change;
    if (input === null) return { change, before: renamed.has(before) ? undefined : before, facts: {} };
    const address = input.address ?? before?.address ?? newAddress(name, input);
    const value = valueOfDevice(input, address);
    const after = { ...value, name };
    const isNewGateway = input.peer_id !== before?.peer_id && !joining.has(input.peer_id);
    const gateway = isNewGateway ? gatewayFault(peer, input.peer_id) : undefined;
    if (gateway !== undefined) throw new Refusal("CONFLICT", faultText(gateway));
    for (const { cidr } of networksOfDevice(after)) checkAddresses(cidr);
    const renames = before?.name === name ? undefined : before;
    const suspension = suspensionAfter(scene, before, after, suspendsByName.get(name));
    const stored = policy.suspensions.get(input.public_key) ?? before;
    const signed = suspension ? { ...value, expires_at: SUSPENDED_EXPIRY } : value;
    const isWritten =
      renames !== undefined ||
      (suspension && suspension.expires_at !== stored?.expires_at) ||
      needsWrite({ policy }, `device:${name}`, before && signedPartOf(before), signed);
    if (!isWritten) return { change, before, after, facts: undefined };
    const facts = { address, suspension, issued_file: renames && issuedFileOf(policy, renames) };
    const reinstates = change.reinstate === true || keysInUse.has(input.public_key);
    return { change, before, after, facts, reinstates, renames: renames?.name };
  });
}

/** Throws Refusal for the name of an enrolled device, which no operator has signed. */
export function refuseIfEnrolled(peer: RecordView, name: string): void {
  const { person } = enrolledDeviceNamed(peer, name) ?? {};
  if (person === undefined) return;
  throw new Refusal(
    "CONFLICT",
    `${person.name} has enrolled the device ${name}, so an operator cannot change it. Its groups come from the provider, and its file from the sign-in page. To lock it out: arctic devices delete ${name}`,
  );
}

/** Throws Refusal if a device has one of the keys, before or after the set. */
export function planRevokedKeys(
  { policy }: ChangeScene,
  changes: readonly Requested<"revoked_key">[],
  devices: readonly Edit<Device>[],
): Planned[] {
  if (changes.length === 0) return [];
  const nameByKey = new Map([...policy.devices, ...written(devices)].map(({ public_key, name }) => [public_key, name]));
  return changes.map((change) => {
    const { public_key } = change.value;
    const name = nameByKey.get(public_key);
    if (name !== undefined)
      throw new Refusal("CONFLICT", `the device ${name} has the revoked key of ${change.name}: delete ${name} first`);
    return { change, facts: policy.revokedKeys.has(public_key) ? undefined : {} };
  });
}

export function issuedFileOf(policy: Policy, device: Device): NonNullable<Planned["facts"]>["issued_file"] {
  const issued = policy.issuedFileOf(device);
  if (issued === undefined) return undefined;
  const { public_key, address, gateway_key, endpoint, routes, dns, search_domains, mtu } = issued;
  const lists = { routes: [...routes], dns: [...dns], search_domains: [...search_domains] };
  return { public_key, address, gateway_key, endpoint, ...lists, mtu };
}

export function gatewayFault(peer: RecordView, id: PeerId): Fault | undefined {
  const body = peer.bodyOf(id);
  if (body === undefined || (id !== peer.identity.peerId && !peer.node.peers.isMember(id)))
    return fault("device_without_gateway", { cause: "not_a_member", gateway: id });
  if (deviceServiceOf(body) !== undefined) return undefined;
  return fault("device_without_gateway", { cause: "serves_no_devices", gateway: body.name });
}

/** Returns a function that chooses the address of a new device. It throws Refusal if the range is full. */
function addressAllocator(
  { peer, signedDevices }: ChangeScene,
  changes: readonly Requested<"device">[],
  draft: Draft,
): (name: string, input: DeviceInput) => string {
  const text = deviceRangeOf(draft);
  const range = parseCidr(text ?? "");
  const members = membersOf(peer);
  const member = { rank: members.indexOf(peer.identity.peerId), of: members.length };
  const gone = new Set(draft.devices.map(({ before }) => before));
  const taken = new Set([
    ...knownDevicesOf(peer)
      .filter((device) => !gone.has(device))
      .map(({ address }) => address),
    ...changes.flatMap(({ value }) => value?.address ?? []),
    ...reservedAddresses(draft),
  ]);
  // Addresses of deleted devices come last, because a rule that this peer has not received yet may name them.
  const recent = deviceVersionsIn(peer.node.registry.live("policy")).map(({ address }) => address);
  const takenOrRecent = new Set([...taken, ...recent]);
  let signedByName: ReadonlyMap<string, string> | undefined;

  const choose = (name: string, { public_key }: DeviceInput, within: Cidr): string | undefined => {
    signedByName ??= new Map(signedDevices().map((device) => [device.name, device.address]));
    const signed = signedByName.get(name) ?? "";
    const parsed = parseAddress(signed);
    if (parsed !== undefined && isInCidr(within, parsed) && !taken.has(signed)) return signed;
    const seed = (bytesFromBase64url(public_key) ?? new Uint8Array())
      .subarray(0, 4)
      .reduce((sum, byte) => sum * 256 + byte, 0);
    return freeAddress(within, takenOrRecent, member, seed) ?? freeAddress(within, taken, member, seed);
  };
  return (name, input) => {
    const address = range && choose(name, input, range);
    if (address === undefined) {
      const why =
        text === undefined
          ? "networks overlap all usual ranges for devices"
          : `the range ${text} has no free address (addresses that rules refer to are reserved)`;
      throw new Refusal("CONFLICT", `${why}: set another one with arctic devices range CIDR`);
    }
    taken.add(address);
    takenOrRecent.add(address);
    return address;
  };
}
