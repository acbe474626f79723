/**
 * Moves a node between two clusters that have the same secret. They arise if replicas that know only a later secret start
 * while no member of the fleet runs.
 */

import type { ClusterNode, LiveRecord, OperatorKeyId, SignedRecord } from "@arctic/core";
import { issueRecord, operatorKeyFrom } from "@arctic/core";
import { leaseIn, obsoleteKind, RENEWED_AFTER } from "@arctic/core/internal/fleet";
import { compareRanks, isShared } from "../collections/item-record.ts";
import type { Device } from "../device/device.ts";
import type { Invite } from "../membership/invite.ts";
import { isAdmin } from "../membership/keys.ts";
import { identityOf, type NewProfile } from "../membership/profile.ts";
import { isClientOfSecret } from "./secret.ts";
import { sharedProfile } from "./shared-invites.ts";

/** True if the cluster has members or invites that do not hold its secret. */
export function hasInvited({ cluster }: ClusterNode): boolean {
  return [...cluster.clients.all()].some(({ clientId, ended }) => !isClientOfSecret(clientId) && ended === undefined);
}

/** Returns the device's profile in the invite's cluster, with its own records and all shared values, signed for that cluster. */
export function movedProfile(device: Device, invite: Invite): NewProfile {
  const { crypto, node, profile, now } = device.signer();
  const identity = identityOf(crypto, profile);
  const lease = leaseIn(node.registry.get("lease", device.id, device.id));
  const moved = sharedProfile(crypto, now, invite, lease && lease.durationMs * (1 - RENEWED_AFTER), identity);
  const operator = operatorKeyFrom(crypto, invite.secret, { clientId: invite.client });
  const customerId = invite.license.customer_id;
  const live = [...node.registry.all()].filter((record): record is LiveRecord => "body" in record);
  const own = live.filter(({ kind, owner }) => owner === device.id && kind.startsWith("app."));
  const isByAdmin = ({ owner }: LiveRecord) =>
    isAdmin(node, node.cluster.clients.key(owner as OperatorKeyId)?.clientId ?? "");
  const shared = live.filter((record) => isShared(record) && isByAdmin(record)).sort(compareRanks);
  const winners = new Map(shared.map((record) => [`${record.kind} ${record.id}`, record])).values();
  const signedBy =
    (signer: Parameters<typeof issueRecord>[1]) =>
    ({ kind, id, version, body }: LiveRecord): SignedRecord =>
      issueRecord(crypto, signer, { kind, id, version, customerId }, { body });
  const ofAdmins = [...winners, ...node.registry.live(obsoleteKind.name).filter(isByAdmin)];
  const records = [...moved.records, ...own.map(signedBy(identity)), ...ofAdmins.map(signedBy(operator))];
  return { ...moved, records };
}
