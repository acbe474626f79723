import type { RevokedKey } from "@arctic/client/schema";
import { type Device, valueOfDevice } from "@arctic/client/schema";
import { deviceStatements } from "@arctic/client/signing";
import { bytesFromBase64url, type PeerId } from "@arctic/core";
import {
  type Authored,
  contains,
  DEVICE_RANGE,
  type Device as DeviceValue,
  deviceVersionsIn,
  endOfDevice,
  failoverOf,
  freeAddress,
  networksOfDevice,
  overlaps,
  usualRange,
} from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import type { DeviceReport } from "@arctic/dataplane";
import { withDetail } from "../../compat/fault-detail.ts";
import { deviceServiceOf } from "../../network/device-files.ts";
import { gatewayReportOf } from "../../peer/gateway-record.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { clientNames } from "../access/client-names.ts";
import { enact, enactAll, needsWrite } from "../access/enact.ts";
import { pageOf } from "../http/page.ts";
import { Problem } from "../http/problem.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";
import { addressesInRules, checkInheritedRules } from "./address-reuse.ts";
import { deviceFilesOf } from "./device-files.ts";
import { gatewaysWithoutKey } from "./failover-state.ts";
import { checkAddresses, current, etagFor, existing, signedPartOf } from "./networks.ts";

export const deviceHandlers: Pick<
  Handlers,
  "listDevices" | "getDevice" | "putDevice" | "deleteDevice" | "recordDeviceFile" | "putDeviceRange" | "listRevokedKeys"
> = {
  listDevices: async (call) => {
    const peer = call.peer();
    const sorted = peer.policy.devices.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const { items } = pageOf(sorted, ({ name }) => name, call.query);
    const seen = await statusOf(call, items);
    const now = call.context.clock.now();
    const range = rangeOf(peer);
    const files = deviceFilesOf(peer, range, now);
    const devices = fitting(
      items.map((device) => ({
        ...deviceFrom(peer, device, now),
        status: seen(device),
        file_status: files.statusOf(device),
      })),
    );
    const { next_cursor } = pageOf(sorted, ({ name }) => name, { ...call.query, limit: devices.length });
    return reply({ devices, range, is_range_set: peer.policy.deviceRange !== undefined, next_cursor });
  },
  getDevice: (call) => reply(withTunnel(call)),
  putDevice: async (call) => {
    await announcementOf(call, call.body.peer_id);
    const peer = call.peer();
    const { name } = call.params;
    const before = current(call, "device", peer.policy.devices);
    const reinstated = reinstatedKey(call, before === undefined);
    const address = call.body.address ?? before?.address ?? newAddress(peer, call.body.public_key);
    const value = valueOfDevice(call.body, address);
    checkDevice(call, { name, ...value }, before);
    checkInheritedRules(peer, { name, ...value }, before);
    const facts = { address, had_network: before?.network !== undefined };
    if (needsWrite(peer, `device:${name}`, before && signedPartOf(before), value)) {
      const statements = deviceStatements(name, call.body, facts);
      enactAll(
        call,
        statements.map((statement) => ({ ...statement, reinstates: reinstated !== undefined })),
        facts,
      );
    }
    return reply({ ...withTunnel(call), reinstated });
  },
  recordDeviceFile: (call) => {
    const { name, public_key } = existing("device", call.params.name, call.peer().policy.devices);
    if (public_key !== call.body.public_key)
      throw new Problem(
        "PRECONDITION_FAILED",
        `the device ${name} has a different key from this file: create a new file`,
      );
    enact(call, `issued:${name}`, call.body);
    const { tunnel: _, ...device } = withTunnel(call);
    return reply(device);
  },
  listRevokedKeys: ({ peer, query }) => {
    const sorted = [...peer().policy.revokedKeys.values()].sort((a, b) => (a.public_key < b.public_key ? -1 : 1));
    const { items, ...next } = pageOf(sorted, ({ public_key }) => public_key, query);
    const names = clientNames(peer().node);
    return reply({
      revoked_keys: items.map((key) => ({ ...key, revoked_by_name: names.get(key.revoked_by) })),
      ...next,
    });
  },
  // Delete the device even if rules still name it: a lost device must be locked out at once.
  deleteDevice: (call) => {
    const { devices } = call.peer().policy;
    current(call, "device", devices);
    const { name, network } = existing("device", call.params.name, devices);
    const facts = { had_network: network !== undefined };
    enactAll(call, deviceStatements(name, undefined, facts), facts);
    return reply(undefined);
  },
  putDeviceRange: (call) => {
    const { policy } = call.peer();
    const { cidr } = call.body;
    const range = parseCidr(cidr) as Cidr;
    checkAddresses(cidr);
    if (range.prefix < 8 || range.prefix > 30)
      throw new Problem("INVALID_CIDR", `${cidr} needs a prefix length from 8 to 30`);
    const other = lansOf(call.peer()).find(({ addresses }) => overlaps(addresses, range));
    if (other !== undefined)
      throw new Problem("CONFLICT", `${cidr} overlaps the network ${other.name}: choose another range`);
    if (policy.deviceRange !== cidr) enact(call, DEVICE_RANGE, { cidr });
    return reply(undefined);
  },
};

export function deviceFrom(peer: LocalPeer, device: DeviceValue & Authored, now: number): Device {
  const { access } = peer.policy;
  const is_expired = endOfDevice(device) <= now;
  const [conflict] = networksOfDevice(device).flatMap(({ name }) => access.conflictFacts(name) ?? []);
  const sessionPeer = peer.policy.sessions.gatewayOf(device);
  const gateway = is_expired ? undefined : gatewayFault(peer, sessionPeer);
  const failover = is_expired ? undefined : failoverOf(peer.policy.failovers, device.peer_id);
  const [withoutKey] = failover === undefined ? [] : gatewaysWithoutKey(peer, failover);
  const faults = [conflict && fault("device_conflict", conflict), gateway, withoutKey?.fault].flatMap(
    (one) => one ?? [],
  );
  return {
    ...(device as unknown as Device),
    ...peer.policy.originOfDevice(device.name),
    is_expired,
    session_peer_id: sessionPeer === device.peer_id ? undefined : sessionPeer,
    etag: etagFor(peer, device),
    faults: faults.map(withDetail),
    problem: faults[0] && faultText(faults[0]),
  };
}

/** Returns the revocation of the request's key, if there is one. Throws Problem unless the request reinstates that key. */
function reinstatedKey({ peer, params, query, body }: Call<"putDevice">, isNew: boolean): RevokedKey | undefined {
  const found = peer().policy.revokedKeys.get(body.public_key);
  if (found === undefined) return undefined;
  const revoked = { ...found, revoked_by_name: clientNames(peer().node).get(found.revoked_by) };
  if (query.reinstate === undefined ? isNew : query.reinstate === "true") return revoked;
  throw new Problem(
    "KEY_REVOKED",
    `this key of the device ${revoked.device} was revoked at ${revoked.revoked_at} by ${revoked.revoked_by_name ?? revoked.revoked_by}: ` +
      `use a new key, or reinstate it with arctic devices ${isNew ? "add" : "update"} ${params.name} --public-key`,
    revoked,
  );
}

function withTunnel(call: Pick<Call<"getDevice">, "peer" | "params" | "context">) {
  const peer = call.peer();
  const device = existing("device", call.params.name, peer.policy.devices);
  const now = call.context.clock.now();
  const files = deviceFilesOf(peer, rangeOf(peer), now);
  return { ...deviceFrom(peer, device, now), file_status: files.statusOf(device), tunnel: files.tunnelOf(device) };
}

/** A page has to fit into a relayed response. */
const MAX_PAGE_CHARS = 350_000;

function fitting(devices: readonly Device[]): Device[] {
  let chars = 0;
  return devices.filter((device) => {
    chars += JSON.stringify(device).length;
    return chars <= MAX_PAGE_CHARS;
  });
}

/**
 * Returns a lookup of handshakes and traffic. Only a device's own gateway knows them, so other devices have no status.
 */
async function statusOf(call: Call<"listDevices">, devices: readonly DeviceValue[]) {
  const isOwn = (device: DeviceValue) => call.peer().policy.sessions.gatewayOf(device) === call.peer().identity.peerId;
  const ask = () => askDataplane(call, (dataplane) => dataplane.devices({})).catch(() => undefined);
  const report: DeviceReport | undefined = devices.some(isOwn) ? await ask() : undefined;
  const byKey = new Map(report?.peers.map(({ public_key, ...status }) => [public_key, status]));
  return (device: DeviceValue): Device["status"] =>
    report && isOwn(device) ? (byKey.get(device.public_key) ?? { bytes_in: 0, bytes_out: 0 }) : undefined;
}

/** A gateway adds its data plane to its record some seconds after it has joined. */
const ANNOUNCEMENT = { limitMs: 5_000, pollMs: 100 } as const;

/** Waits, for a limited time, until a member has announced its data plane. */
export async function announcementOf(
  { peer, context: { clock } }: Pick<Call<"putDevice">, "peer" | "context">,
  id: PeerId,
): Promise<void> {
  const endsAt = clock.elapsedMs() + ANNOUNCEMENT.limitMs;
  const isAwaited = (body = peer().bodyOf(id)) => body !== undefined && body.pegasus === undefined;
  while (isAwaited() && clock.elapsedMs() < endsAt)
    await new Promise<void>((resolve) => void clock.after(ANNOUNCEMENT.pollMs, resolve));
}

function gatewayFault(peer: LocalPeer, id: PeerId): Fault | undefined {
  const body = peer.bodyOf(id);
  if (body === undefined || (id !== peer.identity.peerId && !peer.node.peers.isMember(id)))
    return fault("device_without_gateway", { cause: "not_a_member", gateway: id });
  if (deviceServiceOf(body) !== undefined) return undefined;
  return fault("device_without_gateway", { cause: "serves_no_devices", gateway: body.name });
}

/** Returns the networks that a device range must not overlap, under both their real and their mapped addresses. */
function lansOf({ policy }: LocalPeer): { name: string; addresses: Cidr }[] {
  const lans = policy.access.networks.filter(({ isInternet, device, name }) => !isInternet && device !== name);
  return lans.flatMap(({ name, cidr, addresses }) =>
    [addresses, parseCidr(cidr) as Cidr].map((one) => ({ name, addresses: one })),
  );
}

function rangeOf(peer: LocalPeer): string | undefined {
  const { deviceRange, devices } = peer.policy;
  const members = [peer.identity.peerId, ...peer.otherMembers().map(({ peerId }) => peerId)];
  const unnamed = members
    .flatMap((id) => gatewayReportOf(peer, id)?.lans ?? [])
    .flatMap((text) => parseCidr(text) ?? []);
  return deviceRange ?? usualRange(devices, [...lansOf(peer).map(({ addresses }) => addresses), ...unnamed]);
}

function newAddress(peer: LocalPeer, publicKey: string): string {
  const text = rangeOf(peer);
  const range = parseCidr(text ?? "");
  const members = [peer.identity.peerId, ...peer.otherMembers().map(({ peerId }) => peerId)].sort();
  const member = { rank: members.indexOf(peer.identity.peerId), of: members.length };
  const seed = Buffer.from(bytesFromBase64url(publicKey) ?? []).readUInt32BE();
  const taken = [...peer.policy.devices.map((one) => one.address), ...addressesInRules(peer)];
  // Addresses of deleted devices come last, because a rule that this peer has not received yet may name them.
  const recent = deviceVersionsIn(peer.node.registry.live("policy")).map((one) => one.address);
  const avoiding = (addresses: readonly string[]) => range && freeAddress(range, new Set(addresses), member, seed);
  const address = avoiding([...taken, ...recent]) ?? avoiding(taken);
  if (address !== undefined) return address;
  const why =
    text === undefined
      ? "networks overlap all usual ranges for devices"
      : `the range ${text} has no free address (addresses that rules refer to are reserved)`;
  throw new Problem("CONFLICT", `${why}: set another one with arctic devices range CIDR`);
}

function checkDevice(call: Call<"putDevice">, device: DeviceValue, before: DeviceValue | undefined): void {
  const peer = call.peer();
  const { name, address, network, public_key } = device;
  const { devices, networks, access } = peer.policy;
  const conflict = (text: string) => new Problem("CONFLICT", `the device ${name} ${text}`);
  const gateway = device.peer_id === before?.peer_id ? undefined : gatewayFault(peer, device.peer_id);
  if (gateway !== undefined) throw new Problem("CONFLICT", faultText(gateway));
  const twin = devices.find((one) => one.name !== name && (one.public_key === public_key || one.address === address));
  if (twin !== undefined)
    throw conflict(`has the ${twin.address === address ? "address" : "key"} of ${twin.name}: each needs its own`);
  const range = parseCidr(rangeOf(peer) ?? "");
  if (network !== undefined && range !== undefined && overlaps(range, parseCidr(network) as Cidr))
    throw conflict(`has a network that overlaps ${rangeOf(peer)}, the device range`);
  if (network !== undefined && contains(parseCidr(network) as Cidr, parseCidr(`${address}/32`) as Cidr))
    throw conflict("has an address inside its own network: leave the address out");
  for (const own of networksOfDevice(device)) {
    checkAddresses(own.cidr);
    if (networks.some((one) => one.name === own.name || one.first_name === own.name))
      throw conflict("has the name of a network: choose another one");
    const problem = access.problemOfNetwork(own);
    if (problem !== undefined) throw conflict(problem);
  }
}
