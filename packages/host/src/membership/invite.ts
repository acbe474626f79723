import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type ClientKey,
  type ClusterId,
  type ClusterNode,
  isId,
  isJsonObject,
  type JsonValue,
  type License,
  type LicenseRoot,
  parseJson,
  type SignedRecord,
} from "@arctic/core";
import { HostError } from "../base/host-error.ts";

/** How long a single-use invite admits its newcomer. */
export const INVITE_LIFETIME_MS = 7 * 86_400_000;

/** The contents of an invite. Its holder can join the cluster once. */
export interface Invite {
  /** The member that the newcomer will be. */
  readonly client: ClientId;
  readonly secret: string;
  readonly cluster: ClusterId;
  readonly license: License;
  readonly root: LicenseRoot;
  /** The decisions that authorize the new member, and the records of the members to connect to. */
  readonly records: readonly SignedRecord[];
}

/** A single-use invite that is neither used nor withdrawn, and has not expired. */
export interface OpenInvite {
  /** `remove(id)` withdraws the invite. */
  readonly id: string;
  readonly as: "member" | "admin" | "device";
  /** The member that has created it. */
  readonly by: string;
  readonly at: Date;
  /** Absent for an invite that a release before 0.9 has created. */
  readonly expiresAt?: Date;
}

export function textOfInvite(content: object): string {
  return base64urlFromBytes(new TextEncoder().encode(JSON.stringify(content)));
}

/** Returns the JSON in an invite's text, or `undefined` if the text has none. */
export function contentOfInvite(text: string): JsonValue | undefined {
  try {
    return parseJson(bytesFromBase64url(text.trim()) ?? "");
  } catch {
    return undefined;
  }
}

export function isInvite(value: unknown): value is Invite {
  return isJsonObject(value) && isId("cli", value.client) && isId("clu", value.cluster) && Array.isArray(value.records);
}

/** Throws HostError if the text is not an invite, for example because it was cut off. */
export function inviteFrom(text: string): Invite {
  const value = contentOfInvite(text);
  if (isInvite(value)) return value;
  throw new HostError("invite_invalid", "this is not a complete invite: copy all of the text that invite() returned");
}

/**
 * Returns whether an invite was used or withdrawn, as far as the node knows. A joining device signs the rotation of the
 * invite's key with that key itself, whereas a removal signs the rotation with another key.
 * @param ownKeyId the key with which this node tries to replace the invite's key
 */
export function endOfInvite(
  { registry, cluster }: ClusterNode,
  { keyId, clientId }: Pick<ClientKey, "keyId" | "clientId">,
  ownKeyId?: string,
): "used" | "withdrawn" | undefined {
  const replacements = registry
    .live("rotation")
    .filter(({ id, body }) => id !== ownKeyId && (body.replaces as readonly string[]).includes(keyId));
  const [first] = replacements.toSorted((a, b) => a.version - b.version);
  if (first !== undefined) return first.owner === keyId ? "used" : "withdrawn";
  return cluster.clients.get(clientId)?.ended === undefined ? undefined : "withdrawn";
}
