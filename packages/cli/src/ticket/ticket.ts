import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClusterId,
  createIdentity,
  type Identity,
  isId,
  nobleCrypto,
} from "@arctic/core";
import { usageFailure } from "../host/failure.ts";

/**
 * The data that a new host needs to join a cluster, as one text. It is secret until it is used. Afterwards it grants
 * no access: the new peer's key also needs a key half that the inviting peer gives to one host only.
 */
export interface Ticket {
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
  /** 32 random bytes. */
  readonly secret: Uint8Array;
  /** The public key of the root that signs the cluster's licenses: base64url. */
  readonly licenseRoot: string;
  /** SHA-256 of the inviting agent's certificate, lower-case hex. */
  readonly tlsFingerprint: string;
  readonly clusterId: ClusterId;
  /** Of the inviting agent: `host:port`. */
  readonly addresses: readonly string[];
}

const PREFIX = "arctic1:";
const CHECK_BYTES = 4;

/** `arctic1:` and base64url of: expiry (u32, seconds), secret, license root, certificate, ULID and addresses, check sum. */
export function ticketText({ expiresAt, secret, licenseRoot, tlsFingerprint, clusterId, addresses }: Ticket): string {
  const expiry = Buffer.alloc(4);
  expiry.writeUInt32BE(Math.floor(expiresAt / 1000));
  const keys = [secret, Buffer.from(licenseRoot, "base64url"), Buffer.from(tlsFingerprint, "hex")];
  const body = Buffer.concat([expiry, ...keys, Buffer.from([clusterId.slice(4), ...addresses].join(","), "utf8")]);
  return PREFIX + base64urlFromBytes(Buffer.concat([body, checkSum(body)]));
}

/** Finds the ticket in a text, which a mail program may have wrapped and quoted. Throws a usage failure if there is none. */
export function ticketFrom(text: string): Ticket {
  const [, version, rest = ""] = /arctic(\d+):(.{0,8192})/is.exec(text) ?? [];
  if (version === undefined)
    throw usageFailure(
      "this is not a ticket: tickets begin with arctic1:",
      "Make one on a member: arctic peers invite",
    );
  if (version !== "1")
    throw usageFailure("this ticket comes from a newer version of Arctic.", "Upgrade this host first.");
  const body = bodyAtStartOf(rest) ?? Buffer.alloc(0);
  const [ulid, ...addresses] = body.subarray(100).toString("utf8").split(",");
  const clusterId = `clu_${ulid}`;
  if (!isId("clu", clusterId))
    throw usageFailure("the ticket is incomplete or was changed.", "Copy the whole text again.");
  return {
    expiresAt: body.readUInt32BE(0) * 1000,
    secret: body.subarray(4, 36),
    licenseRoot: body.subarray(36, 68).toString("base64url"),
    tlsFingerprint: body.subarray(68, 100).toString("hex"),
    clusterId,
    addresses,
  };
}

/** Joins the pieces of base64url until the check sum is right. So the words after a ticket do not count. */
function bodyAtStartOf(text: string): Buffer | undefined {
  let joined = "";
  for (const piece of text.match(/[\w-]+/g) ?? []) {
    joined += piece;
    const bytes = Buffer.from(bytesFromBase64url(joined) ?? []);
    const body = bytes.subarray(0, -CHECK_BYTES);
    if (checkSum(body).equals(bytes.subarray(-CHECK_BYTES))) return body;
  }
  return undefined;
}

/** Detects typing errors. It does not protect against deliberate changes. */
function checkSum(body: Uint8Array): Buffer {
  return Buffer.from(nobleCrypto.sha256(body).subarray(0, CHECK_BYTES));
}

/** The newcomer's identity. It needs both: the ticket's secret, and the half that the inviting peer keeps. */
export function invitedIdentity(secret: Uint8Array, keyHalf: Uint8Array, now: number): Identity {
  const seed = derived("peer", secret, keyHalf);
  return createIdentity({ ...nobleCrypto, randomBytes: () => seed }, now);
}

/** Proves the ticket to the inviting agent, which cannot compute the secret from it. */
export function proofOf(secret: Uint8Array): Uint8Array {
  return derived("proof", secret);
}

/** Identifies this host to the inviting agent. It can only be computed with the host's own key. */
export function hostTagOf(secret: Uint8Array, hostKey: Uint8Array): Uint8Array {
  return derived("host", secret, hostKey);
}

/** SHA-256("arctic/ticket/<purpose>/v1" 0x00 secret more) */
function derived(purpose: string, secret: Uint8Array, more: Uint8Array = new Uint8Array()): Uint8Array {
  return nobleCrypto.sha256(Buffer.concat([Buffer.from(`arctic/ticket/${purpose}/v1\0`), secret, more]));
}
