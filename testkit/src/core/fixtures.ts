import { createHash } from "node:crypto";
import { DAY_MS, HOUR_MS, type Millis, rfc3339FromMs } from "../../../packages/core/src/base/time.ts";
import { base64urlFromBytes } from "../../../packages/core/src/encoding/base64url.ts";
import type { JsonObject } from "../../../packages/core/src/encoding/json.ts";
import {
  type ClientId,
  type ClusterId,
  type CustomerId,
  createId,
  type PeerId,
  peerIdFromKey,
  type ServiceId,
  ulidOf,
} from "../../../packages/core/src/identity/id.ts";
import { type Identity, type OperatorKey, operatorKeyFrom } from "../../../packages/core/src/identity/identity.ts";
import {
  issueLicense,
  type License,
  type LicenseRoot,
  type LicenseTerms,
} from "../../../packages/core/src/license/license.ts";
import {
  contentHash,
  issueRecord,
  type RecordContent,
  type SignedRecord,
  VERSION_PER_MS,
} from "../../../packages/core/src/registry/record.ts";
import { admitPeer, createClient, type Decider, revoke } from "../../../packages/core/src/trust/sign-decision.ts";
import { createTestCrypto } from "./crypto.ts";

/** The default current time in tests. */
export const NOW: Millis = Date.UTC(2026, 0, 15, 12);

/** A crypto provider that signs and hashes, but supplies no random bytes. */
export const crypto = createTestCrypto("fixtures");

export function bytesFromHex(hex: string): Uint8Array {
  return new Uint8Array(Buffer.from(hex.replaceAll(/\s/g, ""), "hex"));
}

export function hexFromBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

/** Derives 32 bytes from a label, for use as a key that is obviously not secret. */
export function bytesOf(label: string): Uint8Array {
  return new Uint8Array(createHash("sha256").update(`arctic test: ${label}`).digest());
}

export function identityOf(label: string, mintedAt: Millis = NOW - DAY_MS): Identity {
  const secretKey = bytesOf(`key of ${label}`);
  const publicKey = crypto.publicKeyOf(secretKey);
  return { peerId: peerIdFromKey(crypto, publicKey, mintedAt), publicKey, secretKey };
}

function idOf<P extends "svc" | "lic" | "cust" | "vou">(prefix: P, label: string, at: Millis) {
  return createId(prefix, createTestCrypto(`${prefix} ${label}`), at);
}
export const serviceIdOf = (label: string, at: Millis = NOW - DAY_MS): ServiceId => idOf("svc", label, at);
export const licenseIdOf = (label: string) => idOf("lic", label, NOW - 30 * DAY_MS);
export const customerIdOf = (label: string) => idOf("cust", label, NOW - 60 * DAY_MS);

/** Returns an operator key: the first key of a new client, or a later key of `clientId` if that is given. */
export function operatorOf(label: string, clientId?: ClientId): OperatorKey {
  return operatorKeyFrom(crypto, `secret of ${label}`, clientId === undefined ? { now: NOW - DAY_MS } : { clientId });
}

/** The cluster that an operator founded. */
export function clusterOf(founder: OperatorKey): ClusterId {
  return `clu_${ulidOf(founder.clientId)}`;
}

export function by(operator: OperatorKey, now: Millis = NOW - HOUR_MS): Decider {
  return { crypto, operator, customerId: CUSTOMER, now };
}

/** The decisions that create a cluster with these peers as members. */
export function foundingOf(founder: OperatorKey, ...peers: readonly PeerId[]): SignedRecord[] {
  return [createClient(by(founder), founder, ["admin"]), ...peers.map((peer) => admitPeer(by(founder), peer))];
}

/** The invitation that admits any of these peers to the founder's cluster. */
export function invitationOf(founder: OperatorKey, ...peers: readonly PeerId[]) {
  return { cluster_id: clusterOf(founder), records: foundingOf(founder, ...peers) };
}

export const CUSTOMER: CustomerId = customerIdOf("acme");
export const ROOT_SECRET = bytesOf("license root");
export const ROOT: LicenseRoot = {
  key_id: "test-root",
  public_key: base64urlFromBytes(crypto.publicKeyOf(ROOT_SECRET)),
};

export function licenseTerms(changes: Partial<LicenseTerms> = {}): LicenseTerms {
  return {
    customer_id: CUSTOMER,
    license_id: licenseIdOf("first"),
    replaces: [],
    issued_at: rfc3339FromMs(NOW - 10 * DAY_MS),
    expires_at: rfc3339FromMs(NOW + 355 * DAY_MS),
    max_nodes: 16,
    max_services: 100,
    features: [],
    ...changes,
  };
}

export function licenseOf(changes: Partial<LicenseTerms> = {}): License {
  return issueLicense(crypto, { keyId: ROOT.key_id, secretKey: ROOT_SECRET }, licenseTerms(changes));
}

export const versionOf = (at: Millis) => at * VERSION_PER_MS;

/** Returns a record signed by its owner, without validating the record. */
export function recordOf(
  owner: Identity | OperatorKey,
  kind: string,
  id: string,
  content: RecordContent,
  head: { readonly at?: Millis; readonly version?: number; readonly customerId?: CustomerId } = {},
): SignedRecord {
  const version = head.version ?? versionOf(head.at ?? NOW - HOUR_MS);
  return issueRecord(crypto, owner, { kind, id, version, customerId: head.customerId ?? CUSTOMER }, content);
}

export function admissionOf(operator: OperatorKey, newcomer: PeerId, at: Millis = NOW - HOUR_MS): SignedRecord {
  return admitPeer(by(operator, at), newcomer);
}

export function revocationOf(operator: OperatorKey, revoked: PeerId | ClientId, at: Millis = NOW - HOUR_MS) {
  return revoke(by(operator, at), revoked, "test");
}

export function serviceBody(target: PeerId, changes: JsonObject = {}): JsonObject {
  return {
    name: "web",
    target_peer_id: target,
    transport_type: "tcp",
    requires_interface: false,
    fully_transparent: false,
    bandwidth_limit_mbps: 0,
    routes: [{ route_id: 1, priority: 100, dest_cidr: "192.0.2.0/24" }],
    created_at: rfc3339FromMs(NOW - HOUR_MS),
    ...changes,
  };
}

export function peerBody(name: string, changes: JsonObject = {}): JsonObject {
  return {
    name,
    description: "",
    addresses: [`${name}.example:8080`],
    api_access: "full",
    cluster_id: clusterOf(operatorOf(name)),
    tls_fingerprint: hexFromBytes(bytesOf(`certificate of ${name}`)),
    agent_version: "0.0.0",
    created_at: rfc3339FromMs(NOW - DAY_MS),
    ...changes,
  };
}

export function hashed(record: SignedRecord) {
  return { record, hash: contentHash(crypto, record) };
}
