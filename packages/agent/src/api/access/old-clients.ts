/**
 * Supports clients from version 0.1. Only the hashes of their secrets are known, so no operator can sign for their
 * keys. Instead the founder gives each a stand-in: an ordinary client whose record names the old id and the hash. A
 * caller that presents the secret gets the stand-in's scopes until the stand-in is revoked, but cannot sign decisions.
 */

import { clientId } from "@arctic/client/schema";
import { oldHashOf } from "@arctic/client/signing";
import {
  base64urlFromBytes,
  type Client,
  type ClientId,
  type ClientKey,
  type ClusterNode,
  type Crypto,
  founderOf,
  type Millis,
  mintedAt,
  type OperatorKey,
  operatorKeyFrom,
} from "@arctic/core";
import * as z from "zod";

/** The field `stands_for` in the credential record of a stand-in. `accepted_until` is in milliseconds. */
const standsForSchema = z.object({ client_id: clientId, secret_hash: z.string(), accepted_until: z.int().optional() });
export type StandsFor = z.infer<typeof standsForSchema>;

export interface OldClient extends StandsFor {
  readonly standIn: Client;
}

/** Returns the 0.1 clients. Revoked clients come last. */
export function oldClientsOf({ registry, cluster }: ClusterNode): OldClient[] {
  const founder = founderOf(cluster.id);
  const all = registry.live("credential").flatMap(({ id, owner, body }) => {
    const standIn = owner === founder && "stands_for" in body ? cluster.clients.get(id as ClientId) : undefined;
    const { data } = standIn === undefined ? {} : standsForSchema.safeParse(body.stands_for);
    return standIn === undefined || data === undefined ? [] : [{ ...data, standIn }];
  });
  return all.sort((a, b) => Number(a.standIn.ended !== undefined) - Number(b.standIn.ended !== undefined));
}

/** The keys that a client id and its secret unlock. */
export interface SignIn {
  /** Signs the caller's tokens. */
  readonly operator: OperatorKey;
  /** Names the client whose scopes the caller has. */
  readonly key: ClientKey;
}

/** Finds the key for a client id of any version and its secret. The key may no longer be valid: see `opensUntil`. */
export function signIn(crypto: Crypto, node: ClusterNode, id: ClientId, secret: string): SignIn | undefined {
  const { clients } = node.cluster;
  const founder = founderOf(node.cluster.id);
  // The client that upgraded the cluster kept its secret, and the time part of its id.
  for (const clientId of mintedAt(id) === mintedAt(founder) ? [id, founder] : [id]) {
    const operator = operatorKeyFrom(crypto, secret, { clientId });
    const key = clients.key(operator.keyId);
    if (key?.clientId === clientId) return { operator, key };
  }
  const hash = oldHashOf(secret);
  const old = oldClientsOf(node).find((one) => one.client_id === id && one.secret_hash === hash);
  if (old === undefined) return undefined;
  const operator = operatorKeyFrom(crypto, secret, { clientId: id });
  const key = {
    keyId: operator.keyId,
    clientId: old.standIn.clientId,
    publicKey: base64urlFromBytes(operator.publicKey),
    opensUntil: opensUntilOf(old),
    decidesUntil: 0,
  };
  return { operator, key };
}

export function opensUntilOf({ standIn, accepted_until }: OldClient): Millis {
  return standIn.ended === undefined ? (accepted_until ?? Number.POSITIVE_INFINITY) : 0;
}
