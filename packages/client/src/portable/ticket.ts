import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type ClusterId,
  type CustomerId,
  createIdentity,
  type Identity,
  isId,
  nobleCrypto,
  type PeerId,
} from "@arctic/core";
import type { TicketTerms } from "../schema/ticket.ts";

/**
 * The data that a new host needs to join a cluster, passed on as one string. A ticket is secret until it is used.
 * Afterwards it grants no access: the new peer's key also depends on a key half that the inviting peer gives to only
 * one host.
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
  /** The inviting agent's addresses, as `host:port`. */
  readonly addresses: readonly string[];
}

/**
 * A ticket for several hosts, which every member honours. Its secret is that of a client without scopes, whose key signs
 * each host's admission. It stays secret until it has expired or was withdrawn.
 */
export interface SharedTicket extends Omit<Ticket, "tlsFingerprint"> {
  readonly id: ClientId;
  readonly customerId: CustomerId;
}

/** A ticket for the operator to pass on. */
export interface IssuedTicket {
  readonly ticket: string;
  /** The id that the new host will have. */
  readonly peer_id: PeerId;
  readonly expires_at: string;
}

interface PreparedTicket {
  /** For `POST /v1/tickets`. The ticket's secret is not in it. */
  readonly body: { readonly peer_id: PeerId; readonly key_half: string; readonly proof_hash: string };
  /** Completes the ticket with the agent's reply. */
  issue(terms: TicketTerms): IssuedTicket;
}

const PREFIX = "arctic1:";
const SHARED_PREFIX = "arctic-shared1:";
/** An operator's ticket has the same format as a host's, but starts with this prefix instead of `arctic`. */
export const LOGIN_PREFIX = "arctic-login";
const CHECK_BYTES = 4;

/** Generates the secrets of a new ticket for a host. */
export function prepareTicket(now: number): PreparedTicket {
  const { secret, half, body, textFor } = drawSecrets();
  const peer_id = invitedIdentity(secret, half, now).peerId;
  return {
    body: { peer_id, ...body },
    issue: (terms) => ({ ticket: textFor(terms), peer_id, expires_at: terms.expires_at }),
  };
}

/** Generates the secrets of a new ticket for an operator. */
export function prepareLogin() {
  const { secret, body, textFor } = drawSecrets();
  return {
    body,
    clientSecret: clientSecretOf(secret, body.key_half),
    textFor: (terms: TicketTerms): string => textFor(terms).replace("arctic", LOGIN_PREFIX),
  };
}

function drawSecrets() {
  const secret = nobleCrypto.randomBytes(32);
  const half = nobleCrypto.randomBytes(32);
  const proof_hash = base64urlFromBytes(nobleCrypto.sha256(proofOf(secret)));
  const textFor = ({ expires_at, license_root, tls_fingerprint, cluster_id, addresses }: TicketTerms) =>
    ticketText({
      expiresAt: Date.parse(expires_at),
      secret,
      licenseRoot: license_root.public_key,
      tlsFingerprint: tls_fingerprint,
      clusterId: cluster_id,
      addresses,
    });
  return { secret, half, body: { key_half: base64urlFromBytes(half), proof_hash }, textFor };
}

/**
 * Encodes a ticket as `arctic1:` followed by the base64url of: expiry (u32, seconds), secret, license root, certificate
 * fingerprint, cluster ULID and addresses, checksum.
 */
export function ticketText(ticket: Ticket): string {
  const { tlsFingerprint, clusterId, addresses } = ticket;
  const fingerprint = (tlsFingerprint.match(/../g) ?? []).map((digits) => Number.parseInt(digits, 16));
  return PREFIX + encoded(ticket, fingerprint, [clusterId.slice(4), ...addresses]);
}

/**
 * Encodes a shared ticket as `arctic-shared1:` followed by the base64url of: expiry (u32, seconds), secret, license
 * root, the ids of the cluster, the customer and the ticket, addresses, checksum.
 */
export function sharedTicketText(ticket: SharedTicket): string {
  return SHARED_PREFIX + encoded(ticket, [], [ticket.clusterId, ticket.customerId, ticket.id, ...ticket.addresses]);
}

type TicketHead = Pick<Ticket, "expiresAt" | "secret" | "licenseRoot">;

function encoded({ expiresAt, secret, licenseRoot }: TicketHead, bytes: number[], texts: string[]): string {
  const expiry = new Uint8Array(4);
  new DataView(expiry.buffer).setUint32(0, Math.floor(expiresAt / 1000));
  const body = Uint8Array.of(
    ...expiry,
    ...secret,
    ...(bytesFromBase64url(licenseRoot) ?? []),
    ...bytes,
    ...new TextEncoder().encode(texts.join(",")),
  );
  return base64urlFromBytes(Uint8Array.of(...body, ...checkSum(body)));
}

/** Finds the ticket in a text, even if a mail program has wrapped and quoted it. On failure, returns the reason. */
export function readTicket(text: string): Ticket | "missing" | "newer" | "damaged" {
  const body = bodyIn(text, /arctic(\d+):(.{0,8192})/is);
  if (typeof body === "string") return body;
  const [ulid, ...addresses] = new TextDecoder().decode(body.subarray(100)).split(",");
  const clusterId = `clu_${ulid}`;
  if (!isId("clu", clusterId)) return "damaged";
  const tlsFingerprint = Array.from(body.subarray(68, 100), (byte) => byte.toString(16).padStart(2, "0")).join("");
  return { ...headOf(body), tlsFingerprint, clusterId, addresses };
}

/** Like {@link readTicket}, for a shared ticket. */
export function readSharedTicket(text: string): SharedTicket | "missing" | "newer" | "damaged" {
  const body = bodyIn(text, /arctic-shared(\d+):(.{0,8192})/is);
  if (typeof body === "string") return body;
  const [clusterId, customerId, id, ...addresses] = new TextDecoder().decode(body.subarray(68)).split(",");
  if (!isId("clu", clusterId) || !isId("cust", customerId) || !isId("cli", id)) return "damaged";
  return { ...headOf(body), clusterId, customerId, id, addresses };
}

/** @param pattern captures the format's version, and the text after the prefix */
function bodyIn(text: string, pattern: RegExp): Uint8Array | "missing" | "newer" | "damaged" {
  const [, version, rest = ""] = pattern.exec(text) ?? [];
  if (version === undefined) return "missing";
  return version === "1" ? (bodyAtStartOf(rest) ?? "damaged") : "newer";
}

function headOf(body: Uint8Array): TicketHead {
  return {
    expiresAt: new DataView(body.buffer).getUint32(0) * 1000,
    secret: body.slice(4, 36),
    licenseRoot: base64urlFromBytes(body.subarray(36, 68)),
  };
}

/** Concatenates base64url fragments until the checksum matches, so that text after the ticket is ignored. */
function bodyAtStartOf(text: string): Uint8Array | undefined {
  let joined = "";
  for (const piece of text.match(/[\w-]+/g) ?? []) {
    joined += piece;
    const bytes = bytesFromBase64url(joined) ?? new Uint8Array();
    const body = bytes.slice(0, -CHECK_BYTES);
    if (checkSum(body).every((byte, at) => byte === bytes[body.length + at])) return body;
  }
  return undefined;
}

/** Detects typing errors. It does not protect against deliberate changes. */
function checkSum(body: Uint8Array): Uint8Array {
  return nobleCrypto.sha256(body).subarray(0, CHECK_BYTES);
}

/** Derives the new host's identity from the ticket's secret and the key half that the inviting peer keeps. */
export function invitedIdentity(secret: Uint8Array, keyHalf: Uint8Array, now: number): Identity {
  const seed = derived("peer", secret, keyHalf);
  return createIdentity({ ...nobleCrypto, randomBytes: () => seed }, now);
}

/** Derives an invited credential's secret from the ticket's secret and the key half. */
export function clientSecretOf(secret: Uint8Array, keyHalf: string): string {
  return `sec_${base64urlFromBytes(derived("client", secret, bytesFromBase64url(keyHalf)))}`;
}

/** Derives the text from which a shared ticket's key follows, as a client's key follows from its secret. */
export function sharedSecretOf(secret: Uint8Array): string {
  return `sec_${base64urlFromBytes(derived("shared", secret))}`;
}

/** Proves possession of the ticket to the inviting agent, which cannot compute the secret from the proof. */
export function proofOf(secret: Uint8Array): Uint8Array {
  return derived("proof", secret);
}

/** Identifies this host to the inviting agent. It can only be computed with the host's own key. */
export function hostTagOf(secret: Uint8Array, hostKey: Uint8Array): Uint8Array {
  return derived("host", secret, hostKey);
}

/** SHA-256("arctic/ticket/<purpose>/v1" 0x00 secret more) */
function derived(purpose: string, secret: Uint8Array, more: Uint8Array = new Uint8Array()): Uint8Array {
  return nobleCrypto.sha256(
    Uint8Array.of(...new TextEncoder().encode(`arctic/ticket/${purpose}/v1\0`), ...secret, ...more),
  );
}
