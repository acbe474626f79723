/** A fleet's secret. Everything that founds a cluster follows from it, so every node founds the same cluster. */
import { base64urlFromBytes, type Crypto, createClient, operatorKeyFrom } from "@arctic/core";
import { HostError } from "../base/host-error.ts";
import type { Invite } from "../membership/invite.ts";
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

/** Throws HostError if the option cannot be a secret. */
export function checkSecret(secret: unknown): asserts secret is string {
  if (typeof secret === "string" && secret.trim().length >= SHORTEST) return;
  throw new HostError(
    "option_invalid",
    `secret: it must be a text of at least ${SHORTEST} random characters. createSecret() returns one`,
  );
}

/** Returns the founder's invite, which admits any number of nodes. */
export function inviteOfSecret(crypto: Crypto, text: string): Invite {
  let draws = 0;
  const draw = (length: number) =>
    crypto.sha256(new TextEncoder().encode(`arctic/fleet/v1\u0000${draws++}\u0000${text.trim()}`)).subarray(0, length);
  const secret = base64urlFromBytes(draw(32));
  const { root, license } = licenseFrom({ ...crypto, randomBytes: draw }, FOUNDED_AT);
  const operator = operatorKeyFrom(crypto, secret, { now: FOUNDED_AT });
  const by = { crypto, operator, customerId: license.customer_id, now: FOUNDED_AT };
  const client = operator.clientId;
  const records = [createClient(by, operator, ["admin"], {})];
  return { client, secret, cluster: `clu_${client.slice("cli_".length)}`, license, root, records };
}
