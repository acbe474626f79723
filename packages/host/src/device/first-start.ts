/**
 * Stores the state of a device's first start. The new keys are saved before any member sees them, and are kept until
 * the outcome is known. A join that is interrupted at any point can therefore be repeated, although its invite works
 * only once.
 */
import { type NodeFlags, recordKey, type SignedRecord } from "@arctic/core";
import { unsavedError } from "../base/host-error.ts";
import type { Invite } from "../membership/invite.ts";
import type { NewProfile, Profile } from "../membership/profile.ts";
import type { EntryStore } from "../store/entry-store.ts";

/** The data needed to undo a first start. */
interface Undo {
  /** The old profile of a removed device that is rejoining. Absent if the store was empty. */
  readonly previous: Profile | undefined;
  /** The keys of the records that were added to such a device's store. */
  readonly added: readonly string[];
}

/** The store has this entry until a member has admitted the device. */
const UNFINISHED = "joining";

export function storedProfile(store: EntryStore): Profile | undefined {
  return store.get("profile") as Profile | undefined;
}

export function isJoinUnfinished(store: EntryStore): boolean {
  return store.get(UNFINISHED) !== undefined;
}

export function hasLeft(store: EntryStore): boolean {
  return (store.get("flags") as NodeFlags | undefined)?.hasLeft === true;
}

/** Empties the store of a device that has left, so that it can join as a new device. Rejects with HostError. */
export async function clearIfLeft(store: EntryStore): Promise<void> {
  if (!hasLeft(store)) return;
  store.clear();
  await save(store);
}

/** Saves a new profile. Rejects with HostError. */
export function beginFirstStart(store: EntryStore, { profile, records, license }: NewProfile): Promise<void> {
  const { peerId } = profile.device;
  const keys = [...records, { kind: "peer", owner: peerId, id: peerId }].map(recordKey);
  const undo: Undo = { previous: storedProfile(store), added: keys.filter((key) => !store.hasRecord(key)) };
  if (profile.invite !== undefined) store.set(UNFINISHED, undo);
  store.set("profile", profile);
  store.write({ records, license, flags: {} });
  return save(store);
}

/** Rejects with HostError. */
export function finishJoin(store: EntryStore): Promise<void> {
  store.set(UNFINISHED, undefined);
  return save(store);
}

/**
 * Lets a device decide with the key of a later invite. Rejects with HostError.
 * @param admissions the device's admission by that key, if it needs one
 */
export function changeKey(
  store: EntryStore,
  profile: Profile,
  { client, secret, records }: Invite,
  admissions: readonly SignedRecord[],
): Promise<void> {
  store.set("profile", { ...profile, member: { clientId: client, secret }, invite: secret });
  store.write({ records: [...records, ...admissions] });
  return save(store);
}

/** Removes the new profile and its records, which would invalidate the next attempt. Rejects with HostError. */
export function undoFirstStart(store: EntryStore): Promise<void> {
  const undo = store.get(UNFINISHED) as Undo | undefined;
  if (undo?.previous === undefined) store.clear();
  else {
    store.set("profile", undo.previous);
    store.set(UNFINISHED, undefined);
    store.write({ drop: undo.added });
  }
  return save(store);
}

async function save(store: EntryStore): Promise<void> {
  try {
    await store.flush();
  } catch (error) {
    throw unsavedError(store.name, error);
  }
}
