/** Finds the single-use invites that can still admit a newcomer. */
import { type ClusterNode, type LiveRecord, type Millis, type OperatorKeyId, versionAt } from "@arctic/core";
import { expiryOfKey } from "@arctic/core/internal/fleet";
import type { OpenInvite } from "./invite.ts";
import { isAdmin, isValid } from "./keys.ts";

export function openInvitesIn(node: ClusterNode, now: Millis): OpenInvite[] {
  const { registry, cluster, peers } = node;
  const used = new Set(registry.live("admission").map(({ key }) => key));
  const owners = new Set(peers.list().map(({ peerId }) => cluster.ownerOf(peerId)));
  const listed = new Set<string>();
  const invites = keysIn(node).flatMap((record): OpenInvite[] => {
    const key = cluster.clients.key(record.id as OperatorKeyId);
    const client = key && cluster.clients.get(key.clientId);
    // A deputy's invite has a twin key with the same public key.
    if (key === undefined || client === undefined || listed.size === listed.add(key.publicKey).size) return [];
    const isCredential = record.kind === "credential";
    const terms = isCredential ? client.invite : undefined;
    const expiresAt = terms?.expires_at === undefined ? expiryOfKey(record) : Date.parse(terms.expires_at);
    const isUsed = used.has(key.publicKey) || (terms !== undefined && (terms.uses !== 1 || owners.has(key.clientId)));
    if (isUsed || !isValid(key) || expiresAt <= now) return [];
    return [
      {
        id: key.keyId,
        as: !isCredential ? "device" : isAdmin(node, key.clientId) ? "admin" : "member",
        by: cluster.clients.key(record.owner as OperatorKeyId)?.clientId ?? record.owner,
        at: new Date(versionAt(record.version)),
        ...(Number.isFinite(expiresAt) && { expiresAt: new Date(expiresAt) }),
      },
    ];
  });
  return invites.sort((a, b) => +a.at - +b.at);
}

/** Returns when a key stops admitting newcomers. `undefined` if the node does not know the key. */
export function expiryOf(node: ClusterNode, keyId: string): Millis | undefined {
  const record = keysIn(node).find(({ id }) => id === keyId);
  return record && expiryOfKey(record);
}

/** The decisions that add a key without replacing one. */
function keysIn({ registry }: ClusterNode): LiveRecord[] {
  const added = registry.live("rotation").filter(({ body }) => (body.replaces as readonly string[]).length === 0);
  return [...registry.live("credential"), ...added];
}
