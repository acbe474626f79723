import { hash } from "node:crypto";
import { nobleCrypto, operatorKeyFrom, verifySignature } from "@arctic/core";
import { Channel } from "@arctic/core/channel";
import { BASE, encode, L, littleEndianOf, multiply, numberOf } from "@arctic/testkit/core/edwards.ts";
import { expect, test } from "vitest";
import { serverCrypto, serverCryptoFor } from "../../src/platforms/server-crypto.ts";

test("the runtime's X25519 opens a channel with a page's", () => {
  expect(serverCrypto.x25519?.(serverCrypto.randomBytes(32), new Uint8Array(32).fill(9))).toHaveLength(32);
  const [server, page] = [new Channel(serverCrypto, "initiator"), new Channel(nobleCrypto, "responder")];
  const { answer, binding } = page.receive(server.greeting as Uint8Array);
  expect(server.receive(answer as Uint8Array).binding).toEqual(binding);
});

test("a key of small order opens no channel", () => {
  expect(() => new Channel(serverCrypto, "responder").receive(new Uint8Array(32))).toThrow("key is invalid");
});

test("small draws of random bytes do not repeat", () => {
  const draws = Array.from({ length: 600 }, () => serverCrypto.randomBytes(4).join());
  expect(new Set(draws).size).toBeGreaterThan(597);
});

const own = operatorKeyFrom(serverCrypto, "the secret of this node", { now: 0 });
const other = operatorKeyFrom(serverCrypto, "the secret of another node", { now: 0 });
const message = new TextEncoder().encode("a record");
const accepts = (publicKey: Uint8Array, signed: Uint8Array, signature: Uint8Array) =>
  verifySignature(publicKey, signed, signature, serverCryptoFor(own));

test("a node accepts a signature only for the key that made it, whether or not the node holds that key", () => {
  for (const signer of [own, other])
    for (const named of [own, other])
      expect(accepts(named.publicKey, message, nobleCrypto.sign(signer.secretKey, message))).toBe(signer === named);
});

test("a node refuses a damaged signature or message of its own key", () => {
  const signature = serverCrypto.sign(own.secretKey, message);
  const damaged = (bytes: Uint8Array) => Array.from(bytes, (byte, at) => bytes.with(at, byte ^ 1));
  for (const one of damaged(signature)) expect(accepts(own.publicKey, message, one)).toBe(false);
  for (const one of damaged(message)) expect(accepts(own.publicKey, one, signature)).toBe(false);
  expect(accepts(own.publicKey, message, signature.subarray(1))).toBe(false);
});

test("a node accepts a signature of its own key that has another nonce", () => {
  const hash512 = (...parts: Uint8Array[]) => hash("sha512", Buffer.concat(parts), "buffer");
  const scalar = (numberOf(hash512(own.secretKey).subarray(0, 32)) & (2n ** 254n - 8n)) | (2n ** 254n);
  const nonce = 12_345n;
  const r = encode(multiply(BASE, nonce));
  const s = (nonce + numberOf(hash512(r, own.publicKey, message)) * scalar) % L;
  expect(accepts(own.publicKey, message, Uint8Array.of(...r, ...littleEndianOf(s)))).toBe(true);
});
