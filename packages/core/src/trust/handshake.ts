import { err, ok, type Result } from "../base/result.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { domain } from "../crypto/signed.ts";
import { isAcceptableKey, verifySignature } from "../crypto/strict-ed25519.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { concatBytes, lengthPrefixed } from "../encoding/framing.ts";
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

/** Checks the other side's greeting, but not whether that peer is welcome. A known key is not checked again. */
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
