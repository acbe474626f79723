/** Invites for many nodes. Each newcomer admits itself with the invite's key, and keeps that key as its member's. */
import {
  admitPeer,
  type Crypto,
  createIdentity,
  founderOf,
  type Identity,
  type InviteTerms,
  isJsonObject,
  type Millis,
  operatorKeyFrom,
  revoke,
  rfc3339FromMs,
  type SignedRecord,
  versionAt,
} from "@arctic/core";
import { leaseIn, RENEWED_AFTER, signLease } from "@arctic/core/internal/fleet";
import { HostError } from "../base/host-error.ts";
import { endKey } from "../membership/decisions.ts";
import { contentOfInvite, INVITE_LIFETIME_MS, type Invite, isInvite, textOfInvite } from "../membership/invite.ts";
import { deciderOf, holdsFoundersKey, isValid, type Signer } from "../membership/keys.ts";
import { type NewProfile, newcomersDecider, profileOf } from "../membership/profile.ts";
import type { SharedInviteOptions } from "./contract.ts";

const LONGEST_EXPIRY_MS = 100 * 365 * 86_400_000;

/** The contents are nested, so that no node takes the invite for a single-use invite and replaces its key. */
export function textOfSharedInvite(invite: Invite): string {
  return textOfInvite({ shared: invite });
}

export function sharedInviteFrom(text: string): Invite | undefined {
  const content = contentOfInvite(text);
  return isJsonObject(content) && isInvite(content.shared) ? content.shared : undefined;
}

/** Returns `undefined` for a single-use invite. Throws HostError if an option is wrong. */
export function termsFrom(options: SharedInviteOptions, now: Millis): InviteTerms | undefined {
  const { as, uses, expiresInMs = uses === 1 ? INVITE_LIFETIME_MS : undefined } = options;
  if (uses === undefined && expiresInMs === undefined) return undefined;
  if (as === "device")
    throw new HostError("option_invalid", 'an invite as "device" takes neither uses nor expiresInMs');
  const count = uses ?? 1;
  if (count !== Number.POSITIVE_INFINITY && !(Number.isSafeInteger(count) && count >= 1))
    throw new HostError("option_invalid", `uses: ${uses} is neither a whole number from 1, nor Infinity`);
  const isDuration = typeof expiresInMs === "number" && expiresInMs > 0 && expiresInMs <= LONGEST_EXPIRY_MS;
  if (expiresInMs !== undefined && !isDuration)
    throw new HostError(
      "option_invalid",
      `expiresInMs: ${expiresInMs} is not a number of milliseconds from 1 to ${LONGEST_EXPIRY_MS}`,
    );
  return {
    ...(Number.isFinite(count) && { uses: count }),
    ...(isDuration && { expires_at: rfc3339FromMs(now + Math.ceil(expiresInMs)) }),
  };
}

/** @param forgottenAfterMs present for an ephemeral node */
export function sharedProfile(
  crypto: Crypto,
  now: Millis,
  invite: Invite,
  forgottenAfterMs: number | undefined,
  identity: Identity = createIdentity(crypto, now),
): NewProfile {
  const { client: clientId, secret, cluster, root, license } = invite;
  const operator = operatorKeyFrom(crypto, secret, { clientId });
  const admission = admitPeer({ ...newcomersDecider(crypto, now, invite), operator }, identity);
  // A node may die just before a renewal is due.
  const durationMs = Math.ceil((forgottenAfterMs ?? 0) / (1 - RENEWED_AFTER));
  const own = durationMs === 0 ? admission : signLease(crypto, identity, admission, { from: now, durationMs });
  const profile = { ...profileOf(identity, clientId, secret, cluster, root), invite: secret };
  return { profile, license, records: [...invite.records, own] };
}

/**
 * Returns the decisions that withdraw an invite. The invite's own key signs its end, so every holder of the text can
 * withdraw it. A member above the invite also revokes its client, which ends any key that a holder has added.
 */
export function withdrawalBy(
  signer: Signer,
  { client: clientId, secret }: Pick<Invite, "client" | "secret">,
  reason: string,
): SignedRecord[] {
  const { node, profile } = signer;
  const { clients } = node.cluster;
  const client = clients.get(clientId);
  if (client?.invite === undefined)
    throw new HostError("option_invalid", "this node knows no such invite. It may belong to another cluster");
  const founder = founderOf(profile.cluster);
  const { now } = afterAllAdmissions(signer);
  const holder = { ...signer, now, profile: { ...profile, member: { clientId, secret } } };
  const endings = [...new Set([clientId, founder])].flatMap((id) => {
    const by = deciderOf(holder, id, [clientId, founder]);
    const key = clients.key(by.operator.keyId);
    return key !== undefined && isValid(key) ? [endKey(by, key)] : [];
  });
  const revoker = holdsFoundersKey(signer) ? founder : profile.member.clientId;
  const by = deciderOf({ ...signer, now }, revoker, [clientId, founder]);
  const ownKey = clients.key(by.operator.keyId);
  const mayRevoke = ownKey !== undefined && isValid(ownKey) && clients.isAbove(revoker, client);
  return mayRevoke && client.ended === undefined ? [...endings, revoke(by, clientId, reason)] : endings;
}

/** Dates a signer's decisions after the admissions inside leases, which must keep counting when their key ends. */
export function afterAllAdmissions(signer: Signer): Signer {
  const admissions = signer.node.registry.live("lease").flatMap((record) => leaseIn(record)?.admission ?? []);
  return {
    ...signer,
    now: admissions.reduce((latest, { version }) => Math.max(latest, versionAt(version) + 1), signer.now),
  };
}
