/** A fleet's secret. Everything that founds a cluster follows from it, so every node founds the same cluster. */

import {
  base64urlFromBytes,
  type ClientId,
  type Crypto,
  createClient,
  founderOf,
  mintedAt,
  operatorKeyFrom,
  rotateKey,
} from "@arctic/core";
import type { Invite } from "../membership/invite.ts";
import type { Profile } from "../membership/profile.ts";
import { licenseFrom } from "../membership/profile.ts";

const SHORTEST = 32;
/** The date of every such cluster's license and first decision: 2026-01-01. */
const FOUNDED_AT = 1_767_225_600_000;

/**
 * Returns a new secret for the option `secret`. Keep it like a password: its holder is an admin of the cluster.
 * @example
 * ```ts
 * console.log(createSecret());
 * ```
 */
export function createSecret(): string {
  return base64urlFromBytes(crypto.getRandomValues(new Uint8Array(32)));
}

export function isSecret(secret: unknown): secret is string {
  return typeof secret === "string" && secret.trim().length >= SHORTEST;
}

export const SECRET_RULE = `it must be a text of at least ${SHORTEST} random characters, or a list of such texts. createSecret() returns one`;

/** Whether a node has joined with a fleet's secret. */
export function holdsSecret({ member, invite }: Profile): boolean {
  return member.secret === invite && isClientOfSecret(member.clientId);
}

export const isClientOfSecret = (client: ClientId): boolean => mintedAt(client) === FOUNDED_AT;

/** Returns a function that draws the next bytes from a secret. */
function drawsFrom(crypto: Crypto, text: string): (length: number) => Uint8Array {
  let draws = 0;
  return (length) =>
    crypto.sha256(new TextEncoder().encode(`arctic/fleet/v1\u0000${draws++}\u0000${text.trim()}`)).subarray(0, length);
}

/** Returns the admin that a secret stands for, and the secret of that admin's key. */
export function keyOfSecret(crypto: Crypto, text: string): Pick<Invite, "client" | "secret"> {
  const secret = base64urlFromBytes(drawsFrom(crypto, text)(32));
  return { secret, client: operatorKeyFrom(crypto, secret, { now: FOUNDED_AT }).clientId };
}

/** Returns the founder's invite, which admits any number of nodes. */
export function inviteOfSecret(crypto: Crypto, text: string): Invite {
  const draw = drawsFrom(crypto, text);
  const secret = base64urlFromBytes(draw(32));
  const { root, license } = licenseFrom({ ...crypto, randomBytes: draw }, FOUNDED_AT);
  const operator = operatorKeyFrom(crypto, secret, { now: FOUNDED_AT });
  const by = { crypto, operator, customerId: license.customer_id, now: FOUNDED_AT };
  const client = operator.clientId;
  const records = [createClient(by, operator, ["admin"], {})];
  return { client, secret, cluster: `clu_${client.slice("cli_".length)}`, license, root, records };
}

/**
 * Returns the invite of a secret that follows an earlier secret in the same cluster. It is a deputy's invite for any number of
 * nodes (see keys.ts). Every node signs the same records for it.
 */
export function inviteAfter(crypto: Crypto, earlier: Invite, text: string): Invite {
  const { client, secret } = keyOfSecret(crypto, text);
  const founder = { clientId: founderOf(earlier.cluster) };
  const operator = operatorKeyFrom(crypto, earlier.secret, founder);
  const by = { crypto, operator, customerId: earlier.license.customer_id, now: FOUNDED_AT + earlier.records.length };
  const credential = createClient(by, operatorKeyFrom(crypto, secret, { clientId: client }), ["admin"], {});
  const twin = rotateKey(by, operatorKeyFrom(crypto, secret, founder), []);
  return { ...earlier, client, secret, records: [...earlier.records, credential, twin] };
}
