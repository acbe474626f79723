/**
 * Changes a fleet's secret. The cluster keeps the identity that its first secret gave it, so a later secret needs an invite.
 * A node derives that invite from the earlier secret, finds it in its store, or gets it from a seed, sealed with the secret.
 */

import type { Crypto } from "@arctic/core";
import { base64urlFromBytes, bytesFromBase64url, founderOf } from "@arctic/core";
import { ChaCha20Poly1305 } from "@arctic/core/internal/fleet";
import type { Device } from "../device/device.ts";
import { endKey } from "../membership/decisions.ts";
import type { Invite } from "../membership/invite.ts";
import { deciderOf, isValid } from "../membership/keys.ts";
import { inviteAfter, inviteOfSecret, keyOfSecret } from "./secret.ts";
import { afterAllAdmissions } from "./shared-invites.ts";

/** The store's entry with the invites of this node's secrets, if any of them is a later secret. */
export const STORED_INVITES = "secrets";

const NONCE_BYTES = 12;

/** An invite, with what its holder says about its cluster. A node that is still opening says nothing. */
type Offered = Invite & { readonly has_invited?: boolean | undefined };

/**
 * Returns the invites of the secrets, in their order.
 * @param secrets the newest first
 * @param known invites from the store and from seeds
 */
export function invitesOf(crypto: Crypto, secrets: readonly string[], known: readonly Invite[]): Invite[] {
  const invites: Invite[] = [];
  for (const text of secrets.toReversed()) {
    const [earlier] = invites;
    const { secret } = keyOfSecret(crypto, text);
    const found = known.find((invite) => invite.secret === secret);
    invites.unshift(found ?? (earlier ? inviteAfter(crypto, earlier, text) : inviteOfSecret(crypto, text)));
  }
  return invites.filter(({ cluster }) => cluster === invites[0]?.cluster);
}

/**
 * Returns the invites into the cluster of `found`, if that cluster outranks the cluster of `own`. Invited nodes cannot
 * move, so the cluster that has some wins. Otherwise the cluster with the older first secret wins.
 */
export function betterInvites(
  crypto: Crypto,
  secrets: readonly string[],
  own: Offered,
  found: readonly Offered[],
): Invite[] | undefined {
  const invites = invitesOf(crypto, secrets, found);
  const [newest] = invites;
  const other = found.find(({ cluster }) => cluster === newest?.cluster);
  if (newest === undefined || other === undefined) return undefined;
  const order =
    Number(other.has_invited ?? own.has_invited) - Number(own.has_invited) ||
    newest.records.length - own.records.length ||
    (newest.cluster < own.cluster ? 1 : -1);
  return newest.cluster !== own.cluster && order > 0 ? invites : undefined;
}

export const isOfFirstSecret = ({ client, cluster }: Invite): boolean => client === founderOf(cluster);

function cipherOf(crypto: Crypto, secret: string): ChaCha20Poly1305 {
  return new ChaCha20Poly1305(crypto.sha256(new TextEncoder().encode(`arctic/fleet/invite/v1\u0000${secret}`)));
}

export function sealInvite(crypto: Crypto, invite: Offered): string {
  const nonce = crypto.randomBytes(NONCE_BYTES);
  const sealed = cipherOf(crypto, invite.secret).seal(nonce, new TextEncoder().encode(JSON.stringify(invite)));
  return base64urlFromBytes(nonce) + base64urlFromBytes(sealed);
}

/** Returns the invites that these secrets open. */
export function openInvites(crypto: Crypto, secrets: readonly string[], sealed: readonly string[]): Offered[] {
  return sealed.flatMap((text) => {
    const bytes = bytesFromBase64url(text) ?? new Uint8Array();
    return (bytes.length > NONCE_BYTES ? secrets : []).flatMap((secret) => {
      const plain = cipherOf(crypto, keyOfSecret(crypto, secret).secret).open(
        bytes.subarray(0, NONCE_BYTES),
        bytes.subarray(NONCE_BYTES),
      );
      return plain === null ? [] : (JSON.parse(new TextDecoder().decode(plain)) as Offered);
    });
  });
}

/** Ends the keys of the earlier secrets that this node no longer lists. It must first know what those keys have signed. */
export async function withdrawEarlierSecrets(device: Device, invites: readonly Invite[]): Promise<void> {
  const oldest = invites.at(-1);
  if (oldest === undefined || isOfFirstSecret(oldest)) return;
  const signers = new Set(oldest.records.map(({ key }) => key));
  const keysLeft = () =>
    [...device.node.cluster.clients.all()]
      .flatMap(({ keys }) => keys)
      .filter((key) => signers.has(key.publicKey) && isValid(key));
  while (keysLeft().length > 0) {
    if (!(await device.methods.synced())) continue;
    const keys = keysLeft();
    const by = deciderOf(
      afterAllAdmissions(device.signer()),
      founderOf(oldest.cluster),
      keys.map(({ clientId }) => clientId),
    );
    if (keys.length > 0) return device.decideRemoval(keys.map((key) => endKey(by, key)));
  }
}
