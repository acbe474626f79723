/** Reads a gateway's people from its records, and spreads changed people over the records again. Pure. */

import { canonicalJson, type JsonObject, type LiveRecord } from "@arctic/core";
import {
  COMMON_LEASE_ID,
  type DelegationStamp,
  ENROLMENT_RECORDS,
  type PeopleBody,
  peopleIn,
} from "@arctic/core/internal";
import { memoized } from "@arctic/core/internal/base";

export interface OwnDevice {
  readonly label: string;
  readonly public_key: string;
  readonly address: string;
  /** Seconds since 1970. */
  readonly enrolled_at: number;
  /** The file that the device was given, without its key and its address. */
  readonly file: JsonObject | undefined;
}

/** A person's entry in the records. */
export interface Entry {
  readonly id: string;
  readonly name: string;
  readonly groups: readonly string[];
  readonly until: number | undefined;
  /** When the provider's answer last changed, in seconds, and whether it was a refusal. */
  readonly decided_at?: number | undefined;
  readonly is_refused?: boolean | undefined;
  readonly devices: readonly OwnDevice[];
}

export interface Roster {
  readonly entryById: ReadonlyMap<string, Entry>;
  /** The ids of the people in each record. */
  readonly idsByRecord: ReadonlyMap<string, readonly string[]>;
  /** The records with content that does not count: a person's second entry, or people who have ended. */
  readonly outdated: readonly string[];
  /** The end of the common lease, in seconds. */
  readonly common: number;
}

/** The fields of a record that come from the delegation. */
type Terms = { readonly issuer: string; readonly delegation?: DelegationStamp };

/** A record has 8 kB, including its owner, version and signature. */
export const MAX_BODY_BYTES = 7_600;
/** Each person has room for the fields of a refusal, so that the end of a lease always fits. */
export const LATEST_TIME = 2 ** 37;
const RECORD_IDS = Array.from({ length: ENROLMENT_RECORDS }, (_, index) => String(index));

/** @param issuer undefined if no person counts */
export function rosterFrom(records: readonly Pick<LiveRecord, "id" | "body">[], issuer: string | undefined): Roster {
  const entryById = new Map<string, Entry>();
  const idsByRecord = new Map<string, string[]>();
  const outdated: string[] = [];
  for (const record of records.toSorted((a, b) => (a.id < b.id ? -1 : 1))) {
    if (record.id === COMMON_LEASE_ID || Object.keys(record.body).length === 0) continue;
    const body = peopleIn(record);
    const entries = body !== undefined && body.issuer === issuer ? entriesIn(body) : [];
    const counted = entries.filter(({ id }) => !entryById.has(id));
    for (const entry of counted) entryById.set(entry.id, entry);
    idsByRecord.set(
      record.id,
      counted.map(({ id }) => id),
    );
    if (counted.length !== body?.people.length) outdated.push(record.id);
  }
  const until = records.find(({ id }) => id === COMMON_LEASE_ID)?.body.until;
  return { entryById, idsByRecord, outdated, common: typeof until === "number" ? until : 0 };
}

function entriesIn({ people, files }: PeopleBody): Entry[] {
  return people.map(({ id, name, groups, until, decided_at, is_refused, devices }) => ({
    id,
    name,
    groups,
    until,
    decided_at,
    is_refused,
    devices: devices.map((device) => ({ ...device, file: files[device.file ?? -1] as JsonObject | undefined })),
  }));
}

/**
 * Returns the records to write, in order, or undefined if the people do not fit. A person who moves is added to the new
 * record before the old record drops the person. Records are filled one by one, because each record adds to idle gossip.
 * @param changes the new entries by id. Undefined removes a person.
 */
export function layOut(
  roster: Roster,
  changes: ReadonlyMap<string, Entry | undefined>,
  terms: Terms,
): [id: string, body: JsonObject][] | undefined {
  const entryOf = (id: string): Entry | undefined => (changes.has(id) ? changes.get(id) : roster.entryById.get(id));
  const heldIn = (record: string): Entry[] => (roster.idsByRecord.get(record) ?? []).flatMap((id) => entryOf(id) ?? []);
  const homeless = [...changes].flatMap(([id, entry]) => (roster.entryById.has(id) ? [] : (entry ?? [])));
  const next = new Map<string, Entry[]>();
  for (const [record, ids] of roster.idsByRecord) {
    if (!roster.outdated.includes(record) && !ids.some((id) => changes.has(id))) continue;
    const entries = heldIn(record);
    while (!fits(entries, terms))
      homeless.push(
        ...entries.splice(
          entries.findLastIndex(({ id }) => changes.has(id)),
          1,
        ),
      );
    next.set(record, entries);
  }
  const targets = new Set<string>();
  for (const entry of homeless) {
    const withEntry = (record: string): Entry[] => [...(next.get(record) ?? heldIn(record)), entry];
    const target = RECORD_IDS.find((record) => fits(withEntry(record), terms));
    if (target === undefined) return undefined;
    next.set(target, withEntry(target));
    targets.add(target);
  }
  return [...new Set([...targets, ...next.keys()])].map((record) => [record, bodyOf(next.get(record) ?? [], terms)]);
}

function fits(entries: readonly Entry[], terms: Terms): boolean {
  const longest = entries.map((entry) => ({ ...entry, until: LATEST_TIME, decided_at: LATEST_TIME, is_refused: true }));
  return Buffer.byteLength(JSON.stringify(bodyOf(longest, terms))) <= MAX_BODY_BYTES;
}

/** A record without people has an empty body, because a deleted record could never be written again. */
function bodyOf(entries: readonly Entry[], terms: Terms): JsonObject {
  if (entries.length === 0) return {};
  const files: JsonObject[] = [];
  const indexOfText = memoized((text: string) => files.push(JSON.parse(text)) - 1);
  const indexOf = memoized((file: JsonObject) => indexOfText(canonicalJson(file)));
  const people = entries.map(({ id, name, groups, until, decided_at, is_refused, devices }) => ({
    id,
    name,
    groups: [...groups],
    ...(until !== undefined && { until }),
    ...(decided_at !== undefined && { decided_at }),
    ...(is_refused && { is_refused }),
    devices: devices.map(({ file, ...device }) => ({ ...device, ...(file && { file: indexOf(file) }) })),
  }));
  return { ...terms, people, files };
}
