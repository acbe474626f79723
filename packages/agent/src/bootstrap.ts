import type { Bootstrap, Bootstrapped, Join } from "@arctic/client/schema";
import { createSecret } from "@arctic/client/signing";
import { Refusal } from "@arctic/controlplane/agent";
import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type ClusterId,
  type Crypto,
  checkLicense,
  createClusterNode,
  createIdentity,
  type Identity,
  type JsonObject,
  LIMITS,
  type License,
  type LicenseRoot,
  licenseStateAt,
  type Millis,
  mintedAt,
  operatorKeyFrom,
  peerIdFromKey,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { foundClosedCluster } from "@arctic/core/access";
import { isSignedWith, LEVEL_FIELDS } from "@arctic/core/internal";
import { refusalFromRejection, throwIfRejected } from "./api/http/refusals.ts";
import { AGENT_VERSION } from "./base/host/version.ts";
import { commitPeerKey, discardPreparedKey, preparePeerKey } from "./storage/state/peer-key.ts";
import type { LocalMetadata, Store, StoreChange } from "./storage/store/store.ts";

export interface BootstrapParts {
  readonly crypto: Crypto;
  readonly roots: readonly LicenseRoot[];
  readonly store: Store;
  readonly stateDir: string;
  readonly heartbeatEveryMs: number;
  readonly hostName: string;
  readonly addresses: readonly string[];
  readonly tlsFingerprint: string;
}

/** The result of a bootstrap. Only `reply` contains the client's secret. */
export interface NewPeer {
  readonly identity: Identity;
  readonly metadata: LocalMetadata;
  readonly reply: Bootstrapped;
}

/** Verifies the license in a bootstrap request. Returns it with its root. Throws Refusal. */
export function validateLicense(crypto: Crypto, roots: readonly LicenseRoot[], document: unknown, now: Millis) {
  if (roots.length === 0) {
    throw new Refusal("LICENSE_INVALID", "this agent has no license root: set ARCTIC_LICENSE_ROOTS and restart it");
  }
  const checked = checkLicense(crypto, roots, document);
  if (!checked.ok) throw refusalFromRejection(checked.rejection);
  const license = checked.value;
  const state = licenseStateAt(license, now);
  if (state === "read_only" || state === "suspended") {
    throw new Refusal(
      "LICENSE_EXPIRED",
      `the license ${license.license_id} expired at ${license.expires_at}: use a renewed one`,
    );
  }
  return { license, root: roots.find((candidate) => candidate.key_id === license.key_id) };
}

/**
 * Throws Refusal unless the root has permitted the bootstrap of this host. A license proves nothing about its sender,
 * because every member and every operator has a copy.
 */
export function checkPermit(
  { crypto, tlsFingerprint }: Pick<BootstrapParts, "crypto" | "tlsFingerprint">,
  root: LicenseRoot | undefined,
  { permit }: Bootstrap,
): void {
  if (permit?.tls_fingerprint === tlsFingerprint && isSignedWith(crypto, "bootstrap", root?.public_key, permit)) return;
  throw new Refusal(
    "FORBIDDEN",
    "a bootstrap from another host needs the key that signed the license (--license-key), or this host's recovery token. " +
      "To accept anybody who has the license, set ARCTIC_OPEN_BOOTSTRAP=on",
    { needs_permit: true },
  );
}

/**
 * Makes this host a peer and the founder of its own cluster, completely or not at all. Throws Refusal and StoreError.
 */
export function bootstrapPeer(parts: BootstrapParts, license: License, request: Bootstrap, now: Millis): NewPeer {
  const { crypto } = parts;
  const identity = createIdentity(crypto, now);
  const secret = createSecret(crypto);
  const operator = operatorKeyFrom(crypto, secret, { now });
  const founding = foundClosedCluster({ crypto, operator, customerId: license.customer_id, now }, identity.peerId);
  const metadata = {
    ...metadataOf(identity, license, founding.clusterId, now),
    ...(request.license_root === undefined ? {} : { license_root: request.license_root }),
    ...(request.accept_key === undefined && request.accept_anybody !== true ? {} : { open_until: now + LIMITS.openMs }),
    ...(request.accept_key === undefined ? {} : { accept_key: request.accept_key }),
    ...(request.addresses === undefined ? {} : { announced_addresses: request.addresses }),
  };
  const records = memberRecords(parts, { identity, license, metadata, decisions: founding.records, request }, now);
  commitPeer(parts, identity, { records, metadata, license });
  return { identity, metadata, reply: replyOf(parts, metadata, license, operator.clientId, secret) };
}

/**
 * Makes this host a peer and a member of the cluster that invited it, completely or not at all. Throws Refusal and
 * StoreError.
 */
export function joinPeer(parts: BootstrapParts, license: License, request: Join, now: Millis): Omit<NewPeer, "reply"> {
  const identity = invitedIdentity(parts.crypto, request);
  const { license_root, succession } = request;
  // A successor announces the name or the forwarded address under which the members have found it.
  const addresses = succession && !parts.addresses.includes(request.address) ? [request.address] : undefined;
  const metadata = {
    ...metadataOf(identity, license, request.cluster_id, now),
    license_root,
    ...(succession && { succession }),
    ...(addresses && { announced_addresses: addresses }),
  };
  const decisions = request.records as unknown as readonly SignedRecord[];
  const records = memberRecords(
    parts,
    { identity, license, metadata, decisions, request: { ...request, addresses } },
    now,
  );
  // Remember the address that worked from this host. The addresses that the member announces may not work.
  const inviter = { peer: request.invited_by, provenAddresses: [request.address], reachability: "idle" as const };
  commitPeer(parts, identity, { records, metadata, license, book: succession ? [] : [inviter] });
  return { identity, metadata };
}

function invitedIdentity(crypto: Crypto, { peer_id, secret_key }: Join): Identity {
  const secretKey = bytesFromBase64url(secret_key) ?? new Uint8Array();
  const publicKey = crypto.publicKeyOf(secretKey);
  if (peerIdFromKey(crypto, publicKey, mintedAt(peer_id)) === peer_id) return { peerId: peer_id, publicKey, secretKey };
  throw new Refusal("INVALID_REQUEST", `body.secret_key: not the key of ${peer_id}`);
}

/**
 * Writes the key to a temporary file, commits everything else in one transaction, and then renames the key file. If the
 * agent is killed in between, the next start finishes this or cleans up.
 */
function commitPeer({ store, stateDir }: BootstrapParts, { secretKey }: Identity, change: StoreChange): void {
  if (store.refusal !== undefined) throw store.refusal;
  preparePeerKey(stateDir, secretKey);
  try {
    store.commit(change);
  } catch (error) {
    discardPreparedKey(stateDir);
    throw error;
  }
  commitPeerKey(stateDir);
}

function metadataOf(identity: Identity, license: License, clusterId: ClusterId, now: Millis): LocalMetadata {
  return {
    peer_id: identity.peerId,
    public_key: base64urlFromBytes(identity.publicKey),
    cluster_id: clusterId,
    customer_id: license.customer_id,
    bootstrapped_at: now,
  };
}

interface NewMember {
  readonly identity: Identity;
  readonly license: License;
  readonly metadata: LocalMetadata;
  /** The decisions that make the peer a member, and possibly other members' own records. */
  readonly decisions: readonly SignedRecord[];
  readonly request: Pick<Bootstrap, "name" | "description" | "addresses">;
}

/** Verifies the decisions with a temporary node, which also signs the peer's own record. Throws Refusal. */
function memberRecords(parts: BootstrapParts, member: NewMember, now: Millis): readonly SignedRecord[] {
  const { identity, license, metadata, decisions, request } = member;
  // The node handles only two inputs, so its clock need not advance.
  const present = { wall: now, monotonic: 0 };
  const node = createClusterNode({
    crypto: parts.crypto,
    identity,
    roots: parts.roots,
    license,
    cluster: metadata.cluster_id,
    bootId: base64urlFromBytes(parts.crypto.randomBytes(16)),
    stored: { records: [], book: [], flags: {} },
    heartbeatEveryMs: parts.heartbeatEveryMs,
    startedAt: present,
  });
  const moved = node.handle({ type: "move", cluster: metadata.cluster_id, records: decisions }, present);
  throwIfRejected(moved.rejection);
  const body: JsonObject = {
    name: request.name ?? parts.hostName.slice(0, 128),
    description: request.description ?? "",
    addresses: [...(request.addresses ?? parts.addresses)],
    fixed_addresses: [...(metadata.announced_addresses ?? [])],
    api_access: "full",
    tls_fingerprint: parts.tlsFingerprint,
    agent_version: AGENT_VERSION,
    ...LEVEL_FIELDS,
    created_at: rfc3339FromMs(now),
  };
  const { rejection } = node.handle({ type: "write", kind: "peer", id: identity.peerId, body }, present);
  throwIfRejected(rejection);
  return [...node.registry.all()];
}

function replyOf(
  parts: BootstrapParts,
  metadata: LocalMetadata,
  license: License,
  clientId: ClientId,
  secret: string,
): Bootstrapped {
  return {
    peer_id: metadata.peer_id,
    peer_public_key: metadata.public_key,
    client_id: clientId,
    client_secret: secret,
    license_id: license.license_id,
    cluster_id: metadata.cluster_id,
    customer_id: metadata.customer_id,
    expires_at: license.expires_at,
    max_nodes: license.max_nodes,
    max_services: license.max_services,
    tls_fingerprint: parts.tlsFingerprint,
  };
}
