import {
  admitPeer,
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type ClusterId,
  type Crypto,
  createId,
  createIdentity,
  type Decider,
  foundCluster,
  founderOf,
  type Identity,
  isOperatorKeyId,
  issueLicense,
  type License,
  type LicenseRoot,
  type Millis,
  operatorKeyFrom,
  type PeerId,
  rfc3339FromMs,
  rotateKey,
  type SignedRecord,
  versionAt,
} from "@arctic/core";
import type { Invite } from "./invite.ts";

/** A device's stored data about itself and its cluster. It contains the device's secrets. */
export interface Profile {
  readonly device: { readonly peerId: PeerId; readonly secretKey: string };
  /** The person that the device belongs to: a credential of the cluster. The secret is specific to this device. */
  readonly member: { readonly clientId: ClientId; readonly secret: string };
  readonly cluster: ClusterId;
  readonly root: LicenseRoot;
  /** The secret of the invite that this device has used. An invite for many nodes is also the member's secret. */
  readonly invite?: string;
}

/** A profile with the records and the license that its first start needs. */
export interface NewProfile {
  readonly profile: Profile;
  readonly license: License;
  readonly records: readonly SignedRecord[];
}

/** The license does not expire, so that only the members control the cluster. */
const NEVER = "9999-12-31T23:59:59Z";
const MAX_DEVICES = 1_000_000;

/** Founds a cluster of one device, whose owner is its first admin. */
export function foundingProfile(crypto: Crypto, now: Millis): NewProfile {
  const identity = createIdentity(crypto, now);
  const secret = secretFrom(crypto);
  const operator = operatorKeyFrom(crypto, secret, { now });
  const { root, license } = licenseFrom(crypto, now);
  const customerId = license.customer_id;
  const { clusterId, records } = foundCluster({ crypto, operator, customerId, now }, identity);
  return { profile: profileOf(identity, operator.clientId, secret, clusterId, root), license, records };
}

/** Creates a cluster's license, and discards the secret key of its root. */
export function licenseFrom(crypto: Crypto, now: Millis): Pick<Invite, "root" | "license"> {
  const authority = createIdentity(crypto, now);
  const root = { key_id: "team", public_key: base64urlFromBytes(authority.publicKey) };
  const license = issueLicense(
    crypto,
    { keyId: root.key_id, secretKey: authority.secretKey },
    {
      customer_id: createId("cust", crypto, now),
      license_id: createId("lic", crypto, now),
      replaces: [],
      issued_at: rfc3339FromMs(now),
      expires_at: NEVER,
      max_nodes: MAX_DEVICES,
      max_services: 0,
      features: [],
    },
  );
  return { root, license };
}

/**
 * Creates the profile for joining a cluster with an invite. The device generates its own secret, which replaces the
 * invite's secret, so that the invite cannot be used again. The device's admission is signed with the new secret.
 */
export function joiningProfile(crypto: Crypto, now: Millis, invite: Invite): NewProfile {
  const { license, root, cluster, client: clientId } = invite;
  const identity = createIdentity(crypto, now);
  const secret = secretFrom(crypto);
  const by = newcomersDecider(crypto, now, invite);
  // A deputy's invite is also a key of the founder.
  const rotations = [...new Set([clientId, founderOf(cluster)])].flatMap((client) => {
    const invited = operatorKeyFrom(crypto, invite.secret, { clientId: client });
    if (!invite.records.some(({ id }) => id === invited.keyId)) return [];
    const own = operatorKeyFrom(crypto, secret, { clientId: client });
    return [rotateKey({ ...by, operator: invited }, own, [invited.keyId], 0)];
  });
  const admission = admitPeer({ ...by, operator: operatorKeyFrom(crypto, secret, { clientId }) }, identity);
  return {
    profile: { ...profileOf(identity, clientId, secret, cluster, root), invite: invite.secret },
    license,
    records: [...invite.records, ...rotations, admission],
  };
}

/** Dates a newcomer's decisions after the invite's: they apply in timestamp order, and its clock may be behind. */
export function newcomersDecider(crypto: Crypto, now: Millis, { records, license }: Invite): Omit<Decider, "operator"> {
  const decidedAt = Math.max(now, ...records.filter(isByOperator).map(({ version }) => versionAt(version) + 1));
  return { crypto, customerId: license.customer_id, now: decidedAt };
}

export function identityOf(crypto: Crypto, { device }: Profile): Identity {
  const secretKey = bytesFromBase64url(device.secretKey) ?? new Uint8Array();
  return { peerId: device.peerId, secretKey, publicKey: crypto.publicKeyOf(secretKey) };
}

export function secretFrom(crypto: Pick<Crypto, "randomBytes">): string {
  return base64urlFromBytes(crypto.randomBytes(32));
}

function isByOperator({ owner }: SignedRecord): boolean {
  return isOperatorKeyId(owner);
}

export function profileOf(
  { peerId, secretKey }: Identity,
  clientId: ClientId,
  secret: string,
  cluster: ClusterId,
  root: LicenseRoot,
): Profile {
  return { device: { peerId, secretKey: base64urlFromBytes(secretKey) }, member: { clientId, secret }, cluster, root };
}
