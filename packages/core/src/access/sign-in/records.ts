/**
 * The records in which a gateway publishes the people and the devices that it has enrolled. People share records,
 * because a peer keeps only 256 records per owner of kinds that it does not know.
 */
import { nobleCrypto } from "../../crypto/noble-crypto.ts";
import { parseAddress } from "../../encoding/cidr.ts";
import {
  boolean,
  document,
  integer,
  listOf,
  matching,
  object,
  optional,
  type Shaped,
  text,
} from "../../encoding/shape.ts";
import { utf8FromText } from "../../encoding/utf8.ts";
import { idOf, key32 } from "../../identity/fields.ts";
import { nameLike } from "../../readers/name-like.ts";
import { DELEGATION_LIMITS } from "./delegation.ts";

/** The kind of the records. Their ids are {@link COMMON_LEASE_ID} and the numbers below {@link ENROLMENT_RECORDS}. */
export const ENROLMENTS = "app.enrolments";

/** How many records with people a gateway may have. */
export const ENROLMENT_RECORDS = 192;

/** The id of the record with the end of all leases that the gateway keeps renewing. A renewal thus rewrites no person. */
export const COMMON_LEASE_ID = "lease";

/** The longest label of a device. With the person's tag and the suffix, the device's name has at most 63 characters. */
export const MAX_LABEL_LENGTH = 40;

/** True for a text from which an enrolled device's name can be made. */
export function isDeviceLabel(label: string): boolean {
  return label.length <= MAX_LABEL_LENGTH && /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(label);
}

/** True for the id of a person. */
export function isPersonId(id: string): boolean {
  return /^[0-9a-f]{24}$/.test(id);
}

/** Returns a person's id, which depends only on the issuer and the subject (OpenID Connect Core section 5.7). */
export function personIdOf(issuer: string, subject: string): string {
  const hash = nobleCrypto.sha256(utf8FromText(JSON.stringify(["arctic/person/v1", issuer, subject])));
  return Array.from(hash.subarray(0, 12), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Returns an enrolled device's name. The tag keeps one person from inheriting the rules of another person's device, and
 * the suffix keeps a gateway from taking a name that an operator's rule uses.
 */
export function enrolledNameOf(personId: string, label: string): string {
  return `${label}-${personId.slice(0, 8)}.people`;
}

/** Seconds since 1970. */
const seconds = integer(0, 2 ** 37);

export const deviceShape = object({
  label: matching(isDeviceLabel, "not a label"),
  public_key: key32,
  address: matching((given) => parseAddress(given)?.family === 4, "not an IPv4 address"),
  enrolled_at: seconds,
  /** An index into the record's `files`. */
  file: optional(integer(0)),
});

const personShape = object({
  id: matching(isPersonId, "not the id of a person"),
  /** For display only. */
  name: text(1, 100),
  groups: listOf(text(1, 63), DELEGATION_LIMITS.groups),
  /** The end of the person's lease. If absent, the common lease applies. */
  until: optional(seconds),
  /** When the provider's answer last changed. It orders the answers that different gateways got. */
  decided_at: optional(seconds),
  /** Present if that answer was a refusal. */
  is_refused: optional(boolean),
  devices: listOf(deviceShape, DELEGATION_LIMITS.devicesPerPerson),
});

/** Names the version of the delegation under which a gateway has written a record. */
export const stampShape = object({ cluster_id: idOf("clu"), version: integer(0) });
export type DelegationStamp = Shaped<typeof stampShape>;

export const peopleShape = object({
  delegation: optional(stampShape),
  issuer: text(1, DELEGATION_LIMITS.text),
  people: listOf(personShape, 128),
  /** The files that the devices were given, each without `public_key` and `address`. */
  files: listOf(document, 128),
});

export const commonLeaseShape = object({ until: seconds });

/** The body of a record with people. */
export type PeopleBody = Shaped<typeof peopleShape>;

/** Whether the name has the form that {@link enrolledNameOf} returns. */
export function isEnrolledName(name: string): boolean {
  return /-[0-9a-f]{8}\.people$/.test(name);
}

/** Returns what a rule writes to select all devices of a person. Only the id counts, because people may choose their names. */
export function personSelector({ id, name }: { readonly id: string; readonly name: string }): string {
  const label = nameLike(name.replace(/@.*/, ""))?.slice(0, 30);
  return `${label ? `${label}-` : ""}${id}.person`;
}

/** Returns the id in a selector from {@link personSelector}. */
export function personNamedBy(selector: string): string | undefined {
  return /(?:^|-)([0-9a-f]{24})\.person$/.exec(selector)?.[1];
}

/** Whether the selector names a person or an enrolled device. */
export function isOfPerson(selector: string): boolean {
  return isEnrolledName(selector) || personNamedBy(selector) !== undefined;
}
