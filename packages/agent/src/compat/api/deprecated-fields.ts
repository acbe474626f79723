/** Computes the values of the 0.1 fields that the client's `compat/schema/deprecated-fields.ts` declares. */

import type { AddPeer } from "@arctic/client/schema";
import { createRequestId, REQUEST_TTL_SECONDS, requestDigest, signToken } from "@arctic/client/signing";
import {
  type Client,
  type Crypto,
  type Millis,
  type OperatorKey,
  type OperatorKeyId,
  type PeerId,
  rfc3339FromMs,
  type Scope,
  versionAt,
} from "@arctic/core";
import { relay } from "../../api/relaying/relay.ts";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";

export function oldStatusFields(peer: LocalPeer) {
  const { node } = peer;
  const { openUntil, standing } = node.cluster;
  return {
    cluster_id_aliases: [],
    ...(openUntil === undefined ? {} : { fresh_until: rfc3339FromMs(openUntil) }),
    is_cloned: peer.hasNoticed("duplicate_identity"),
    has_left: standing === "left",
  };
}

export function oldDeletedPeerFields(peer_id: PeerId) {
  return { peer_id, introduced: [], credentials: [] };
}

export function oldCredentialFields({ node }: LocalPeer, { keys }: Client, now: Millis) {
  return { license_id: node.cluster.license.license_id, is_open: keys.some(({ opensUntil }) => now < opensUntil) };
}

export function oldSecretFields({ node }: LocalPeer, client: Client, keyId: OperatorKeyId) {
  const rotation = node.registry.live("rotation").find(({ id }) => id === keyId);
  return { rotated_at: rfc3339FromMs(rotation === undefined ? client.createdAt : versionAt(rotation.version)) };
}

export function oldClusterCredentialsFields({ node }: LocalPeer) {
  const [first] = node.registry.live("admission").toSorted((a, b) => a.version - b.version);
  return { created_by: first?.id as PeerId | undefined, outlived: [] };
}

/** The parts of the request that adds a peer. */
interface AddPeerCall {
  readonly peer: () => LocalPeer;
  readonly context: { readonly crypto: Crypto; readonly clock: Pick<Clock, "now">; readonly log: Log };
  readonly caller: { readonly operator: OperatorKey | undefined; readonly scopes: readonly Scope[] } | undefined;
  readonly body: AddPeer;
}

/**
 * Asks a newly added peer to take the name given in the request. This needs the caller's signature, so it works only
 * with a token that this peer issued. A failure does not undo the addition. Returns true if the peer took the name.
 */
export async function nameAddedPeer(call: AddPeerCall, id: PeerId): Promise<boolean> {
  const { context, caller, body } = call;
  const { crypto, clock, log } = context;
  if (body.name === undefined) return false;
  try {
    if (caller?.operator === undefined) throw new Error("this peer cannot sign for the caller");
    const request = { method: "PUT", path: `/v1/peers/${id}`, body: JSON.stringify({ name: body.name }) };
    const tokenId = createRequestId(crypto);
    const digest = requestDigest(request.method, request.path, request.body);
    const terms = { tokenId, ttlSeconds: REQUEST_TTL_SECONDS, scopes: caller.scopes, request: digest, peer: id };
    const token = signToken(crypto, caller.operator, terms, clock.now());
    const { status } = await relay(call.peer(), id, { ...request, id: tokenId, token, decision: undefined, hops: 1 });
    if (status !== 200) throw new Error(`the peer answered ${status}`);
    return true;
  } catch (error) {
    log.warn("peer.not_named", { peer_id: id, reason: String(error) });
    return false;
  }
}
