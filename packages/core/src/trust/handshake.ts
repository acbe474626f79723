/** The handshake: three messages, after which each side knows the identity at the other end of a channel. */

import { err, ok, type Result } from "../base/result.ts";
import { frozenCopy } from "../base/snapshot.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { domain } from "../crypto/signed.ts";
import { isAcceptableKey, verifySignature } from "../crypto/strict-ed25519.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { concatBytes, lengthPrefixed } from "../encoding/framing.ts";
import { isJsonObject } from "../encoding/json.ts";
import { complaintText, integer, matching, object } from "../encoding/shape.ts";
import { idOf } from "../identity/fields.ts";
import { doesIdCommitToKey, type PeerId } from "../identity/id.ts";
import type { Identity } from "../identity/identity.ts";

export const PROTOCOL_VERSION = 2;

/** A side's first message in a handshake. Bytes are base64url. */
export interface Greeting {
  readonly protocol: number;
  /** 32 random bytes, used once, good for 30 s. */
  readonly challenge: string;
  readonly peer_id: PeerId;
  readonly public_key: string;
}

export type Role = "initiator" | "responder";

/** One side of a handshake. */
export interface HandshakeOptions {
  readonly crypto: Crypto;
  readonly identity: Identity;
  /** 32 bytes that only the two ends of the channel can compute: the TLS exporter (RFC 9266), or the binding of a `Channel`. */
  readonly binding: Uint8Array;
  /** Returns true for a key (base64url) that was verified for this id before. That saves a check. */
  readonly isKeyKnown?: (peer: PeerId, publicKey: string) => boolean;
}

/**
 * The authenticated peer at the other end of a handshake. It holds this key, and its id commits to the key. The caller
 * decides whether to accept the peer.
 */
export interface ProvenPeer {
  readonly peerId: PeerId;
  readonly publicKey: Uint8Array;
}

/** A handshake that this side began. */
export interface StartedHandshake {
  /** The first message. */
  readonly hello: Greeting;
  /** Checks the other side's `welcome`. `proof` is the third message. */
  finish(welcome: unknown): Result<{ readonly peer: ProvenPeer; readonly proof: { readonly signature: string } }>;
}

/** A handshake that the other side began. */
export interface AnsweredHandshake {
  /** The second message. */
  readonly welcome: Greeting & { readonly signature: string };
  /** Checks the other side's `proof`. */
  finish(proof: unknown): Result<ProvenPeer>;
}

/**
 * Begins a handshake on an open channel. The caller sends the messages, which are JSON, and limits the time.
 *
 * @example
 * ```ts
 * const handshake = startHandshake({ crypto, identity, binding });
 * send(handshake.hello);
 * const finished = handshake.finish(await receive());
 * if (finished.ok) send(finished.value.proof);
 * ```
 */
export function startHandshake(options: HandshakeOptions): StartedHandshake {
  const side = { ...options, identity: frozenCopy(options.identity), binding: frozenCopy(options.binding) };
  const { crypto, identity, binding } = side;
  const hello = createGreeting(side);
  return {
    hello,
    finish(welcome) {
      const greeted = readGreeting(side, hello, welcome);
      if (!greeted.ok) return greeted;
      const { theirs, peer } = greeted.value;
      const transcript = transcriptHash(crypto, hello, theirs, binding);
      if (!isTranscriptSignedBy(crypto, theirs, "responder", transcript, signatureIn(welcome)))
        return err("handshake_signature_invalid");
      return ok({ peer, proof: { signature: signTranscript(crypto, identity, "initiator", transcript) } });
    },
  };
}

/**
 * Answers the `hello` of the other side. That side has proven nothing until `finish` succeeds.
 *
 * @example
 * ```ts
 * const answered = answerHandshake({ crypto, identity, binding }, await receive());
 * if (!answered.ok) return close();
 * send(answered.value.welcome);
 * const peer = answered.value.finish(await receive());
 * ```
 */
export function answerHandshake(options: HandshakeOptions, hello: unknown): Result<AnsweredHandshake> {
  const { crypto, identity, binding } = options;
  const own = createGreeting(options);
  const greeted = readGreeting(options, own, hello);
  if (!greeted.ok) return greeted;
  const { theirs, peer } = greeted.value;
  const transcript = transcriptHash(crypto, theirs, own, binding);
  return ok({
    welcome: { ...own, signature: signTranscript(crypto, identity, "responder", transcript) },
    finish: (proof) =>
      isTranscriptSignedBy(crypto, theirs, "initiator", transcript, signatureIn(proof))
        ? ok(peer)
        : err("handshake_signature_invalid"),
  });
}

/** A text of 32 bytes in base64url. */
export const bytes32 = matching((value) => /^[A-Za-z0-9_-]{43}$/.test(value), "not 32 bytes in base64url");

/** The fields of a {@link Greeting}. */
export const GREETING_FIELDS = {
  protocol: integer(1, 1000),
  challenge: bytes32,
  peer_id: idOf("peer"),
  public_key: bytes32,
};

function createGreeting({ crypto, identity }: HandshakeOptions): Greeting {
  return Object.freeze({
    protocol: PROTOCOL_VERSION,
    challenge: base64urlFromBytes(crypto.randomBytes(32)),
    peer_id: identity.peerId,
    public_key: base64urlFromBytes(identity.publicKey),
  });
}

function readGreeting(
  { crypto, isKeyKnown }: HandshakeOptions,
  own: Greeting,
  message: unknown,
): Result<{ readonly theirs: Greeting; readonly peer: ProvenPeer }> {
  const complaint = complaintText(object(GREETING_FIELDS), message);
  if (complaint !== undefined) return err("frame_malformed", complaint);
  const theirs = { ...(message as Greeting) };
  const checked = checkGreeting(crypto, own, theirs, isKeyKnown?.(theirs.peer_id, theirs.public_key) === true);
  return checked.ok ? ok({ theirs, peer: { peerId: theirs.peer_id, publicKey: checked.value.publicKey } }) : checked;
}

function signatureIn(message: unknown): string {
  return isJsonObject(message) && typeof message.signature === "string" ? message.signature : "";
}

/**
 * The hash that both signatures cover: protocol version, both challenges, ids and keys, and the link's channel binding.
 * So an attacker cannot replay, reflect or relay a signature, or move it to another connection.
 */
export function transcriptHash(
  crypto: Pick<Crypto, "sha256">,
  initiator: Greeting,
  responder: Greeting,
  binding: Uint8Array,
): Uint8Array {
  return crypto.sha256(
    concatBytes(
      domain("arctic/handshake/v2"),
      lengthPrefixed(
        String(initiator.protocol),
        rawBytes(initiator.challenge),
        rawBytes(responder.challenge),
        initiator.peer_id,
        responder.peer_id,
        rawBytes(initiator.public_key),
        rawBytes(responder.public_key),
        binding,
      ),
    ),
  );
}

export function signTranscript(
  crypto: Pick<Crypto, "sign">,
  identity: Identity,
  role: Role,
  transcript: Uint8Array,
): string {
  return base64urlFromBytes(crypto.sign(identity.secretKey, roleBytes(role, transcript)));
}

export function isTranscriptSignedBy(
  crypto: Pick<Crypto, "verify">,
  greeting: Greeting,
  role: Role,
  transcript: Uint8Array,
  signature: string,
): boolean {
  const bytes = bytesFromBase64url(signature);
  return (
    bytes !== undefined && verifySignature(rawBytes(greeting.public_key), roleBytes(role, transcript), bytes, crypto)
  );
}

/** Checks the other side's greeting, but not whether to accept that peer. A known key is not checked again. */
export function checkGreeting(
  crypto: Crypto,
  own: Greeting,
  theirs: Greeting,
  isKeyKnown: boolean,
): Result<{ readonly publicKey: Uint8Array }> {
  if (theirs.protocol !== own.protocol) return err("handshake_version", `${theirs.protocol}`);
  if (theirs.peer_id === own.peer_id || theirs.public_key === own.public_key || theirs.challenge === own.challenge) {
    return err("handshake_self");
  }
  const publicKey = bytesFromBase64url(theirs.public_key);
  if (publicKey?.length !== 32 || bytesFromBase64url(theirs.challenge)?.length !== 32)
    return err("frame_malformed", "a key or challenge is not 32 bytes");
  if (!doesIdCommitToKey(crypto, theirs.peer_id, publicKey)) return err("handshake_key_mismatch");
  if (!isKeyKnown && !isAcceptableKey(publicKey, crypto))
    return err("handshake_key_mismatch", "the key is not a point of the prime-order group");
  return ok({ publicKey });
}

function roleBytes(role: Role, transcript: Uint8Array): Uint8Array {
  return concatBytes(domain(`arctic/handshake/${role}/v2`), transcript);
}

/** The bytes of a field that the message codec or `checkGreeting` has checked. */
function rawBytes(text: string): Uint8Array {
  return bytesFromBase64url(text) ?? new Uint8Array();
}
