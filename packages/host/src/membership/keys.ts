/**
 * The keys with which a device signs decisions. A deputy, an admin invited by the founder, derives two keys from its
 * secret: a key of its own member, and a twin with the same public key that belongs to the founder. The twin lets a
 * deputy revoke the keys of the founder's devices, which the tree of credentials would otherwise forbid.
 */
import {
  type ClientId,
  type ClientKey,
  type ClusterNode,
  type Crypto,
  type Decider,
  founderOf,
  type Millis,
  type OperatorKeyId,
  operatorKeyFrom,
  type PeerId,
} from "@arctic/core";
import type { Terms } from "../base/host-error.ts";
import type { Profile } from "./profile.ts";

/** What a device needs to sign decisions. */
export interface Signer {
  readonly crypto: Crypto;
  readonly node: ClusterNode;
  readonly profile: Profile;
  readonly now: Millis;
  readonly terms: Terms;
  readonly areAdminsEqual?: boolean | undefined;
}

/**
 * Returns a Decider with this device's key for a credential. Decisions apply in timestamp order, so the timestamp is
 * later than all known decisions of that credential and of `subjects`, even if the clock is behind.
 */
export function deciderOf(signer: Signer, clientId: ClientId, subjects: readonly ClientId[] = []): Decider {
  const { crypto, node, profile } = signer;
  const now = Math.max(signer.now, ...[clientId, ...subjects].map((client) => node.cluster.decidedUntil(client) + 1));
  const operator = operatorKeyFrom(crypto, profile.member.secret, { clientId });
  return { crypto, operator, customerId: node.cluster.license.customer_id, now };
}

/** True for a device of the founder or of a deputy. */
export function holdsFoundersKey({ crypto, node, profile }: Signer): boolean {
  const { keyId } = operatorKeyFrom(crypto, profile.member.secret, { clientId: founderOf(profile.cluster) });
  const key = node.cluster.clients.key(keyId);
  return key !== undefined && isValid(key);
}

/** True for the founder, and for a deputy if admins are equal or the founder has no device left. */
export function actsAsFounder(signer: Signer): boolean {
  const { node, profile, areAdminsEqual } = signer;
  const founder = founderOf(profile.cluster);
  if (profile.member.clientId === founder) return true;
  return holdsFoundersKey(signer) && (areAdminsEqual === true || otherDevicesOf(node, founder).length === 0);
}

/** A member's devices, except this device and removed ones. */
export function otherDevicesOf(node: ClusterNode, member: ClientId): readonly PeerId[] {
  const members = node.peers.list().filter(({ standing }) => standing === "member");
  return members.map(({ peerId }) => peerId).filter((peer) => node.cluster.ownerOf(peer) === member);
}

/** The keys with which these devices admitted themselves, except for the keys of invites for many nodes. */
export function keysOfDevices(node: ClusterNode, devices: readonly PeerId[]): readonly ClientKey[] {
  const { registry, cluster } = node;
  const shared = sharedKeysOf(node);
  return registry.live("admission").flatMap(({ id, owner }) => {
    const key = devices.includes(id as PeerId) ? cluster.clients.key(owner as OperatorKeyId) : undefined;
    return key === undefined || key.clientId !== cluster.ownerOf(id as PeerId) || shared.has(key.publicKey)
      ? []
      : [key];
  });
}

/** Returns these keys, their twins, and the unused invite keys that descend from them, except for revoked keys. */
export function withUnusedKeys(node: ClusterNode, from: readonly ClientKey[]): readonly ClientKey[] {
  const { registry, peers, cluster } = node;
  const keyOf = (id: string) => cluster.clients.key(id as OperatorKeyId);
  const made = [...registry.live("credential"), ...registry.live("rotation")];
  const admissions = registry.live("admission").filter(({ id }) => peers.isMember(id as PeerId));
  const used = new Set([...admissions.map(({ key }) => key), ...sharedKeysOf(node)]);
  const publicKeys = new Set(from.map(({ publicKey }) => publicKey));
  const twins = cluster.clients.get(founderOf(cluster.id))?.keys.filter(({ publicKey }) => publicKeys.has(publicKey));
  const keys = new Set([...from, ...(twins ?? [])]);
  // The loop also visits the keys that it adds.
  for (const maker of keys)
    for (const { id, owner } of made) {
      const key = owner === maker.keyId ? keyOf(id) : undefined;
      if (key !== undefined && !used.has(key.publicKey)) keys.add(key);
    }
  return [...keys].filter(isValid);
}

/** The public keys of the invites for many nodes. They outlast every device that has created or used them. */
export function sharedKeysOf({ cluster }: ClusterNode): ReadonlySet<string> {
  const invites = [...cluster.clients.all()].filter(({ invite }) => invite !== undefined);
  return new Set(invites.map(({ keys }) => keys[0]?.publicKey ?? ""));
}

export function isAdmin(node: ClusterNode, member: string): boolean {
  return node.cluster.clients.get(member as ClientId)?.scopes.includes("admin") === true;
}

export function isValid({ decidesUntil }: ClientKey): boolean {
  return decidesUntil === Number.POSITIVE_INFINITY;
}
