/** The curve and the hash that core needs. A provider may be lenient, because core applies its strict rule first. */
export interface Crypto {
  /** Ed25519 signature (64 bytes, RFC 8032) by the 32-byte secret key. */
  sign(secretKey: Uint8Array, message: Uint8Array): Uint8Array;
  /** The cofactorless Ed25519 equation with R compared as bytes; inputs have the right lengths. Never throws. */
  verify(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean;
  /**
   * True if the point is in the prime-order subgroup. If a provider omits this method, core uses noble (about 1 ms).
   */
  isTorsionFree?(publicKey: Uint8Array): boolean;
  /**
   * The function X25519 (RFC 7748), for the channel. If a provider omits this method or returns `undefined`, core uses
   * noble, which takes several milliseconds.
   */
  x25519?(secret: Uint8Array, publicKey: Uint8Array): Uint8Array | undefined;
  /** ChaCha20-Poly1305 (RFC 8439) with this key, for the channel. Without it, core uses a slower one in JavaScript. */
  aead?(key: Uint8Array): {
    seal(nonce: Uint8Array, plain: Uint8Array, data?: Uint8Array): Uint8Array;
    /** Returns null if the message is not authentic. */
    open(nonce: Uint8Array, sealed: Uint8Array, data?: Uint8Array): Uint8Array | null;
  };
  /** The 32-byte public key of a 32-byte secret key. */
  publicKeyOf(secretKey: Uint8Array): Uint8Array;
  sha256(bytes: Uint8Array): Uint8Array;
  /** Unpredictable bytes. The simulator injects a seeded stream. */
  randomBytes(length: number): Uint8Array;
}
