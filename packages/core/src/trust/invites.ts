/** Invites for many peers. Such an invite is a client with terms, and its key admits each peer that agrees to join. */
import { type Millis, msFromRfc3339 } from "../base/time.ts";
import type { OperatorKeyId } from "../identity/id.ts";
import type { Authority } from "./authority.ts";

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
