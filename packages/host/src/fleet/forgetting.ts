/** Makes the cluster forget the former members that this node's key has let in, so that newcomers need not check them. */
import type { ClientId, Decider, LiveRecord, PeerId, SignedRecord } from "@arctic/core";
import { checkpointIn, isPlainCredential, MOST_KEPT, signCheckpoint, signForgotten } from "@arctic/core/internal/fleet";
import { clock } from "../base/clock.ts";
import type { Device } from "../device/device.ts";
import { deciderOf, isValid, type Signer, sharedKeysOf } from "../membership/keys.ts";

/** A checkpoint is written once this many members have ended. */
const FORGOTTEN_FROM = 12;
/** The latest members stay known, so that they can still learn why they were removed. */
const STILL_KNOWN = 4;

/** Returns a function to call whenever the members may have changed. */
export function forgetterOf(device: Device): () => void {
  let cancel: (() => void) | undefined;
  device.onStop(() => cancel?.());
  return () => {
    cancel ??= clock.after(0, () => {
      cancel = undefined;
      const checkpoint = checkpointBy(device.signer(), device.id);
      if (checkpoint !== undefined) device.engine.tryFeed({ type: "merge", records: [checkpoint] });
    });
  };
}

function checkpointBy(signer: Signer, self: PeerId): SignedRecord | undefined {
  const { node, profile } = signer;
  const decisions = node.registry.live("credential").length + node.registry.live("admission").length;
  if (decisions < FORGOTTEN_FROM || node.cluster.standing !== "member") return undefined;
  const by = deciderOf(signer, profile.member.clientId);
  const key = node.cluster.clients.key(by.operator.keyId);
  if (key === undefined || !isValid(key)) return undefined;
  // No node knows all that the other holders of a shared key have signed, so it cannot list who remains.
  return sharedKeysOf(node).has(key.publicKey) ? listOfEnded(signer, by, self) : listOfRemaining(signer, by);
}

function listOfRemaining(signer: Signer, by: Decider): SignedRecord | undefined {
  const credentials = signedBy(signer, by, "credential").filter(isPlainCredential);
  const ended = endedAmong(signer, credentials).sort((a, b) => a.version - b.version);
  if (ended.length < FORGOTTEN_FROM) return undefined;
  const forgotten = new Set(ended.slice(0, -STILL_KNOWN));
  const earlier = signedBy(signer, by, "checkpoint!").map((record) => checkpointIn(record)?.until ?? 0);
  const until = Math.max(...earlier, ...[...forgotten].map(({ version }) => version));
  const kept = credentials.filter((record) => record.version <= until && !forgotten.has(record));
  if (kept.length > MOST_KEPT) return undefined;
  return signCheckpoint(by, { until, keeps: kept.map(({ id }) => id as ClientId) });
}

function listOfEnded(signer: Signer, by: Decider, self: PeerId): SignedRecord | undefined {
  const { peers, cluster } = signer.node;
  const { clientId } = signer.profile.member;
  // The admissions of an invite with a count stay, because they are the count.
  const isCounted = cluster.clients.get(clientId)?.invite?.uses !== undefined;
  const admissions = isCounted ? [] : signedBy(signer, by, "admission");
  const ended = [
    ...admissions.filter(({ id }) => !peers.isMember(id as PeerId) && id !== self),
    ...endedAmong(signer, signedBy(signer, by, "credential").filter(isPlainCredential)),
  ].sort((a, b) => a.version - b.version);
  // The holder with the lowest id writes the list. The other holders step in if it does not.
  const isFirst = !peers
    .list()
    .some(({ peerId, link }) => link && peerId < self && cluster.ownerOf(peerId) === clientId);
  if (ended.length < (isFirst ? FORGOTTEN_FROM : 2 * FORGOTTEN_FROM)) return undefined;
  return signForgotten(by, ended.slice(0, -STILL_KNOWN), signedBy(signer, by, "forgotten!"));
}

function signedBy({ node }: Signer, by: Decider, kind: string): LiveRecord[] {
  return node.registry.live(kind).filter(({ owner }) => owner === by.operator.keyId);
}

/** Returns the credentials of members that have neither a device nor a key whose secret anybody knows. */
function endedAmong({ node }: Signer, credentials: readonly LiveRecord[]): LiveRecord[] {
  const { peers, cluster, registry } = node;
  const members = peers.list().filter(({ standing }) => standing === "member");
  const active = new Set(members.map(({ peerId }) => cluster.ownerOf(peerId)));
  const admitters = new Set(registry.live("admission").map(({ owner }) => owner as string));
  // A newcomer replaces its invite's key with that key itself, and its admission may not have arrived yet. Any other key
  // that replaces a key and admits no device is the throwaway key of a removal.
  const endings = registry.live("rotation").filter(({ id, owner, body }) => {
    const replaced = body.replaces as readonly string[];
    return replaced.length > 0 && !admitters.has(id) && (admitters.has(owner) || !replaced.includes(owner));
  });
  const discarded = new Set(endings.map(({ id }) => id));
  return credentials.filter(({ id }) => {
    const client = cluster.clients.get(id as ClientId);
    if (client === undefined || active.has(client.clientId)) return false;
    return client.keys.every((key) => !isValid(key) || discarded.has(key.keyId));
  });
}

/** Returns the list that keeps a peer out after the cluster has dropped its lease and its revocation. */
export function listAgainst(signer: Signer, peer: PeerId): SignedRecord {
  const by = deciderOf(signer, signer.profile.member.clientId);
  return signForgotten(by, [{ id: peer }], signedBy(signer, by, "forgotten!"));
}
