/** Plans a change set's failovers. A new failover keeps the key of a deleted one with which it shares a gateway. */

import { valueOfFailover } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import { type Device, type Failover, failoverOf } from "@arctic/core/access";
import { commandText, faultText } from "@arctic/core/faults";
import { Refusal } from "../base/refusal.ts";
import { announcedKeysOf } from "../records/device-service.ts";
import { cannotShare, isMember, servesWith } from "../records/failover-state.ts";
import type { RecordView } from "../records/view.ts";
import { untouched } from "../resources/draft.ts";
import { type Requested, signedPartOf, withTargets } from "./items.ts";
import type { ChangeScene, Planned } from "./planned.ts";
import { needsWrite } from "./statements.ts";

/** @param devices the present devices that keep their gateways, and so need their files to go on working */
export function planFailovers(
  scene: ChangeScene,
  changes: readonly Requested<"failover">[],
  devices: readonly Device[],
): Planned[] {
  const { peer, policy, joining } = scene;
  const targets = withTargets(policy, policy.failovers, changes);
  const deleted = targets.flatMap(({ change, before }) => (change.value === null && before) || []);
  return targets.map(({ change, before: named }) => {
    const { name, value: input } = change;
    if (input === null) return { change, facts: {} };
    const before = named ?? deleted.find(({ peer_ids }) => peer_ids.some((id) => input.peer_ids.includes(id)));
    const public_key = input.public_key ?? before?.public_key ?? ownKeyOf(scene, input.peer_ids[0] as PeerId);
    const value = valueOfFailover(input, public_key);
    const others = [
      ...untouched(policy.failovers, targets),
      ...changes.flatMap((other) => (other !== change && other.value ? { ...other.value, name: other.name } : [])),
    ] as Failover[];
    for (const id of value.peer_ids.filter((one) => named?.peer_ids.includes(one) !== true)) {
      checkNewGateway(scene, id, others);
      if (change.force !== true && before?.peer_ids.includes(id) !== true)
        checkFilesSurvive(peer, id, public_key, devices);
    }
    if (public_key !== before?.public_key && !value.peer_ids.some((id) => joining.has(id))) checkKeyIsHeld(peer, value);
    const isWritten = needsWrite({ policy }, `failover:${name}`, named && signedPartOf(named), value);
    return { change, facts: isWritten ? { public_key } : undefined };
  });
}

/** Returns the gateway's own key, which is unknown until it joins. Throws Refusal if a member has not announced a key. */
function ownKeyOf({ peer, joining }: ChangeScene, id: PeerId): string {
  const keys = announcedKeysOf(peer.bodyOf(id));
  if (keys !== undefined || joining.has(id)) return keys?.own_key ?? "";
  throw new Refusal("CONFLICT", `${faultText(cannotShare(peer, id))}. If it has just joined, try again`);
}

/** A gateway that cannot share a key yet is accepted, because a host that has just joined announces its data plane later. */
function checkNewGateway({ peer, joining }: ChangeScene, id: PeerId, others: readonly Failover[]): void {
  if (!joining.has(id) && (!isMember(peer, id) || peer.isFollower(id)))
    throw new Refusal("CONFLICT", `${id} is not a member that runs an agent: see arctic peers list`);
  const other = failoverOf(others, id);
  if (other === undefined) return;
  const gateway = peer.nameOf(id) || id;
  throw new Refusal(
    "CONFLICT",
    `${gateway} is in the failover ${other.name}, and a gateway has only one key for devices: ${commandText(["arctic", "devices", "failover", "--remove", gateway])}`,
  );
}

function checkFilesSurvive(peer: RecordView, id: PeerId, publicKey: string, all: readonly Device[]): void {
  const names = all.filter(({ peer_id }) => peer_id === id).map(({ name }) => name);
  if (names.length === 0 || servesWith(peer, id, publicKey)) return;
  const gateway = peer.nameOf(id);
  const devices = names.length === 1 ? `the device ${names[0]}` : `${names[0]} and ${names.length - 1} more devices`;
  throw new Refusal(
    "CONFLICT",
    `${gateway} would get a different key, so ${devices} there would need new files: list ${gateway} first to keep its key, or accept this with arctic devices failover --force`,
  );
}

/** Throws Refusal unless a listed gateway has the key. A rollback may name a key that all of them have discarded. */
function checkKeyIsHeld(peer: RecordView, { public_key, peer_ids }: Omit<Failover, "name">): void {
  const hasKey = (id: PeerId) =>
    servesWith(peer, id, public_key) || announcedKeysOf(peer.bodyOf(id))?.own_key === public_key;
  if (!peer_ids.some(hasKey))
    throw new Refusal("CONFLICT", `none of these gateways has the key ${public_key}: leave public_key out`);
}
