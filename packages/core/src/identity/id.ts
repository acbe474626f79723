import type { Millis } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";

/** Identifies a peer. The last 16 characters are the first 80 bits of SHA-256 of its public key. */
export type PeerId = `peer_${string}`;
/** Identifies a cluster. It commits to its founder's first key, as a peer id commits to its key. */
export type ClusterId = `clu_${string}`;
/** Identifies a service of its owner. */
export type ServiceId = `svc_${string}`;
/** Identifies a license over its renewals. */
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

/** Crockford's base 32. A ULID has 48 bits of time in 10 digits, and 80 other bits in 16. */
const DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const ULID = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/;

/** True for the canonical form only: prefix, `_`, upper-case ULID whose first character is 0 to 7. */
export function isId<P extends IdPrefix>(prefix: P, text: unknown): text is IdByPrefix[P] {
  return typeof text === "string" && text.startsWith(`${prefix}_`) && ULID.test(text.slice(prefix.length + 1));
}

/** A new id with 80 random bits. Ids that commit to a key come from `idFromKey`. */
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

/** The client that founded the cluster. It has the ULID of the cluster's id. */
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

/** The instant in the id's time part. Throws a RangeError if the id does not end in a ULID. */
export function mintedAt(id: string): Millis {
  const ulid = ulidOf(id).toUpperCase();
  if (!ULID.test(ulid)) throw new RangeError(`${id} is not an id`);
  return [...ulid.slice(0, 10)].reduce((at, digit) => at * 32 + DIGITS.indexOf(digit), 0);
}

function ulidFrom(at: Millis, random: Uint8Array): string {
  if (!(at >= 0 && at < 2 ** 48)) throw new RangeError(`an id cannot have the time ${at}`);
  return base32(BigInt(Math.floor(at)), 10) + base32From80Bits(random);
}

function base32From80Bits(bytes: Uint8Array): string {
  const value = bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  return base32(value, 16);
}

function base32(value: bigint, length: number): string {
  const digits = [...value.toString(32).padStart(length, "0")];
  return digits.map((digit) => DIGITS[Number.parseInt(digit, 32)]).join("");
}
