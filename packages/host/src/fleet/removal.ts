/** Removes nodes, members and invites from a cluster that forgets its former members. */

import { founderOf, isId } from "@arctic/core";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import { removalBy } from "../membership/decisions.ts";
import { featuresOf } from "../membership/features.ts";
import type { Invite } from "../membership/invite.ts";
import { inviteFrom } from "../membership/invite.ts";
import { sharedKeysOf } from "../membership/keys.ts";
import { HAS_STORE } from "./features.ts";
import { listAgainst } from "./forgetting.ts";
import { keyOfSecret } from "./secret.ts";
import { sharedInviteFrom, withdrawalBy } from "./shared-invites.ts";

/** Rejects with HostError. */
export async function remove(device: Device, id: string, reason: string): Promise<void> {
  const { node, engine, profile } = device;
  engine.checkRunning();
  const shared = /^(cli|peer|rot)_/.test(id) ? undefined : sharedInviteIn(device, id);
  const isEphemeral = isId("peer", id) && node.registry.get("lease", id, id) !== undefined;
  const isForgotten = shared === undefined && mayBeForgotten(device, id);
  let delivered: Promise<void> | undefined;
  if (shared !== undefined) delivered = device.decideRemoval(withdrawalBy(device.signer(), shared, reason));
  else if (!isForgotten) delivered = device.decideRemoval(removalBy(device.signer(), id, reason));
  if (isId("peer", id) && (isEphemeral || isForgotten) && !node.peers.isMember(id) && sharedKeysOf(node).size > 0) {
    engine.tryFeed({ type: "merge", records: [listAgainst(device.signer(), id)] });
    delivered ??= engine.saved().then(() => device.delivered());
  }
  await delivered;
  if (delivered !== undefined && isGreeted(device) && engine.hasUnconfirmedWrites)
    device.warnings.warn(
      "not_delivered",
      "no connected member has confirmed this removal yet: await synced() before this node ends",
    );
  if (node.cluster.clients.get(founderOf(profile.cluster))?.invite !== undefined) warnUnlessStored(device);
}

/** True for an unknown id or invite, if the cluster may have known it once. */
function mayBeForgotten({ node, id: self }: Device, id: string): boolean {
  const { peers, cluster, registry } = node;
  if (sharedKeysOf(node).size === 0 && registry.live("checkpoint!").length === 0) return false;
  if (isId("peer", id)) return id !== self && (peers.get(id)?.standing ?? "unknown") === "unknown";
  if (/^(cli|peer|rot)_/.test(id)) return isId("cli", id) && cluster.clients.get(id) === undefined;
  const invite = inviteFrom(id);
  const hasForgotten = registry.live("checkpoint!").length + registry.live("forgotten!").length > 0;
  return hasForgotten && invite.cluster === cluster.id && cluster.clients.get(invite.client) === undefined;
}

/** A secret founds its cluster again after all replicas have stopped. */
function warnUnlessStored(device: Device): void {
  const { node } = device;
  // Other nodes' reports of a member may be outdated. Only a linked member has confirmed the removal.
  const isStoring = (peer: string) =>
    isId("peer", peer) && node.peers.isMember(peer) && featuresOf(node, peer)?.includes(HAS_STORE);
  if (device.hasStore || device.linked().some(isStoring)) return;
  device.warnings.warn(
    "removal_not_stored",
    "no connected node has a store, so this removal may end if all nodes stop at once: give one replica a store, or repeat the removal at each start",
  );
}

/** Returns the invite for many nodes that a text is, or that a fleet's secret stands for. */
function sharedInviteIn(device: Device, text: string): Pick<Invite, "client" | "secret"> | undefined {
  const { client, secret } = keyOfSecret(device.signer().crypto, text);
  return device.node.cluster.clients.get(client) === undefined ? sharedInviteFrom(text) : { client, secret };
}
