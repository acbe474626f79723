import { createTestCrypto } from "@arctic/testkit/core/crypto.ts";
import { crypto, identityOf, NOW } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import {
  createId,
  doesIdCommitToKey,
  fingerprintOf,
  isId,
  mintedAt,
  peerIdFromKey,
  ulidOf,
} from "../../../src/identity/id.ts";
import { createIdentity } from "../../../src/identity/identity.ts";

describe("ids", () => {
  it("an id contains its creation time and sorts by it", () => {
    const drawn = createTestCrypto("ids");
    const older = createId("svc", drawn, NOW);
    const newer = createId("svc", drawn, NOW + 1);
    expect(isId("svc", older)).toBe(true);
    expect(mintedAt(older)).toBe(NOW);
    expect(ulidOf(older) < ulidOf(newer)).toBe(true);
  });
  it("an id holds any time of 48 bits, and no other", () => {
    const ones = { randomBytes: (length: number) => new Uint8Array(length).fill(255) };
    expect(createId("svc", ones, 0)).toBe("svc_0000000000ZZZZZZZZZZZZZZZZ");
    expect(createId("svc", ones, 2 ** 48 - 1)).toBe("svc_7ZZZZZZZZZZZZZZZZZZZZZZZZZ");
    for (const at of [-1, 2 ** 48, Number.NaN]) expect(() => createId("svc", ones, at)).toThrow(/time/i);
    for (const id of ["", "svc_8ZZZZZZZZZZZZZZZZZZZZZZZZZ"]) expect(() => mintedAt(id)).toThrow(/Malformed ULID/);
  });
  it("a peer id commits to its key: a change of either gives another id", () => {
    const alice = identityOf("alice");
    const bob = identityOf("bob");
    expect(doesIdCommitToKey(crypto, alice.peerId, alice.publicKey)).toBe(true);
    expect(doesIdCommitToKey(crypto, alice.peerId, bob.publicKey)).toBe(false);
    expect(doesIdCommitToKey(crypto, bob.peerId, alice.publicKey)).toBe(false);
  });
  it("each of the 80 bits counts", () => {
    const { peerId, publicKey } = identityOf("alice");
    for (let index = 1; index <= 16; index += 1) {
      const at = peerId.length - index;
      const other = peerId.charAt(at) === "0" ? "1" : "0";
      const changed = `${peerId.slice(0, at)}${other}${peerId.slice(at + 1)}` as typeof peerId;
      expect(doesIdCommitToKey(crypto, changed, publicKey)).toBe(false);
    }
  });
  it("all ids of one key have the same fingerprint", () => {
    const { publicKey } = identityOf("alice");
    const first = peerIdFromKey(crypto, publicKey, 0);
    const second = peerIdFromKey(crypto, publicKey, NOW);
    expect(first).not.toBe(second);
    expect(fingerprintOf(first)).toBe(fingerprintOf(second));
  });
  it("only the canonical form is an id", () => {
    const { peerId } = identityOf("alice");
    const ulid = ulidOf(peerId);
    expect(isId("peer", peerId)).toBe(true);
    for (const text of [
      peerId.toLowerCase(),
      `peer_${ulid.toLowerCase()}`,
      `clu_${ulid}`,
      ulid,
      `${peerId}0`,
      `${peerId}\n`,
      ` ${peerId}`,
      peerId.slice(0, -1),
      `peer_8${ulid.slice(1)}`,
      `peer_Z${ulid.slice(1)}`,
      `peer_${ulid.slice(0, -1)}I`,
      `peer_${ulid.slice(0, -1)}-`,
      7,
      null,
      undefined,
      [peerId],
    ])
      expect(isId("peer", text)).toBe(false);
  });
  it("a new identity has the id of its key, and its secret key fits the public one", () => {
    const made = createIdentity(createTestCrypto("identity"), NOW);
    expect(made.peerId).toBe(peerIdFromKey(crypto, made.publicKey, NOW));
    expect(crypto.publicKeyOf(made.secretKey)).toEqual(made.publicKey);
  });
});
