import { decodeTime, encodeTime } from "ulid";
import type { Millis } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";

/** Identifies a peer. The last 16 characters are the first 80 bits of SHA-256 of its public key. */
export type PeerId = `peer_${string}`;
/** Identifies a cluster. It commits to its founder's first key, as a peer id commits to its key. */
export type ClusterId = `clu_${string}`;
/** Identifies a service of its owner. */
export type ServiceId = `svc_${string}`;
/** Identifies a license across its renewals. */
export type LicenseId = `lic_${string}`;
/** Identifies a customer. Only peers of one customer form a cluster. */
export type CustomerId = `cust_${string}`;
/** Identifies a client and its first key. */
export type ClientId = `cli_${string}`;
/** Identifies a later key of a client. */
export type RotationId = `rot_${string}`;
/** Identifies one key of an operator. The id commits to the key. */
export type OperatorKeyId = ClientId | RotationId;
/** The owner of a record: a peer, or an operator by one of its keys. */
export type OwnerId = PeerId | OperatorKeyId;
/** Identifies a voucher. */
export type VoucherId = `vou_${string}`;

interface IdByPrefix {
  peer: PeerId;
  clu: ClusterId;
  svc: ServiceId;
  lic: LicenseId;
  cust: CustomerId;
  cli: ClientId;
  rot: RotationId;
  vou: VoucherId;
}
export type IdPrefix = keyof IdByPrefix;

const ULID = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/;

/**
 * True for the canonical form only: prefix, `_`, upper-case ULID whose first character is 0 to 7.
 * @example
 * ```ts
 * if (isId("peer", text)) console.log(node.peers.get(text));
 * ```
 */
export function isId<P extends IdPrefix>(prefix: P, text: unknown): text is IdByPrefix[P] {
  return typeof text === "string" && text.startsWith(`${prefix}_`) && ULID.test(text.slice(prefix.length + 1));
}

/**
 * A new id with 80 random bits. Ids that commit to a key come from `idFromKey`.
 * @example
 * ```ts
 * const customerId = createId("cust", crypto, Date.now());
 * ```
 */
export function createId<P extends Exclude<IdPrefix, "peer" | "cli" | "rot" | "clu">>(
  prefix: P,
  crypto: Pick<Crypto, "randomBytes">,
  now: Millis,
): IdByPrefix[P] {
  return `${prefix}_${ulidFrom(now, crypto.randomBytes(10))}` as IdByPrefix[P];
}

/** An id that commits to a key (32 bytes): the 80 random bits of its ULID are the first 80 bits of SHA-256(public key). */
export function idFromKey<P extends "peer" | "cli" | "rot" | "clu">(
  prefix: P,
  crypto: Pick<Crypto, "sha256">,
  publicKey: Uint8Array,
  at: Millis,
): IdByPrefix[P] {
  return `${prefix}_${ulidFrom(at, crypto.sha256(publicKey).subarray(0, 10))}` as IdByPrefix[P];
}

/** The id of a new peer, whose key is 32 bytes. */
export function peerIdFromKey(crypto: Pick<Crypto, "sha256">, publicKey: Uint8Array, now: Millis): PeerId {
  return idFromKey("peer", crypto, publicKey, now);
}

/**
 * True if the id contains the fingerprint of this public key. Only the holder of that key can then sign as the id.
 * @example
 * ```ts
 * if (!doesIdCommitToKey(crypto, peerId, publicKey)) throw new Error("the key is not this peer's");
 * ```
 */
export function doesIdCommitToKey(
  crypto: Pick<Crypto, "sha256">,
  id: OwnerId | ClusterId,
  publicKey: Uint8Array,
): boolean {
  return fingerprintOf(id) === base32From80Bits(crypto.sha256(publicKey).subarray(0, 10));
}

/** The part of an id that commits to the key. Equal for all ids of one key. */
export function fingerprintOf(id: OwnerId | ClusterId): string {
  return id.slice(-16);
}

/**
 * The client that founded the cluster. It has the ULID of the cluster's id.
 * @example
 * ```ts
 * const founder = node.cluster.clients.get(founderOf(node.cluster.id));
 * ```
 */
export function founderOf(clusterId: ClusterId): ClientId {
  return `cli_${ulidOf(clusterId)}`;
}

/** True for the id of an operator's key: a canonical `cli_` or `rot_` id. */
export function isOperatorKeyId(id: unknown): id is OperatorKeyId {
  return isId("cli", id) || isId("rot", id);
}

/** The ULID without its prefix: comparable as text, older first. */
export function ulidOf(id: string): string {
  return id.slice(-26);
}

/** The instant in the id's time part. */
export function mintedAt(id: string): Millis {
  return decodeTime(ulidOf(id));
}

function ulidFrom(at: Millis, random: Uint8Array): string {
  return encodeTime(Math.floor(at)) + base32From80Bits(random);
}

/** 16 characters of base 32, the random part of a ULID. The library encodes up to 48 bits at once, so each half is 8 characters. */
function base32From80Bits(bytes: Uint8Array): string {
  const halfAt = (from: number) => bytes.subarray(from, from + 5).reduce((value, byte) => value * 256 + byte, 0);
  return encodeTime(halfAt(0), 8) + encodeTime(halfAt(5), 8);
}
