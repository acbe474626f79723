import { concatBytes } from "../encoding/framing.ts";
import { utf8FromText } from "../encoding/utf8.ts";
import type { Crypto } from "./crypto.ts";
import { ChaCha20Poly1305, hmacSha256, sha256 } from "./noble-crypto.ts";
import { x25519, x25519PublicKey } from "./x25519.ts";

/**
 * The Noise protocol `Noise_NN_25519_ChaChaPoly_SHA256`: both sides send an ephemeral public key, and encrypt with the
 * shared secret. The protocol authenticates neither side, so the caller signs the handshake hash (section 11.2).
 * Source: Perrin, "The Noise Protocol Framework", revision 34. Names follow the specification.
 */
const PROTOCOL_NAME = "Noise_NN_25519_ChaChaPoly_SHA256";
/** The maximum message length in the specification. */
export const NOISE_MESSAGE_BYTES = 65_535;
export const TAG_BYTES = 16;
const KEY_BYTES = 32;
const BASE_POINT = Uint8Array.from({ length: KEY_BYTES }, (_, at) => (at === 0 ? 9 : 0));

/** A message was modified in transit, or does not belong to this connection. The caller must close the connection. */
export class NoiseError extends Error {
  override readonly name = "NoiseError";
}

/** Encrypts or decrypts one direction, message after message (section 5.1). */
export class CipherState {
  readonly #cipher: ReturnType<NonNullable<Crypto["aead"]>>;
  #count = 0;

  constructor(key: Uint8Array, provider: Pick<Crypto, "aead"> = {}) {
    this.#cipher = provider.aead?.(key) ?? new ChaCha20Poly1305(key);
  }

  encrypt(plain: Uint8Array, data?: Uint8Array): Uint8Array {
    return this.#cipher.seal(this.#nextNonce(), plain, data);
  }

  /** Throws NoiseError if the message is not the next message from the other side. */
  decrypt(sealed: Uint8Array, data?: Uint8Array): Uint8Array {
    const plain = this.#cipher.open(this.#nextNonce(), sealed, data);
    if (plain === null) throw new NoiseError("a message was modified in transit");
    return plain;
  }

  /** 32 zero bits and the message's number, little-endian (section 12.3). */
  #nextNonce(): Uint8Array {
    const nonce = new Uint8Array(12);
    new DataView(nonce.buffer).setBigUint64(4, BigInt(this.#count), true);
    this.#count += 1;
    return nonce;
  }
}

/** The ciphers of both directions, and the hash that identifies this connection. */
export interface NoiseSession {
  readonly sending: CipherState;
  readonly receiving: CipherState;
  /** 32 bytes that only the two ends can compute. */
  readonly handshakeHash: Uint8Array;
}

/** One side's handshake. The initiator writes and then reads, the responder reads and then writes. */
export class NoiseHandshake {
  readonly #secret: Uint8Array;
  readonly #provider: Pick<Crypto, "x25519" | "aead">;
  readonly #publicKey: Uint8Array;
  #theirs: Uint8Array | undefined;
  #chainingKey: Uint8Array;
  #hash: Uint8Array;
  #cipher: CipherState | undefined;

  /** @param secret 32 random bytes, never used before */
  constructor(secret: Uint8Array, prologue: Uint8Array, provider: Pick<Crypto, "x25519" | "aead"> = {}) {
    this.#secret = secret;
    this.#provider = provider;
    this.#publicKey = provider.x25519?.(secret, BASE_POINT) ?? x25519PublicKey(secret);
    // The name has exactly 32 bytes, so it is the first hash itself (section 5.2).
    this.#hash = utf8FromText(PROTOCOL_NAME);
    this.#chainingKey = this.#hash;
    this.#mixHash(prologue);
  }

  /** Writes the initiator's message (`e`) or the responder's message (`e, ee`). */
  write(payload: Uint8Array = new Uint8Array()): Uint8Array {
    this.#mixHash(this.#publicKey);
    this.#mixSharedKey();
    const sealed = this.#cipher?.encrypt(payload, this.#hash) ?? payload;
    this.#mixHash(sealed);
    return concatBytes(this.#publicKey, sealed);
  }

  /** Reads the other side's message and returns its payload. Throws NoiseError. */
  read(message: Uint8Array): Uint8Array {
    if (message.length < KEY_BYTES) throw new NoiseError("a handshake message is too short");
    this.#theirs = message.slice(0, KEY_BYTES);
    this.#mixHash(this.#theirs);
    // The responder mixes the shared key when it answers, since `ee` belongs to the second message.
    if (this.#hasWritten) this.#mixSharedKey();
    const sealed = message.slice(KEY_BYTES);
    const payload = this.#cipher?.decrypt(sealed, this.#hash) ?? sealed;
    this.#mixHash(sealed);
    return payload;
  }

  /** Ends the handshake (`Split`). */
  split(isInitiator: boolean): NoiseSession {
    const [first, second] = this.#derive(new Uint8Array());
    const toResponder = new CipherState(first, this.#provider);
    const toInitiator = new CipherState(second, this.#provider);
    return {
      sending: isInitiator ? toResponder : toInitiator,
      receiving: isInitiator ? toInitiator : toResponder,
      handshakeHash: this.#hash,
    };
  }

  #hasWritten = false;

  #mixHash(data: Uint8Array): void {
    this.#hash = sha256(concatBytes(this.#hash, data));
  }

  #mixSharedKey(): void {
    this.#hasWritten = true;
    if (this.#theirs === undefined) return;
    const shared = this.#provider.x25519?.(this.#secret, this.#theirs) ?? x25519(this.#secret, this.#theirs);
    if (shared === undefined) throw new NoiseError("the other side's key is invalid");
    const [chainingKey, key] = this.#derive(shared);
    this.#chainingKey = chainingKey;
    this.#cipher = new CipherState(key);
  }

  /** HKDF with two outputs (section 4.3). */
  #derive(input: Uint8Array): readonly [Uint8Array, Uint8Array] {
    const key = hmacSha256(this.#chainingKey, input);
    const first = hmacSha256(key, Uint8Array.of(1));
    return [first, hmacSha256(key, concatBytes(first, Uint8Array.of(2)))];
  }
}
