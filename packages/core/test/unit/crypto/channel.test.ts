import { createPrivateKey, createPublicKey, diffieHellman, randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { nobleCrypto } from "../../../src/crypto/noble-crypto.ts";
import { NoiseError, NoiseHandshake } from "../../../src/crypto/noise.ts";
import { x25519, x25519PublicKey } from "../../../src/crypto/x25519.ts";
import { Channel } from "../../../src/host/channel.ts";

const hex = (text: string) => new Uint8Array(Buffer.from(text, "hex"));

describe("X25519", () => {
  it("computes the example of RFC 7748, section 6.1", () => {
    const alice = hex("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a");
    const bob = hex("5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb");
    const shared = hex("4a5d9d5ba4ce2de1728e3bf480350f25e07e21c947d19e3376f09b3c1e161742");
    expect(x25519PublicKey(alice)).toEqual(hex("8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a"));
    expect(x25519(alice, x25519PublicKey(bob))).toEqual(shared);
    expect(x25519(bob, x25519PublicKey(alice))).toEqual(shared);
  });

  it("agrees with OpenSSL about random keys", () => {
    const pkcs8 = (secret: Uint8Array) =>
      createPrivateKey({
        key: Buffer.concat([hex("302e020100300506032b656e04220420"), secret]),
        format: "der",
        type: "pkcs8",
      });
    for (let round = 0; round < 20; round += 1) {
      const ours = randomBytes(32);
      const theirs = randomBytes(32);
      const publicKey = createPublicKey(pkcs8(theirs));
      const raw = publicKey.export({ format: "der", type: "spki" }).subarray(-32);
      expect(x25519(ours, new Uint8Array(raw))).toEqual(
        new Uint8Array(diffieHellman({ privateKey: pkcs8(ours), publicKey })),
      );
    }
  });

  it("refuses public keys of small order", () => {
    const [zero, one, minusOne] = [0n, 1n, 2n ** 255n - 20n].map((u) =>
      Uint8Array.from({ length: 32 }, (_, at) => Number((u >> BigInt(8 * at)) & 255n)),
    );
    for (const key of [zero, one, minusOne]) expect(x25519(randomBytes(32), key as Uint8Array)).toBeUndefined();
  });
});

describe("the Noise handshake", () => {
  /** From the cacophony test vectors, which Noise libraries share. */
  const vector = {
    prologue: "4a6f686e2047616c74",
    initiator: "893e28b9dc6ca8d611ab664754b8ceb7bac5117349a4439a6b0569da977c464a",
    responder: "bbdb4cdbd309f1a1f2e1456967fe288cadd6f712d65dc7b7793d5e63da6b375b",
    hash: "9223fec1b892ec9d0dc2fb3bbeb261f170d1ea679f9c44ccf34aa131b4f5d97e",
    messages: [
      [
        "4c756477696720766f6e204d69736573",
        "ca35def5ae56cec33dc2036731ab14896bc4c75dbb07a61f879f8e3afa4c79444c756477696720766f6e204d69736573",
      ],
      [
        "4d757272617920526f746862617264",
        "95ebc60d2b1fa672c1f46a8aa265ef51bfe38e7ccb39ec5be34069f144808843a0ff96bdf86b579ef7dbf94e812a7470b903c20a85a87e3a1fe863264ae547",
      ],
      ["462e20412e20486179656b", "eb1a3e3d80c1792b1bb9cb0e1382f8d8322bfb1ca7c4c8517bb686"],
      ["4361726c204d656e676572", "c781b198d2a974eb1da2c7d518c000cf6396de87ca540963c03713"],
      ["4a65616e2d426170746973746520536179", "c77048eb6919fdfe8fe45842bfc5b8d1ff50d1e20c717453ccdfe6176d805b996d"],
      [
        "457567656e2042f6686d20766f6e2042617765726b",
        "61834d7069dcfb7a1adf8d5ac910f83fa04c73a67789895c6f5f995c5db2ce88e49b124178",
      ],
    ].map(([plain = "", sealed = ""]) => ({ plain: hex(plain), sealed: hex(sealed) })),
  };

  it("writes every byte of the published example", () => {
    const initiator = new NoiseHandshake(hex(vector.initiator), hex(vector.prologue));
    const responder = new NoiseHandshake(hex(vector.responder), hex(vector.prologue));
    const [first, second, ...later] = vector.messages;
    expect(initiator.write(first?.plain)).toEqual(first?.sealed);
    expect(responder.read(first?.sealed as Uint8Array)).toEqual(first?.plain);
    expect(responder.write(second?.plain)).toEqual(second?.sealed);
    expect(initiator.read(second?.sealed as Uint8Array)).toEqual(second?.plain);
    const near = initiator.split(true);
    const far = responder.split(false);
    expect(near.handshakeHash).toEqual(hex(vector.hash));
    expect(far.handshakeHash).toEqual(hex(vector.hash));
    for (const [at, { plain, sealed }] of later.entries()) {
      const [from, to] = at % 2 === 0 ? [near, far] : [far, near];
      expect(from.sending.encrypt(plain)).toEqual(sealed);
      expect(to.receiving.decrypt(sealed)).toEqual(plain);
    }
  });
});

describe("a channel", () => {
  function opened() {
    const near = new Channel(nobleCrypto, "initiator");
    const far = new Channel(nobleCrypto, "responder");
    const back = far.receive(near.greeting as Uint8Array);
    const here = near.receive(back.answer as Uint8Array);
    return { near, far, bindings: [here.binding, back.binding] };
  }
  const passed = (to: Channel, messages: readonly Uint8Array[]) => messages.map((one) => to.receive(one).text).at(-1);

  it("has one binding at both ends, and another one each time", () => {
    const { bindings } = opened();
    expect(bindings[0]).toHaveLength(32);
    expect(bindings[0]).toEqual(bindings[1]);
    expect(opened().bindings[0]).not.toEqual(bindings[0]);
  });

  it("carries short, empty and long texts both ways", () => {
    const { near, far } = opened();
    for (const text of ["hello ü", "", "x".repeat(200_000)]) {
      expect(passed(far, near.seal(text))).toBe(text);
      expect(passed(near, far.seal(text))).toBe(text);
    }
  });

  it("refuses a message that was changed, repeated or left out", () => {
    const changed = opened();
    const [message] = changed.near.seal("hello");
    expect(() => changed.far.receive((message as Uint8Array).with(0, 1 ^ ((message as Uint8Array)[0] ?? 0)))).toThrow(
      NoiseError,
    );
    const repeated = opened();
    const [once] = repeated.near.seal("hello");
    repeated.far.receive(once as Uint8Array);
    expect(() => repeated.far.receive(once as Uint8Array)).toThrow(NoiseError);
    const lost = opened();
    lost.near.seal("lost");
    expect(() => lost.far.receive(lost.near.seal("next")[0] as Uint8Array)).toThrow(NoiseError);
  });

  it("refuses texts over the limit of a frame", () => {
    const { near, far } = opened();
    expect(() => passed(far, near.seal("x".repeat(1_200_000)))).toThrow("too long");
  });
});
