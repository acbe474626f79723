import {
  type ClientId,
  type ClientKey,
  type ClusterNode,
  type Decider,
  isId,
  type OperatorKeyId,
  operatorKeyFrom,
  type PeerBody,
  type PeerId,
  revoke,
  rotateKey,
  type SignedRecord,
} from "@arctic/core";
import { TeamError } from "../base/team-error.ts";
import type { Invite } from "./invite.ts";
import { secretFrom } from "./profile.ts";

/** A person or a program of the team. */
export interface Member {
  readonly id: string;
  /** The name of the member's first device. */
  readonly name: string;
  readonly isMe: boolean;
  /** May invite and remove others. */
  readonly isAdmin: boolean;
  /** One of the devices is connected with this one, or it is this one. Others may be reached through a third device. */
  readonly isConnected: boolean;
  readonly devices: readonly TeamDevice[];
}

export interface TeamDevice {
  readonly id: string;
  readonly name: string;
  /** Connected with this device, or this device itself. */
  readonly isConnected: boolean;
}

/** The member that a device belongs to. This also works for a removed device. */
export function memberOf(node: ClusterNode, device: PeerId): string {
  return node.cluster.ownerOf(device) ?? device;
}

export function isAdmin(node: ClusterNode, member: string): boolean {
  return node.cluster.clients.get(member as ClientId)?.scopes.includes("admin") === true;
}

/** The members in the order in which they joined, without those that were removed. */
export function membersOf(node: ClusterNode, self: PeerId): readonly Member[] {
  const mine = memberOf(node, self);
  const devices = devicesOf(node, self);
  const ids = [...new Set(devices.map(({ member }) => member))].sort();
  return ids.map((id) => {
    const own = devices.filter(({ member }) => member === id).map(({ device }) => device);
    const isConnected = own.some((device) => device.isConnected);
    return { id, name: own[0]?.name ?? "", isMe: id === mine, isAdmin: isAdmin(node, id), isConnected, devices: own };
  });
}

function devicesOf(node: ClusterNode, self: PeerId): { readonly member: string; readonly device: TeamDevice }[] {
  const others = node.peers.list().filter(({ standing }) => standing === "member");
  const online = new Set<string>([self, ...others.flatMap(({ peerId, link }) => (link === undefined ? [] : [peerId]))]);
  const all = [...(node.cluster.standing === "member" ? [self] : []), ...others.map(({ peerId }) => peerId)].sort();
  return all.map((id) => {
    const record = node.registry.get("peer", id, id);
    const name = record !== undefined && "body" in record ? (record.body as PeerBody).name : "";
    return { member: memberOf(node, id), device: { id, name, isConnected: online.has(id) } };
  });
}

/**
 * The decisions that remove a member with all its devices, or one device. The device's key of its member ends, too, and so do the
 * invites that were made there and are unused. So nobody can admit another device with them. None if it was removed before. Throws
 * TeamError if there never was such a member.
 */
export function removalOf(node: ClusterNode, by: Decider, id: string, reason: string): readonly SignedRecord[] {
  if (isId("cli", id)) {
    const client = node.cluster.clients.get(id);
    if (client === undefined) throw unknown(id);
    if (client.ended !== undefined) return [];
    const devices = node.peers
      .list()
      .filter(({ peerId, standing }) => standing === "member" && memberOf(node, peerId) === id);
    const invites = unusedKeys(node, client.keys).filter(({ clientId }) => clientId !== id);
    return [
      revoke(by, id, reason),
      ...devices.map(({ peerId }) => revoke(by, peerId, reason)),
      ...revokeKeys(by, invites),
    ];
  }
  const standing = isId("peer", id) ? node.peers.get(id)?.standing : undefined;
  if (!isId("peer", id) || standing === undefined || standing === "unknown") throw unknown(id);
  if (standing !== "member") return [];
  const admissions = node.registry.live("admission").filter((record) => record.id === id);
  const keys = admissions.flatMap(({ owner }) => (isId("peer", owner) ? [] : (node.cluster.clients.key(owner) ?? [])));
  const own = keys.filter(({ clientId }) => clientId === memberOf(node, id));
  return [revoke(by, id, reason), ...revokeKeys(by, unusedKeys(node, own))];
}

/** The decision that ends an invite. Throws TeamError if it was used or has ended. */
export function revokeInvite(node: ClusterNode, by: Decider, { secret, client }: Invite): readonly SignedRecord[] {
  const key = node.cluster.clients.key(operatorKeyFrom(by.crypto, secret, { clientId: client }).keyId);
  if (key === undefined || !isValid(key))
    throw new TeamError(
      "option_invalid",
      "this device knows no such unused invite. If somebody has joined by it, remove that member or device: see members()",
    );
  return revokeKeys(by, [key]);
}

/** These keys and the unused invite keys that descend from them. Keys that have ended are left out. */
function unusedKeys({ registry, peers, cluster }: ClusterNode, from: readonly ClientKey[]): readonly ClientKey[] {
  const made = [...registry.live("credential"), ...registry.live("rotation")];
  const admissions = registry.live("admission").filter(({ id }) => peers.isMember(id as PeerId));
  const used = new Set<string>(admissions.map(({ owner }) => owner));
  const ids = new Set<string>(from.map(({ keyId }) => keyId));
  // The loop also visits the ids that it adds.
  for (const maker of ids) for (const { id, owner } of made) if (owner === maker && !used.has(id)) ids.add(id);
  return [...ids].flatMap((id) => cluster.clients.key(id as OperatorKeyId) ?? []).filter(isValid);
}

function isValid({ decidesUntil }: ClientKey): boolean {
  return decidesUntil === Number.POSITIVE_INFINITY;
}

function revokeKeys(by: Decider, keys: readonly ClientKey[]): readonly SignedRecord[] {
  return keys.map(({ keyId, clientId }) => {
    // Nobody keeps the secret of the key that takes its place.
    const throwaway = operatorKeyFrom(by.crypto, secretFrom(by.crypto), { clientId });
    return rotateKey(by, throwaway, [keyId], 0);
  });
}

function unknown(id: string): TeamError {
  return new TeamError("option_invalid", `${id} is not a member or a device of this team: see members()`);
}
