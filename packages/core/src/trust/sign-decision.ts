import * as LIMITS from "../base/limits.ts";
import { type Millis, rfc3339FromMs } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { base64urlFromBytes } from "../encoding/base64url.ts";
import type { JsonObject } from "../encoding/json.ts";
import {
  type ClientId,
  type ClusterId,
  type CustomerId,
  type OperatorKeyId,
  type PeerId,
  ulidOf,
} from "../identity/id.ts";
import type { Identity, OperatorKey } from "../identity/identity.ts";
import { issueRecord, type SignedRecord, VERSION_PER_MS } from "../registry/record.ts";
import type { InviteTerms } from "./clients.ts";
import { signConsent } from "./consent.ts";
import { type Scope, scopeName } from "./scope.ts";

/** The operator that decides, its customer, and the time (milliseconds). */
export interface Decider {
  readonly crypto: Crypto;
  readonly operator: OperatorKey;
  readonly customerId: CustomerId;
  readonly now: Millis;
  /**
   * For a rotation or the revocation of a client: `ClusterView.decidedUntil` of that client. Its decisions up to then
   * keep counting, even if `now` is earlier. A peer refuses a rotation or revocation that would void one of them,
   * unless the operator asked for that.
   */
  readonly after?: Millis | undefined;
  /** Identifies the command that the decision is a step of. It is signed as the record's field `batch`. */
  readonly batch?: string | undefined;
  /** The number of records in the change set that a policy record belongs to. It is signed as the field `set_size`. */
  readonly setSize?: number | undefined;
}

/**
 * Founds a cluster of one peer. Its id commits to the operator's key, which stands above every other operator. See `admitPeer`
 * for `peer`.
 * @example
 * ```ts
 * const { clusterId, records } = foundCluster({ crypto, operator, customerId, now: Date.now() }, identity.peerId);
 * ```
 */
export function foundCluster(
  by: Decider,
  peer: PeerId | Identity,
): { clusterId: ClusterId; records: readonly SignedRecord[] } {
  const { operator } = by;
  const clusterId = `clu_${ulidOf(operator.clientId)}` as const;
  return { clusterId, records: [createClient(by, operator, ["admin"]), admitPeer(by, peer)] };
}

/**
 * Admits a peer to the cluster. Given the peer's identity instead of its id, the peer also agrees to belong to the operator's
 * client: it is one of that person's devices.
 * @example
 * ```ts
 * const admission = admitPeer({ crypto, operator, customerId, now: Date.now() }, newcomer.peerId);
 * feed({ type: "decide", records: [admission] });
 * ```
 */
export function admitPeer(by: Decider, peer: PeerId | Identity): SignedRecord {
  const body = { admitted_at: rfc3339FromMs(by.now) };
  if (typeof peer === "string") return signDecision(by, "admission", peer, body);
  const { peerId: keyId, publicKey, secretKey } = peer;
  const { clientId } = by.operator;
  const own = { client_id: clientId, ...consented(by, { keyId, clientId, publicKey, secretKey }) };
  return signDecision(by, "admission", keyId, { ...body, ...own });
}

/**
 * Creates a client with `key` as its first key. It cannot have more scopes than the client that signs.
 * @param invite makes the client an invite for many peers. Each peer signs its own admission with the client's key
 */
export function createClient(
  by: Decider,
  key: OperatorKey,
  scopes: readonly Scope[],
  invite?: InviteTerms,
): SignedRecord {
  return signDecision(by, "credential", key.clientId, {
    ...consented(by, key),
    scopes: scopes.map(scopeName),
    created_at: rfc3339FromMs(by.now),
    ...(invite && { invite: invite as JsonObject }),
  });
}

/** Gives a client a new key. The replaced keys stay valid for another `graceMs`. */
export function rotateKey(
  by: Decider,
  key: OperatorKey,
  replaces: readonly OperatorKeyId[],
  graceMs: Millis = LIMITS.secretGraceMs,
): SignedRecord {
  return signDecision({ ...by, now: endOf(by) }, "rotation", key.keyId, {
    ...consented(by, key),
    client_id: key.clientId,
    replaces,
    replaced_until: rfc3339FromMs(by.now + graceMs),
    rotated_at: rfc3339FromMs(by.now),
  });
}

/**
 * Ends a peer or a client.
 * @param decisionsUntil for a client: its decisions up to this instant still count; up to now if left out
 * @example
 * ```ts
 * const revocation = revoke({ crypto, operator, customerId, now: Date.now() }, peerId, "stolen");
 * feed({ type: "decide", records: [revocation] });
 * ```
 */
export function revoke(by: Decider, id: PeerId | ClientId, reason: string, decisionsUntil?: Millis): SignedRecord {
  const body = { reason, revoked_at: rfc3339FromMs(endOf(by)) };
  if (decisionsUntil === undefined) return signDecision(by, "revocation", id, body);
  // Put the instant into the id, so that each instant has its own record. If a theft turns out to be older, the same
  // key can then revoke from an earlier instant.
  const from = `${id}:${decisionsUntil}`;
  return signDecision(by, "revocation", from, { ...body, decisions_until: rfc3339FromMs(decisionsUntil) });
}

/**
 * Ends a client and undoes its decisions after `decisionsUntil`, except for its removals: the peers and clients that it
 * revoked and the subjects that it deleted stay removed. Every member needs the capability `keepsRemovals`.
 */
export function revokeKeepingRemovals(by: Decider, id: ClientId, reason: string, decisionsUntil: Millis): SignedRecord {
  const revoked_at = rfc3339FromMs(endOf(by));
  const body = { reason, revoked_at, decisions_until: rfc3339FromMs(decisionsUntil), removals_until: revoked_at };
  // The leading zero leaves the id that `revoke` uses free, so that the same key can still undo the removals.
  return signDecision(by, "revocation", `${id}:0${decisionsUntil}`, body);
}

/** Ends a peer, and records that the member named `successorName` takes its place. That member may join later. */
export function replacePeer(by: Decider, id: PeerId, reason: string, successorName: string): SignedRecord {
  const body = { reason, revoked_at: rfc3339FromMs(endOf(by)), successor_name: successorName };
  return signDecision(by, "revocation", id, body);
}

function endOf({ now, after = 0 }: Decider): Millis {
  return Math.max(now, after + 1);
}

type ConsentingKey = Omit<OperatorKey, "keyId"> & { readonly keyId: OperatorKeyId | PeerId };

function consented({ crypto, operator }: Decider, { keyId, clientId, publicKey, secretKey }: ConsentingKey) {
  const consent = signConsent(crypto, secretKey, { keyId, clientId, decidedBy: operator.keyId });
  return { public_key: base64urlFromBytes(publicKey), consent };
}

function signDecision(by: Decider, kind: string, id: string, body: JsonObject) {
  const { crypto, operator, customerId, now, batch } = by;
  const content = { body, ...(batch && { batch }) };
  return issueRecord(crypto, operator, { kind, id, version: now * VERSION_PER_MS, customerId }, content);
}
