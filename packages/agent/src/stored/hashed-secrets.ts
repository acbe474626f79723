/**
 * Supports clients from version 0.1. Only the hashes of their secrets are known, so no operator can sign for their
 * keys. Instead the founder gives each a stand-in: an ordinary client whose record names the old id and the hash. A
 * caller that presents the secret gets the stand-in's scopes until the stand-in is revoked, but cannot sign decisions.
 */

import { clientId } from "@arctic/client/schema";
import { oldHashOf, proofOfOldHash } from "@arctic/client/signing";
import {
  base64urlFromBytes,
  type Client,
  type ClientId,
  type ClientKey,
  type ClusterNode,
  type Crypto,
  founderOf,
  isId,
  type Millis,
  mintedAt,
  type OperatorKeyId,
  operatorKeyFrom,
  ulidOf,
} from "@arctic/core";
import * as z from "zod";

/** The field `stands_for` in the credential record of a stand-in. `accepted_until` is in milliseconds. */
const standsForSchema = z.object({ client_id: clientId, secret_hash: z.string(), accepted_until: z.int().optional() });
export type StandsFor = z.infer<typeof standsForSchema>;

interface OldClient extends StandsFor {
  readonly standIn: Client;
}

/** What the token of a 0.1 client proves. The details of a refusal tell the client what to send. */
export type OldToken =
  | { readonly type: "secret"; readonly clientId: ClientId; readonly secret: string }
  | { readonly type: "refused"; readonly reason: string; readonly details: object };

/** The refusal of a 0.1 client that tries to sign a decision. */
export const STAND_IN_CANNOT_DECIDE =
  "a 0.1 credential cannot admit or revoke peers and credentials: get a new one with arctic credentials create";

/**
 * Returns all clients, each under the id that its users know. For a 0.1 client, `clientId` is the id of its stand-in.
 */
export function clientsWithShownIds(node: ClusterNode): (Client & { readonly shownId: ClientId })[] {
  const old = oldClientsOf(node);
  const standIns = new Set(old.map(({ standIn }) => standIn.clientId));
  const present = [...node.cluster.clients.all()].filter(({ clientId }) => !standIns.has(clientId));
  // Peers that knew different secrets of one client each signed a stand-in. All but the first are revoked.
  const firsts = new Map(old.toReversed().map((one) => [one.client_id, one]));
  return [
    ...present.map((client) => ({ ...client, shownId: client.clientId })),
    ...[...firsts].map(([shownId, one]) => {
      const keys = one.standIn.keys.map((key) => ({ ...key, opensUntil: opensUntilOf(one) }));
      return { ...one.standIn, keys, shownId };
    }),
  ];
}

/**
 * Reads the unverified claims of a token whose key this peer does not know. Returns `undefined` unless they name a 0.1
 * client.
 * @param keptSecret the secret for which this peer issued the token, if any
 */
export function readOldToken(
  node: ClusterNode,
  keyId: OperatorKeyId,
  { iss, old_secret }: Readonly<Record<string, unknown>>,
  keptSecret: string | undefined,
): OldToken | undefined {
  if (!isId("cli", iss)) return undefined;
  const founder = founderOf(node.cluster.id);
  if (iss !== founder && ulidOf(keyId) === ulidOf(founder)) {
    const reason = `since the upgrade from 0.1, the id of this credential is ${founder}`;
    return { type: "refused", reason, details: { client_id: founder } };
  }
  const old = oldClientsOf(node).find(({ client_id }) => client_id === iss);
  if (old === undefined) return undefined;
  const secret = typeof old_secret === "string" ? old_secret : keptSecret;
  if (secret !== undefined) return { type: "secret", clientId: iss, secret };
  return {
    type: "refused",
    reason: "a 0.1 credential needs a token that this peer issued since its last start",
    details: { old_secret_proof: proofOfOldHash("agent", old.secret_hash) },
  };
}

/** Finds the key for the id and the secret of a 0.1 client. The key may no longer be valid: see `opensUntil`. */
export function signInOldClient(crypto: Crypto, node: ClusterNode, id: ClientId, secret: string) {
  const founder = founderOf(node.cluster.id);
  // The client that upgraded the cluster kept its secret, and the time part of its id.
  if (mintedAt(id) === mintedAt(founder)) {
    const operator = operatorKeyFrom(crypto, secret, { clientId: founder });
    const key = node.cluster.clients.key(operator.keyId);
    if (key?.clientId === founder) return { operator, key };
  }
  const hash = oldHashOf(secret);
  const old = oldClientsOf(node).find((one) => one.client_id === id && one.secret_hash === hash);
  if (old === undefined) return undefined;
  const operator = operatorKeyFrom(crypto, secret, { clientId: id });
  const key: ClientKey = {
    keyId: operator.keyId,
    clientId: old.standIn.clientId,
    publicKey: base64urlFromBytes(operator.publicKey),
    opensUntil: opensUntilOf(old),
    decidesUntil: 0,
  };
  return { operator, key };
}

/** Returns the 0.1 clients. Revoked clients come last. */
function oldClientsOf({ registry, cluster }: ClusterNode): OldClient[] {
  const founder = founderOf(cluster.id);
  const all = registry.live("credential").flatMap(({ id, owner, body }) => {
    const standIn = owner === founder && "stands_for" in body ? cluster.clients.get(id as ClientId) : undefined;
    const { data } = standIn === undefined ? {} : standsForSchema.safeParse(body.stands_for);
    return standIn === undefined || data === undefined ? [] : [{ ...data, standIn }];
  });
  return all.sort((a, b) => Number(a.standIn.ended !== undefined) - Number(b.standIn.ended !== undefined));
}

function opensUntilOf({ standIn, accepted_until }: OldClient): Millis {
  return standIn.ended === undefined ? (accepted_until ?? Number.POSITIVE_INFINITY) : 0;
}
