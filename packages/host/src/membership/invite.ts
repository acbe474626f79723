import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type ClientKey,
  type ClusterId,
  type ClusterNode,
  isId,
  isJsonObject,
  type License,
  type LicenseRoot,
  parseJson,
  type SignedRecord,
} from "@arctic/core";
import { HostError } from "../base/host-error.ts";

/** The contents of an invite. Its holder can join the cluster once. */
export interface Invite {
  /** The member that the newcomer will be. */
  readonly client: ClientId;
  readonly secret: string;
  readonly cluster: ClusterId;
  readonly license: License;
  readonly root: LicenseRoot;
  /** The decisions that lead to the newcomer, and the members to connect to. */
  readonly records: readonly SignedRecord[];
}

export function textOfInvite(invite: Invite): string {
  return base64urlFromBytes(new TextEncoder().encode(JSON.stringify(invite)));
}

/** Throws HostError if the text is not an invite, for example because it was cut off. */
export function inviteFrom(text: string): Invite {
  const bytes = bytesFromBase64url(text.trim());
  try {
    const value = parseJson(bytes ?? "");
    if (isJsonObject(value) && isId("cli", value.client) && isId("clu", value.cluster) && Array.isArray(value.records))
      return value as unknown as Invite;
  } catch {
    // The same as a text that contains something else.
  }
  throw new HostError("invite_invalid", "this is not a whole invite: copy all of the text that invite() returned");
}

/**
 * How an invite's key has ended, as far as the node knows. A newcomer replaces the key with the key itself, and a removal replaces it with
 * another key.
 * @param ownKeyId the key by which this node tries to replace the invite's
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
