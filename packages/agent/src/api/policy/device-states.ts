/** Says whether a device is connected, and if not, why. `access check`, `trace` and the dashboard all show this one state. */

import type { DeviceState, QueryOf } from "@arctic/client/schema";
import { ownerFrom } from "@arctic/controlplane/agent";
import { type PeerId, versionAt } from "@arctic/core";
import {
  type AnyDevice,
  basisOf,
  type Device,
  endOfDevice,
  isSuspended,
  type Person,
  type Policy,
  policySubjectOf,
  SIGNING_IN_GROUP,
} from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { pageOf } from "../http/page.ts";
import { type ApiContext, type Handlers, reply } from "../resources/context.ts";
import { askHandshakes, type HandshakeAnswer } from "./device-handshakes.ts";

export const deviceStateHandlers: Pick<Handlers, "listDeviceStates"> = {
  listDeviceStates: async (call) => {
    const peer = call.peer();
    const sorted = listedDevices(peer, call.query).toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const { items, ...next } = pageOf(sorted, ({ name }) => name, call.query);
    return reply({ states: await statesOfDevices(call.context, peer, items), ...next });
  },
};

/** Enrolled devices are listed only on request. A caller that prunes the devices which it does not know would delete them. */
export function listedDevices({ policy }: LocalPeer, { enrolled }: QueryOf<"listDevices">): Policy["allDevices"] {
  return enrolled === "true" ? policy.allDevices : policy.devices;
}

/** Returns the states of up to 1,000 devices, in the given order. Queries each of their gateways once. */
export async function statesOfDevices(
  context: ApiContext,
  peer: LocalPeer,
  devices: readonly AnyDevice[],
): Promise<DeviceState[]> {
  const gatewaysByDevice = new Map(devices.map((device) => [device, gatewaysOf(peer, device)]));
  const answerByGateway = new Map<PeerId, HandshakeAnswer>();
  await Promise.all(
    [...new Set([...gatewaysByDevice.values()].flat())].map(async (gateway) => {
      const served = devices.filter((device) => gatewaysByDevice.get(device)?.includes(gateway));
      const keys = served.map(({ public_key }) => public_key);
      answerByGateway.set(gateway, await askHandshakes(context, peer, gateway, keys));
    }),
  );
  const records = Map.groupBy(peer.node.registry.live("policy"), ({ id }) => policySubjectOf(id));
  return devices.map((device) => {
    const answers = (gatewaysByDevice.get(device) ?? []).flatMap((id) => {
      const answer = answerByGateway.get(id);
      return answer === undefined ? [] : { gateway: peer.nameOf(id) || id, answer };
    });
    const connection = connectionOf(device, answers, keySetAt(device, records.get(`device:${device.name}`) ?? []));
    const state = lockOutOf(device, connection, peer, context.clock.now()) ?? connection;
    const { name, person } = device;
    if (person === undefined) return { device: name, ...state, text: stateText(name, state) };
    return { device: name, ...state, person: ownerFrom(person), text: enrolledStateText(name, person, state, peer) };
  });
}

/**
 * Returns the gateway that has the device's session, and then the other gateways of its failover, which may have had
 * the session before.
 */
function gatewaysOf({ policy }: LocalPeer, device: Device): PeerId[] {
  const failover = policy.failovers.find(({ peer_ids }) => peer_ids.includes(device.peer_id));
  return [...new Set([policy.sessions.gatewayOf(device), ...(failover?.peer_ids ?? [])])];
}

type PolicyRecord = ReturnType<LocalPeer["node"]["registry"]["live"]>[number];

/**
 * Returns when the device got its key, or `undefined` if that record is gone, or if the key may have been used before
 * or elsewhere.
 */
function keySetAt({ public_key, peer_id }: Device, records: readonly PolicyRecord[]): number | undefined {
  const deviceIn = ({ body }: PolicyRecord) => body.value as Partial<Device> | undefined;
  const withKey = records.filter((record) => deviceIn(record)?.public_key === public_key);
  const [first] = withKey.sort((a, b) => a.version - b.version);
  const basis = first && basisOf(first);
  if (first === undefined || basis === undefined || basis.key_set_by !== undefined) return undefined;
  const isReinstated = Object.keys(basis.key_removals ?? {}).length > 0;
  const hasMoved = withKey.some((record) => deviceIn(record)?.peer_id !== peer_id);
  return isReinstated || hasMoved ? undefined : versionAt(first.version);
}

/** A state's code and facts. The API's schema types the facts, and `connected` is among the codes. */
type CodedState = DeviceState extends infer State
  ? State extends unknown
    ? Omit<State, "device" | "person" | "text">
    : never
  : never;

interface GatewayAnswer {
  readonly gateway: string;
  readonly answer: HandshakeAnswer;
}

/** @param answers the gateways' answers, starting with the device's current gateway */
function connectionOf({ public_key }: Device, answers: readonly GatewayAnswer[], keySetAt = -Infinity): CodedState {
  const [latest] = answers
    .flatMap(({ gateway, answer }) => {
      const handshake = answer.type === "seen" ? answer.handshakes.find(({ key }) => key === public_key) : undefined;
      return handshake === undefined ? [] : { gateway, ...handshake };
    })
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
  if (latest?.is_live) return { code: "connected", facts: { gateway: latest.gateway, handshake_at: latest.at } };
  const { gateway, answer } = answers[0] as GatewayAnswer;
  if (answer.type === "unknown") return { code: "unknown", facts: { gateway, cause: answer.cause } };
  if (latest !== undefined)
    return { code: "disconnected", facts: { gateway: latest.gateway, handshake_at: latest.at } };
  const isAlwaysWatched = answers.every(
    (one) => one.answer.type === "seen" && Date.parse(one.answer.complete_since) <= keySetAt,
  );
  if (isAlwaysWatched) return { code: "never_connected", facts: { gateway } };
  return { code: "not_seen", facts: { gateway, since: answer.complete_since } };
}

/** Returns the state of a device that its gateway does not admit, or `undefined` if the device is admitted. */
function lockOutOf(device: Device, { facts }: CodedState, { policy }: LocalPeer, now: number): CodedState | undefined {
  const last = "handshake_at" in facts ? { handshake_at: facts.handshake_at } : {};
  if (device.expires_at !== undefined && endOfDevice(device) <= now)
    return { code: "expired", facts: { expires_at: device.expires_at, ...last } };
  const conflict = policy.access.conflictOf(device.name);
  return conflict === undefined ? undefined : { code: "in_conflict", facts: { conflict, ...last } };
}

const CAUSES = {
  gateway_down: "is down",
  no_answer: "did not answer",
  no_dataplane: "cannot reach its data plane",
} as const;

const time = (instant: string): string => instant.replace(/\.\d+Z$/, "Z");

function enrolledStateText(name: string, person: Person, state: CodedState, { policy }: LocalPeer): string {
  if (person.is_blocked)
    return `${name} is locked out, because ${person.name} is blocked. To undo that: arctic people unblock ${person.id}`;
  // The state `expired` can be seen for an instant at the end of a lease.
  const connection = state.code === "expired" ? [] : [stateText(`${name} (${person.name})`, state)];
  if (person.has_lease && state.code !== "expired") return connection.join();
  const page = policy.delegation?.gateways.find(({ peer_id }) => peer_id === person.peer_id)?.url;
  const lapse = `the lease of ${person.name} ended at ${time(person.lease_ends_at)}, so only the rules for ${SIGNING_IN_GROUP} apply to ${name}. ${person.name} must sign in again at ${page}`;
  return [lapse, ...connection].join("; ");
}

function stateText(name: string, { code, facts }: CodedState): string {
  const remedy = "Turn its tunnel on, and check that it has its latest file and reaches the file's endpoint by UDP";
  switch (code) {
    case "connected":
      return `${name} is connected: its last handshake with ${facts.gateway} was at ${time(facts.handshake_at)}`;
    case "disconnected":
      return `${name} is not connected: its last handshake with ${facts.gateway} was at ${time(facts.handshake_at)}. ${remedy}. If the tunnel is on, turn it off and on, so that it looks up the gateway's address again`;
    case "never_connected":
      return `${name} has never connected: ${facts.gateway} has had no handshake with its current key. ${remedy}`;
    case "not_seen":
      return `${name} is not connected: ${facts.gateway} has had no handshake with it since ${time(facts.since)}, and has no record of an earlier one. ${remedy}`;
    case "expired":
      if (isSuspended(facts)) return `${name} is suspended. To undo that: arctic devices resume ${name}`;
      return `${name} expired at ${time(facts.expires_at)}. To renew it: arctic devices update ${name} --expires 30d`;
    case "in_conflict":
      return `${name} is not in force, because it ${facts.conflict}`;
    case "unknown":
      return `the handshakes of ${name} are unknown, because its gateway ${facts.gateway} ${CAUSES[facts.cause]}`;
  }
}
