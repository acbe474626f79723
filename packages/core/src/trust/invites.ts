/**
 * The terms of invites. An invite for many peers is a client with terms, and its key admits each peer that agrees to join. A
 * single-use invite is a key with an expiry, which its newcomer replaces.
 */
import { type Millis, msFromRfc3339, rfc3339FromMs } from "../base/time.ts";
import type { OperatorKeyId } from "../identity/id.ts";
import { issueRecord, type LiveRecord, type SignedRecord } from "../registry/record.ts";
import type { Authority } from "./authority.ts";
import type { Decider } from "./sign-decision.ts";

/** Why an invite admits no further peer. */
export type InviteEnd = "withdrawn" | "expired" | "used";

/**
 * Returns why a key of an invite admits no further peer, as far as this authority knows. Returns `undefined` if it
 * still does, and for any other key. The count includes every peer whose admission is held.
 */
export function endOfInvite(authority: Authority, keyId: string, now: Millis): InviteEnd | undefined {
  const { clients } = authority;
  const key = clients.key(keyId as OperatorKeyId);
  const client = key && clients.get(key.clientId);
  if (key === undefined || client?.invite === undefined) return undefined;
  const { uses = Number.POSITIVE_INFINITY, expires_at } = client.invite;
  if (key.opensUntil <= now || (client.madeBy && clients.get(client.madeBy)?.ended)) return "withdrawn";
  if (expires_at !== undefined && now >= (msFromRfc3339(`${expires_at}`) ?? 0)) return "expired";
  const admitted = [...authority.admitted()].filter((peer) => authority.ownerOf(peer) === client.clientId);
  return admitted.length < uses ? undefined : "used";
}

/** Signs a credential or a rotation again, so that its key admits no newcomer from `expiresAt` on. */
export function withExpiry(
  { crypto, operator, customerId }: Decider,
  record: SignedRecord,
  expiresAt: Millis,
): SignedRecord {
  const { kind, id, version, body } = record as LiveRecord;
  const content = { body: { ...body, expires_at: rfc3339FromMs(expiresAt) } };
  return issueRecord(crypto, operator, { kind, id, version, customerId }, content);
}

/** Returns when the key of a credential or a rotation stops admitting newcomers. */
export function expiryOfKey({ body }: LiveRecord): Millis {
  return msFromRfc3339(`${body.expires_at}`) ?? Number.POSITIVE_INFINITY;
}
