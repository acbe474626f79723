import { statementsOf } from "@arctic/client/internal";
import type { Device, DeviceDefaults } from "@arctic/client/schema";
import { deviceRangeOf, enrolledDeviceNamed } from "@arctic/controlplane";
import {
  checkConditions,
  clientNames,
  deviceFilesOf,
  deviceFrom,
  emptyDraft,
  etagOf,
  etagOfDefaults,
  existing,
  knowledgeFor,
  type RecordView,
  Refusal,
  refuseIfEnrolled,
  revocationOf,
} from "@arctic/controlplane/agent";
import type { Device as DeviceValue } from "@arctic/core/access";
import type { DeviceReport } from "@arctic/dataplane";
import { enact, enactAll } from "../access/enact.ts";
import { announcementsFor } from "../changes/plan.ts";
import { enactChange } from "../changes/single.ts";
import { pageOf } from "../http/page.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";
import { listedDevices } from "./device-states.ts";

export const deviceHandlers: Pick<
  Handlers,
  "listDevices" | "getDevice" | "putDevice" | "deleteDevice" | "recordDeviceFile" | "putDeviceRange" | "listRevokedKeys"
> = {
  listDevices: async (call) => {
    const peer = call.peer();
    const sorted = listedDevices(peer, call.query).toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const { items } = pageOf(sorted, ({ name }) => name, call.query);
    const seen = await statusOf(call, items);
    const now = call.context.clock.now();
    const range = rangeOf(peer);
    const files = deviceFilesOf(peer, range, now);
    const devices = fitting(items, (device) => ({
      ...deviceFrom(peer, device, now),
      status: seen(device),
      file_status: files.statusOf(device),
    }));
    const { next_cursor } = pageOf(sorted, ({ name }) => name, { ...call.query, limit: devices.length });
    return reply({ devices, range, is_range_set: peer.policy.deviceRange !== undefined, next_cursor });
  },
  getDevice: async (call) => {
    const device = existing("device", call.params.name, call.peer().policy.allDevices);
    const seen = await statusOf(call, [device]);
    return reply({ ...withTunnel(call), status: seen(device) });
  },
  putDevice: async (call) => {
    const { name } = call.params;
    const change = { type: "device", name, value: call.body } as const;
    await announcementsFor(call, [change]);
    const reinstate = call.query.reinstate === "true";
    const reinstated = revocationOf(call.peer(), call.body.public_key);
    enactChange(call, { ...change, reinstate });
    return reply({ ...withTunnel(call), reinstated });
  },
  recordDeviceFile: (call) => {
    refuseIfEnrolled(call.peer(), call.params.name);
    const { name, public_key } = existing("device", call.params.name, call.peer().policy.devices);
    if (public_key !== call.body.public_key)
      throw new Refusal(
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
    const enrolled = enrolledDeviceNamed(call.peer(), call.params.name);
    if (enrolled === undefined) enactChange(call, { type: "device", name: call.params.name, value: null });
    else revokeKeyOf(call, enrolled);
    return reply(undefined);
  },
  putDeviceRange: (call) => {
    enactChange(call, { type: "device_range", value: call.body });
    return reply(undefined);
  },
};

/** Locks an enrolled device out. Only its gateway could delete it, and a revoked key holds on every peer. */
function revokeKeyOf(call: Call<"deleteDevice">, { name, public_key }: DeviceValue): void {
  checkConditions(call.conditions, etagOf(public_key), `the device ${name}`);
  const knowledge = knowledgeFor(call.peer(), []);
  enactAll(call, statementsOf({ type: "revoked_key", name, value: { public_key } }, { knowledge }), { public_key });
}

function withTunnel(call: Pick<Call<"getDevice">, "peer" | "params" | "context">) {
  const peer = call.peer();
  const device = existing("device", call.params.name, peer.policy.allDevices);
  const now = call.context.clock.now();
  const files = deviceFilesOf(peer, rangeOf(peer), now);
  return { ...deviceFrom(peer, device, now), file_status: files.statusOf(device), tunnel: files.tunnelOf(device) };
}

/** A page has to fit into a relayed response. */
const MAX_PAGE_CHARS = 350_000;

function fitting<T>(items: readonly T[], describe: (item: T) => Device): Device[] {
  const devices: Device[] = [];
  let chars = 0;
  for (const item of items) {
    const device = describe(item);
    chars += JSON.stringify(device).length;
    if (chars > MAX_PAGE_CHARS) break;
    devices.push(device);
  }
  return devices;
}

/**
 * Returns a lookup of handshakes and traffic. Only a device's own gateway knows them, so other devices have no status.
 */
async function statusOf(call: Call<"listDevices" | "getDevice">, devices: readonly DeviceValue[]) {
  const isOwn = (device: DeviceValue) => call.peer().policy.sessions.gatewayOf(device) === call.peer().identity.peerId;
  const ask = () => askDataplane(call, (dataplane) => dataplane.devices({})).catch(() => undefined);
  const report: DeviceReport | undefined = devices.some(isOwn) ? await ask() : undefined;
  const byKey = new Map(report?.peers.map(({ public_key, ...status }) => [public_key, status]));
  return (device: DeviceValue): Device["status"] =>
    report && isOwn(device) ? (byKey.get(device.public_key) ?? { bytes_in: 0, bytes_out: 0 }) : undefined;
}

function rangeOf(peer: RecordView): string | undefined {
  return deviceRangeOf(emptyDraft(peer));
}

export const deviceDefaultsHandlers: Pick<Handlers, "getDeviceDefaults" | "putDeviceDefaults"> = {
  getDeviceDefaults: (call) => reply(defaultsOf(call.peer())),
  putDeviceDefaults: (call) => {
    enactChange(call, { type: "device_defaults", value: call.body });
    return reply(defaultsOf(call.peer()));
  },
};

function defaultsOf({ policy }: RecordView): DeviceDefaults {
  return { ...policy.deviceDefaults, etag: etagOfDefaults(policy) } as DeviceDefaults;
}
