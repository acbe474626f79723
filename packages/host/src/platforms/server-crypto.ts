/** The cryptography of Node, Bun and Deno. */
import * as nodeCrypto from "node:crypto";
import { type Crypto, cryptoFromNode, type OperatorKey } from "@arctic/core";

/** The DER headers of raw X25519 keys (RFC 8410). */
const PKCS8 = Buffer.from("302e020100300506032b656e04220420", "hex");
const SPKI = Buffer.from("302a300506032b656e032100", "hex");
/** Core draws four bytes for each random choice, and a call of the generator costs more than a thousand bytes do. */
const POOL = { bytes: 1_024, upTo: 4 } as const;

const CIPHER = "chacha20-poly1305";
const TAG_BYTES = 16;
/** Only Node has this cipher in all versions, unless it runs in FIPS mode. */
const hasCipher = !("Bun" in globalThis || "Deno" in globalThis) && nodeCrypto.getCiphers().includes(CIPHER);

const native = cryptoFromNode(nodeCrypto as never);
let pool = new Uint8Array();

export const serverCrypto: Crypto = { ...native, x25519, randomBytes, ...(hasCipher && { aead }) };

/**
 * Returns a provider that checks this key's signatures by signing again: Ed25519 is deterministic (RFC 8032 section 5.1.6), and
 * signing is cheaper than verifying. All nodes with one secret sign their shared values with one key.
 *
 * The provider accepts the same signatures as `serverCrypto`. It still verifies a signature that differs from its own, because
 * another holder of the key may have chosen another nonce.
 */
export function serverCryptoFor(own: OperatorKey): Crypto {
  return {
    ...serverCrypto,
    verify(publicKey, message, signature) {
      const isOwnKey = Buffer.compare(publicKey, own.publicKey) === 0;
      // The sender chooses the message, so the time of the comparison must not reveal the valid signature.
      if (isOwnKey && nodeCrypto.timingSafeEqual(native.sign(own.secretKey, message), signature)) return true;
      return native.verify(publicKey, message, signature);
    },
  };
}

function aead(key: Uint8Array): ReturnType<NonNullable<Crypto["aead"]>> {
  const options = { authTagLength: TAG_BYTES };
  return {
    seal(nonce, plain, data) {
      const cipher = nodeCrypto.createCipheriv(CIPHER, key, nonce, options);
      if (data !== undefined) cipher.setAAD(data, { plaintextLength: plain.length });
      // A small Buffer shares its memory with others, and a MessagePort would send all of it.
      return new Uint8Array(Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]));
    },
    open(nonce, sealed, data) {
      try {
        const decipher = nodeCrypto.createDecipheriv(CIPHER, key, nonce, options);
        if (data !== undefined) decipher.setAAD(data, { plaintextLength: sealed.length - TAG_BYTES });
        const plain = decipher.setAuthTag(sealed.subarray(-TAG_BYTES)).update(sealed.subarray(0, -TAG_BYTES));
        decipher.final();
        return plain;
      } catch {
        return null;
      }
    },
  };
}

function x25519(secret: Uint8Array, publicKey: Uint8Array): Uint8Array | undefined {
  try {
    const shared = nodeCrypto.diffieHellman({
      privateKey: nodeCrypto.createPrivateKey({ key: Buffer.concat([PKCS8, secret]), format: "der", type: "pkcs8" }),
      publicKey: nodeCrypto.createPublicKey({ key: Buffer.concat([SPKI, publicKey]), format: "der", type: "spki" }),
    });
    // Not every runtime refuses a public key of small order (RFC 7748 section 6.1).
    return shared.some((byte) => byte !== 0) ? new Uint8Array(shared) : undefined;
  } catch {
    return undefined;
  }
}

function randomBytes(length: number): Uint8Array {
  if (length > POOL.upTo) return native.randomBytes(length);
  if (pool.length < length) pool = new Uint8Array(native.randomBytes(POOL.bytes));
  const bytes = pool.slice(0, length);
  pool = pool.subarray(length);
  return bytes;
}
