/** The history's subjects and sentences for the delegation, blocks, people and enrolled devices. Leases are not tracked. */

import type { Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { isTombstone, type SignedRecord } from "@arctic/core";
import { keyTarget, policySubjectOf } from "@arctic/core/access";
import { COMMON_LEASE_ID, DELEGATION, ENROLMENTS, peopleIn } from "@arctic/core/internal";
import { knownDevicesOf } from "../devices/enrolled.ts";
import type { RecordView } from "../records/view.ts";

/** The types of changes that gateways make. They are listed only on request, so that a rollback never chooses one. */
export const ENROLMENT_TYPES: readonly string[] = ["enrolment", "person"];

export function hasPeople({ kind, id }: SignedRecord): boolean {
  return kind === ENROLMENTS && id !== COMMON_LEASE_ID;
}

/** The devices of a blocked person stay subjects, because the block is the only change. */
export function signInSubjects(peer: RecordView): { type: string; id: string; settings: Settings }[] {
  const { people } = peer.policy;
  return [
    ...people.map(({ id, name, peer_id, groups }) => ({
      type: "person",
      id: `${id}@${peer_id}`,
      settings: { name, person_id: id, peer_id, groups },
    })),
    ...knownDevicesOf(peer).flatMap(({ name, person, peer_id, address, public_key }) => {
      if (person === undefined) return [];
      const settings = { name, person: person.name, person_id: person.id, peer_id, address, public_key };
      return { type: "enrolment", id: name, settings };
    }),
  ];
}

/** Finds the record that has changed a person or an enrolled device with these settings. */
export function recordBehindEnrolment(
  { peer_id, person_id, public_key }: Settings,
  arrived: readonly SignedRecord[] = [],
): SignedRecord | undefined {
  const decision = (prefix: string) =>
    arrived.findLast(({ kind, id }) => kind === "policy" && policySubjectOf(id).startsWith(prefix));
  const own = arrived.filter((record) => hasPeople(record) && record.owner === peer_id);
  const hasPerson = (record: SignedRecord) =>
    !isTombstone(record) && peopleIn(record)?.people.some(({ id }) => id === person_id) === true;
  return decision(keyTarget(String(public_key))) ?? own.findLast(hasPerson) ?? own.at(-1) ?? decision(DELEGATION);
}

/**
 * Returns the change in the words for its type, or `undefined` if the history leaves it out. Returns changes of other types as
 * they are.
 */
export function asSignInChange(change: Change, cause: SignedRecord | undefined, peer: RecordView): Change | undefined {
  const { type, action, subject_id, before, after, revoked } = change;
  if (type === "block") {
    const name = peer.policy.people.find(({ id }) => id === subject_id)?.name ?? subject_id;
    const verb = action === "deleted" ? "unblocked" : "blocked";
    const reason = after?.description === undefined ? "" : `: ${after.description}`;
    return revoked === undefined
      ? { ...change, name, summary: `${verb} ${tagged(name, subject_id)}${reason}` }
      : change;
  }
  if (!ENROLMENT_TYPES.includes(type)) return change;
  // The deletion of the delegation stands for the end of all its people and devices.
  if (peer.policy.delegation === undefined) return undefined;
  const settings = after ?? before ?? {};
  const person = tagged(String(settings.person ?? settings.name), String(settings.person_id));
  if (cause?.kind === "policy" && policySubjectOf(cause.id).startsWith(keyTarget("")))
    return {
      ...change,
      type: "revoked_key",
      summary: `deleted the device ${change.name} of ${person}, and revoked its key`,
    };
  const summary = type === "person" ? personSummary(change, person) : deviceSummary(change, person);
  const author =
    cause?.kind === "policy"
      ? {}
      : { by: undefined, by_name: `sign-in on ${peer.nameOf(settings.peer_id as never) || settings.peer_id}` };
  return summary === undefined ? undefined : { ...change, ...author, batch: undefined, summary };
}

function personSummary({ before, after }: Change, person: string): string | undefined {
  const groupsIn = (settings: Settings) => [settings.groups].flat().join(" ") || "none";
  if (after === undefined) return undefined;
  if (before === undefined) return `${person} signed in, with the groups: ${groupsIn(after)}`;
  if (groupsIn(before) === groupsIn(after)) return undefined;
  return `changed the groups of ${person}: ${groupsIn(before)} → ${groupsIn(after)}`;
}

function deviceSummary({ name, before, after }: Change, person: string): string | undefined {
  if (after === undefined) return `deleted the device ${name} of ${person}`;
  const isSame = after.public_key === before?.public_key && after.address === before?.address;
  return isSame ? undefined : `${person} enrolled the device ${name}, with the address ${after.address}`;
}

/** People may choose their names, so the start of the id follows. */
function tagged(name: string, id: string): string {
  return name === id ? id : `${name} (${id.slice(0, 8)})`;
}
