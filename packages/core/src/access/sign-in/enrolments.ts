/** Computes the people and the enrolled devices that count, from gateways' records and within the delegation. Pure. */
import { groupBy } from "../../base/collections.ts";
import { type Millis, rfc3339FromMs } from "../../base/time.ts";
import { type Cidr, isInCidr, parseAddress, parseCidr } from "../../encoding/cidr.ts";
import { isJsonObject, type JsonValue } from "../../encoding/json.ts";
import { hasShape } from "../../encoding/shape.ts";
import type { PeerId } from "../../identity/id.ts";
import { type LiveRecord, versionAt } from "../../registry/record.ts";
import { type Delegation, delegatedGroups, SIGNING_IN_GROUP } from "./delegation.ts";
import { COMMON_LEASE_ID, commonLeaseShape, enrolledNameOf, type PeopleBody, peopleShape } from "./records.ts";

/** A person, as one gateway knows them. The lease and the groups are the same at all gateways. */
export interface Person {
  readonly id: string;
  /** The provider's name for the person, for display only. */
  readonly name: string;
  readonly peer_id: PeerId;
  /** The delegated groups from the last sign-in or renewal. */
  readonly groups: readonly string[];
  /** May lie in the past. */
  readonly lease_ends_at: string;
  readonly has_lease: boolean;
  readonly is_blocked: boolean;
}

/** A device that a gateway has enrolled. It has the fields of an operator's device. */
export interface EnrolledDevice {
  readonly name: string;
  readonly peer_id: PeerId;
  readonly public_key: string;
  readonly address: string;
  /** Without a lease, this is only `signing-in`. */
  readonly groups: readonly string[];
  /** The end of the lease. Absent once the lease has ended, because the device stays connected then. */
  readonly expires_at?: string | undefined;
  readonly person: Person;
  /** When the device was enrolled. */
  readonly changed_at: string;
}

/** What operators have decided, apart from the delegation. */
export interface Restrictions {
  isBlocked(personId: string): boolean;
  /** True if the key is revoked, or if an operator's device has it. */
  isKeyTaken(publicKey: string): boolean;
}

/** The people and the devices that count. */
export interface Enrolments {
  readonly people: readonly Person[];
  /** The oldest first. A blocked person has no devices. */
  readonly devices: readonly EnrolledDevice[];
  /** The ends of all gateways' leases. The result may change at each. */
  readonly ends: readonly Millis[];
  /** The content of the file that each device was given, by public key. It is not validated. */
  readonly fileByKey: ReadonlyMap<string, object>;
}

type Published = Pick<LiveRecord, "id" | "owner" | "version" | "body">;

interface Candidate {
  readonly device: EnrolledDevice;
  readonly file: JsonValue | undefined;
}

/** The result does not depend on the order of the records. A malformed record counts as absent. */
export function enrolmentsFrom(
  records: readonly Published[],
  delegation: Delegation,
  restrictions: Restrictions,
  now: Millis,
): Enrolments {
  const byOwner = groupBy(records, ({ owner }) => owner as string);
  const range = parseCidr(delegation.range) as Cidr;
  const people: Person[] = [];
  const candidates: Candidate[] = [];
  const known = [...new Set(delegation.gateways.map(({ peer_id }) => peer_id))].flatMap((peer_id) => {
    const own = (byOwner.get(peer_id) ?? []).sort((a, b) => (a.id < b.id ? -1 : 1));
    return [...entriesIn(own, delegation)].map((one) => ({ ...one, peer_id }));
  });
  const answersById = groupBy(known, ({ entry }) => entry.id);
  const allowed = delegatedGroups(delegation).filter((group) => group !== SIGNING_IN_GROUP);
  for (const { entry, files, peer_id } of known) {
    const { endsAt, groups } = leaseFrom(answersById.get(entry.id) ?? [], now);
    const person: Person = {
      id: entry.id,
      // People may choose their names, and terminals display them inside sentences.
      name: entry.name.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, " "),
      peer_id,
      groups: allowed.filter((group) => groups.includes(group)),
      lease_ends_at: rfc3339FromMs(endsAt),
      has_lease: endsAt > now,
      is_blocked: restrictions.isBlocked(entry.id),
    };
    people.push(person);
    for (const device of person.is_blocked ? [] : entry.devices) {
      const address = parseAddress(device.address);
      if (address === undefined || !isInCidr(range, address) || restrictions.isKeyTaken(device.public_key)) continue;
      candidates.push({ device: deviceFrom(device, person), file: files[device.file ?? -1] });
    }
  }
  const admitted = withinLimits(candidates, delegation.devices_per_person);
  const files = admitted.flatMap(({ device, file }) => {
    const { public_key, address, changed_at } = device;
    return isJsonObject(file) ? [[public_key, { ...file, public_key, address, changed_at }] as const] : [];
  });
  return {
    people,
    ends: known.map(({ endsAt }) => endsAt),
    devices: admitted.map(({ device }) => device),
    fileByKey: new Map(files),
  };
}

interface Answer {
  readonly entry: PeopleBody["people"][number];
  readonly endsAt: Millis;
}

/**
 * Joins what the provider has told each gateway about one person. A refusal ends the leases from earlier answers, even at a
 * gateway that is down. The longest of the other leases counts, with the groups of the latest answer.
 */
function leaseFrom(answers: readonly Answer[], now: Millis): { endsAt: Millis; groups: readonly string[] } {
  const latestFirst = [...answers].sort(
    ({ entry: a }, { entry: b }) =>
      (b.decided_at ?? 0) - (a.decided_at ?? 0) || Number(b.is_refused ?? 0) - Number(a.is_refused ?? 0),
  );
  const refusal = latestFirst.findIndex(({ entry }) => entry.is_refused);
  const valid = refusal < 0 ? latestFirst : latestFirst.slice(0, refusal + 1);
  const deciding = valid.find(({ endsAt }) => endsAt > now) ?? valid[0];
  return { endsAt: Math.max(...valid.map(({ endsAt }) => endsAt)), groups: deciding?.entry.groups ?? [] };
}

/** Yields each person in one gateway's records once, with the end of the lease. */
function* entriesIn(records: readonly Published[], { issuer, lease_seconds }: Delegation) {
  // No lease lasts longer than the delegation allows, counted from the date of the record that grants it.
  const endOf = ({ version }: Published, until: number): Millis =>
    Math.min(until * 1000, versionAt(version) + lease_seconds * 1000);
  const common = records.find(({ id }) => id === COMMON_LEASE_ID);
  const lease: unknown = common?.body;
  const commonEnd = common !== undefined && hasShape(commonLeaseShape, lease) ? endOf(common, lease.until) : 0;
  const seen = new Set<string>();
  for (const record of records) {
    const body = peopleIn(record);
    for (const entry of body?.issuer === issuer ? body.people : []) {
      if (seen.has(entry.id)) continue;
      seen.add(entry.id);
      yield {
        entry,
        files: body?.files ?? [],
        endsAt: entry.until === undefined ? commonEnd : endOf(record, entry.until),
      };
    }
  }
}

/** Each change of a record rebuilds the policy, and all other records are unchanged. */
const isValidByBody = /* @__PURE__ */ new WeakMap<object, boolean>();

/** Returns the body of a record with people, or undefined if it is malformed. */
export function peopleIn({ body }: Pick<LiveRecord, "body">): PeopleBody | undefined {
  if (!isValidByBody.has(body)) isValidByBody.set(body, hasShape(peopleShape, body));
  return isValidByBody.get(body) ? (body as unknown as PeopleBody) : undefined;
}

function deviceFrom(
  { label, public_key, address, enrolled_at }: PeopleBody["people"][number]["devices"][number],
  person: Person,
): EnrolledDevice {
  return {
    name: enrolledNameOf(person.id, label),
    peer_id: person.peer_id,
    public_key,
    address,
    groups: [...(person.has_lease ? person.groups : []), SIGNING_IN_GROUP],
    ...(person.has_lease && { expires_at: person.lease_ends_at }),
    person,
    changed_at: rfc3339FromMs(enrolled_at * 1000),
  };
}

/** Keeps each person's oldest devices, at all gateways together. Of two devices with one name, key or address, the older stays. */
function withinLimits(candidates: Candidate[], devicesPerPerson: number): Candidate[] {
  const countByPerson = new Map<string, number>();
  const taken = new Set<string>();
  return candidates
    .sort(({ device: a }, { device: b }) => Number(a.changed_at > b.changed_at) - Number(a.changed_at < b.changed_at))
    .filter(({ device: { name, public_key, address, person } }) => {
      const count = countByPerson.get(person.id) ?? 0;
      if (count >= devicesPerPerson || [name, public_key, address].some((text) => taken.has(text))) return false;
      countByPerson.set(person.id, count + 1);
      taken.add(name).add(public_key).add(address);
      return true;
    });
}
