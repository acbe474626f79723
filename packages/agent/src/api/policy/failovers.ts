/** Lists and changes the groups of gateways that share a key for devices. */

import { type Failover, valueOfFailover } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import { type Authored, type Failover as FailoverValue, failoverOf } from "@arctic/core/access";
import { faultText } from "@arctic/core/faults";
import { announcedKeysOf } from "../../failover/gateway-keys.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { enact, enactAll, needsWrite } from "../access/enact.ts";
import { Problem } from "../http/problem.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { announcementOf } from "./devices.ts";
import { cannotShare, gatewaysWithoutKey, isMember, servesWith } from "./failover-state.ts";
import { current, etagFor, existing, signedPartOf } from "./networks.ts";

export const failoverHandlers: Pick<Handlers, "listFailovers" | "putFailover" | "deleteFailover"> = {
  listFailovers: ({ peer }) => reply({ failovers: peer().policy.failovers.map((one) => failoverFrom(peer(), one)) }),
  putFailover: async (call) => {
    await Promise.all(call.body.peer_ids.map((id) => announcementOf(call, id)));
    const peer = call.peer();
    const { name } = call.params;
    const before = current(call, "failover", peer.policy.failovers);
    const facts = { public_key: call.body.public_key ?? before?.public_key ?? ownKeyOf(peer, call.body.peer_ids) };
    const value = valueOfFailover(call.body, facts.public_key);
    const others = peer.policy.failovers.filter((one) => one !== before);
    for (const id of value.peer_ids.filter((one) => before?.peer_ids.includes(one) !== true)) {
      checkNewGateway(peer, id, others);
      if (call.query.force !== "true") checkFilesSurvive(peer, id, value.public_key);
    }
    if (value.public_key !== before?.public_key) checkKeyIsHeld(peer, value);
    const subject = `failover:${name}` as const;
    if (needsWrite(peer, subject, before && signedPartOf(before), value)) enactAll(call, [{ subject, value }], facts);
    return reply(failoverFrom(peer, existing("failover", name, peer.policy.failovers)));
  },
  deleteFailover: (call) => {
    const { failovers } = call.peer().policy;
    current(call, "failover", failovers);
    enact(call, `failover:${existing("failover", call.params.name, failovers).name}`, undefined);
    return reply(undefined);
  },
};

function failoverFrom(peer: LocalPeer, failover: FailoverValue & Authored): Failover {
  const { public_key, peer_ids } = failover;
  return {
    ...failover,
    peer_ids: [...peer_ids],
    key_owner_id: peer_ids.find((id) => isMember(peer, id) && announcedKeysOf(peer.bodyOf(id))?.own_key === public_key),
    without_key: gatewaysWithoutKey(peer, failover).map(({ peer_id, fault }) => ({
      peer_id,
      reason: faultText(fault),
    })),
    etag: etagFor(peer, failover),
  };
}

/** Returns the first gateway's own key. Throws Problem if that gateway has not announced a key. */
function ownKeyOf(peer: LocalPeer, peerIds: readonly PeerId[]): string {
  const first = peerIds[0] as PeerId;
  const keys = announcedKeysOf(peer.bodyOf(first));
  if (keys !== undefined) return keys.own_key;
  throw new Problem("CONFLICT", `${faultText(cannotShare(peer, first))}. If it has just joined, try again`);
}

/** A gateway that cannot share a key yet is accepted, because a host that has just joined announces its data plane later. */
function checkNewGateway(peer: LocalPeer, id: PeerId, others: readonly FailoverValue[]): void {
  if (!isMember(peer, id) || peer.isFollower(id))
    throw new Problem("CONFLICT", `${id} is not a member that runs an agent: see arctic peers list`);
  const other = failoverOf(others, id);
  if (other === undefined) return;
  throw new Problem(
    "CONFLICT",
    `${peer.nameOf(id)} is in the failover ${other.name}, and a gateway has only one key for devices: arctic devices failover --remove ${peer.nameOf(id)}`,
  );
}

function checkFilesSurvive(peer: LocalPeer, id: PeerId, publicKey: string): void {
  const names = peer.policy.devices.filter(({ peer_id }) => peer_id === id).map(({ name }) => name);
  if (names.length === 0 || servesWith(peer, id, publicKey)) return;
  const gateway = peer.nameOf(id);
  const devices = names.length === 1 ? `the device ${names[0]}` : `${names[0]} and ${names.length - 1} more devices`;
  throw new Problem(
    "CONFLICT",
    `${gateway} would get a different key, so ${devices} there would need new files: list ${gateway} first to keep its key, or accept this with arctic devices failover --force`,
  );
}

/** Throws Problem unless a listed gateway has the key. A rollback may name a key that all of them have discarded. */
function checkKeyIsHeld(peer: LocalPeer, { public_key, peer_ids }: Omit<FailoverValue, "name">): void {
  const hasKey = (id: PeerId) =>
    servesWith(peer, id, public_key) || announcedKeysOf(peer.bodyOf(id))?.own_key === public_key;
  if (!peer_ids.some(hasKey))
    throw new Problem("CONFLICT", `none of these gateways has the key ${public_key}: leave public_key out`);
}
