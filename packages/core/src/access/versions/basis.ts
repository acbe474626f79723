/**
 * The basis of a policy record lists the records and removals that its author had seen. It is a signed field beside the
 * body, so a peer that does not read it still stores and forwards it.
 */
import { isJsonObject } from "../../encoding/json.ts";
import type { ClientId } from "../../identity/id.ts";
import type { LiveRecord, SignedRecord } from "../../registry/record.ts";

/** A version vector: for each origin, the version of the latest removal that was made there. */
export type RemovalVector = Readonly<Record<string, number>>;

/** The records and removals that the author of a policy record had seen. */
export interface Basis {
  /** The records that this record replaces, as {@link versionIdOf} names them. */
  readonly replaces: readonly string[];
  /** The removals of the record's subject. */
  readonly removals?: RemovalVector | undefined;
  /** The revocations of the device's key. Naming them reinstates the key. */
  readonly key_removals?: RemovalVector | undefined;
  /** The client that added the device. Absent if this record adds it. */
  readonly added_by?: string | undefined;
  /** The client that first gave this key to a device. Absent if the key is new. */
  readonly key_set_by?: string | undefined;
}

/** A policy record that counts, with the parts that decide whether it is in force. */
export interface Edit {
  readonly subject: string;
  readonly record: LiveRecord;
  readonly author: ClientId;
  /** Absent if the record was signed by, or through, a release before 0.5. */
  readonly basis: Basis | undefined;
}

/** Names one record among those of its subject. Two operators can sign the same version, so the id includes part of the signature. */
export function versionIdOf({ version, signature }: SignedRecord): string {
  return `${version}:${signature.slice(0, 8)}`;
}

/** Returns the record's basis, if it has one. A malformed part of the basis counts as empty. */
export function basisOf(record: SignedRecord): Basis | undefined {
  const { basis } = record as { readonly basis?: unknown };
  if (!isJsonObject(basis)) return undefined;
  return {
    replaces: Array.isArray(basis.replaces) ? basis.replaces.filter((id) => typeof id === "string") : [],
    removals: vectorFrom(basis.removals),
    key_removals: vectorFrom(basis.key_removals),
    added_by: typeof basis.added_by === "string" ? basis.added_by : undefined,
    key_set_by: typeof basis.key_set_by === "string" ? basis.key_set_by : undefined,
  };
}

export function isDeletion({ body }: LiveRecord): boolean {
  return body.deleted === true;
}

/** Returns the public key in a version of a device. Returns undefined for a deletion, and for other subjects. */
export function deviceKeyOf({ subject, record }: Edit): string | undefined {
  const { value } = record.body;
  if (!subject.startsWith("device:") || isDeletion(record) || !isJsonObject(value)) return undefined;
  return typeof value.public_key === "string" && /^[\w-]{43}$/.test(value.public_key) ? value.public_key : undefined;
}

function vectorFrom(value: unknown): RemovalVector | undefined {
  if (!isJsonObject(value)) return undefined;
  return Object.fromEntries(
    Object.entries(value).filter((entry): entry is [string, number] => typeof entry[1] === "number"),
  );
}
