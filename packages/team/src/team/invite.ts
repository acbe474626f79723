import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type ClusterId,
  isId,
  isJsonObject,
  type License,
  type LicenseRoot,
  parseJson,
  type SignedRecord,
} from "@arctic/core";
import { TeamError } from "../base/team-error.ts";

/** The contents of an invite. Its holder can join the team once. */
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

/** Throws TeamError if the text is not an invite, for example because it was cut off. */
export function inviteFrom(text: string): Invite {
  const bytes = bytesFromBase64url(text.trim());
  try {
    const value = parseJson(bytes ?? "");
    if (isJsonObject(value) && isId("cli", value.client) && isId("clu", value.cluster) && Array.isArray(value.records))
      return value as unknown as Invite;
  } catch {
    // The same as a text that contains something else.
  }
  throw new TeamError("invite_invalid", "this is not a whole invite: copy all of the text that invite() returned");
}
