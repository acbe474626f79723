import { by, CUSTOMER, crypto, identityOf, NOW, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import type { Crypto } from "../../../src/crypto/crypto.ts";
import { encodeMessage } from "../../../src/gossip/message.ts";
import { SignatureChecks, type SignatureChecksOptions } from "../../../src/host/signature-checks.ts";
import { issueRecord, nextVersion, type SignedRecord } from "../../../src/registry/record.ts";
import { createClient } from "../../../src/trust/sign-decision.ts";

/** Signature checks that each take two milliseconds on a fake clock. */
function slowChecks(options: Partial<SignatureChecksOptions> = {}) {
  let now = 0;
  /** The number of checks in each slice between two pauses. */
  const slices = [0];
  const took = <A extends readonly unknown[]>(check: (...args: A) => boolean) => {
    return (...args: A) => {
      now += 2;
      slices.push((slices.pop() ?? 0) + 1);
      return check(...args);
    };
  };
  const slow: Crypto = {
    ...crypto,
    verify: took((...args) => crypto.verify(...args)),
    isTorsionFree: took((key) => crypto.isTorsionFree?.(key) ?? true),
  };
  const pause = async () => void slices.push(0);
  return { checks: new SignatureChecks({ crypto: slow, elapsedMs: () => now, pause, ...options }), slices };
}

const note = (owner: string, id: string) =>
  issueRecord(
    crypto,
    identityOf(owner),
    { kind: "app.note", id, version: nextVersion(undefined, NOW), customerId: CUSTOMER },
    { body: { text: id } },
  );
const messageWith = (records: readonly SignedRecord[]) =>
  encodeMessage({ type: "push", records: records as unknown as readonly never[] });
const sum = (counts: readonly number[]) => counts.reduce((total, count) => total + count, 0);

describe("signature checks ahead of the node", () => {
  it("pause after at most three, and are not made again", async () => {
    const { checks, slices } = slowChecks();
    const notes = Array.from({ length: 50 }, (_, index) => note(`owner ${index % 10}`, `note-${index}`));
    await checks.prepareMessage(messageWith(notes), () => false);
    expect(Math.max(...slices)).toBeLessThanOrEqual(3);
    // There is one check for each note's signature, and one for each owner's key.
    expect(sum(slices)).toBe(60);
    await checks.prepareMessage(messageWith(notes), () => false);
    expect(sum(slices)).toBe(60);
  });

  it("skip records that the node already has", async () => {
    const { checks, slices } = slowChecks();
    await checks.prepareMessage(messageWith([note("ann", "one"), note("ann", "two")]), ({ id }) => id === "one");
    expect(sum(slices)).toBe(2);
  });

  it("include the consents in decisions", async () => {
    const { checks, slices } = slowChecks();
    const decision = createClient(by(operatorOf("ann"), NOW), operatorOf("ben"), ["admin"]);
    await checks.prepareConsents([decision, note("ann", "one")]);
    expect(sum(slices)).toBe(1);
  });

  it("leave signatures to the runtime, unless it cannot verify them", async () => {
    const notes = Array.from({ length: 10 }, (_, index) => note("ann", `note-${index}`));
    const { verify } = crypto;
    const beside = slowChecks({ verifyAsync: async (...signed) => verify(...signed) });
    await beside.checks.prepareMessage(messageWith(notes), () => false);
    // Only the owner's key is checked synchronously.
    expect(sum(beside.slices)).toBe(1);
    const unable = slowChecks({ verifyAsync: () => Promise.reject(new Error("not supported")) });
    await unable.checks.prepareMessage(messageWith(notes), () => false);
    expect(sum(unable.slices)).toBe(11);
  });

  it("refuse a cached signature over another text", async () => {
    const { checks } = slowChecks();
    const honest = note("ann", "one") as SignedRecord & { readonly body: object };
    await checks.prepareMessage(messageWith([honest]), () => false);
    const key = identityOf("ann").publicKey;
    const signature = new Uint8Array(Buffer.from(honest.signature, "base64url"));
    expect(checks.crypto.verify(key, new TextEncoder().encode("another text"), signature)).toBe(false);
  });

  it("stop early if a message has wrong signatures", async () => {
    const { checks, slices } = slowChecks();
    const forged = Array.from({ length: 50 }, (_, index) => ({ ...note("ann", `note-${index}`), id: "forged" }));
    await checks.prepareMessage(messageWith(forged), () => false);
    expect(sum(slices)).toBeLessThan(30);
  });
});
