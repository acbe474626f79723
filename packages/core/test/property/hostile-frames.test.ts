import { crypto, identityOf, licenseOf, NOW } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { checkRecordProof } from "../../src/registry/record.ts";
import { memberLink } from "../support/member-link.ts";
import { clusterOf } from "../support/world.ts";

/** Frames exchanged by honest peers, covering every type that a cluster sends unprompted. */
const honest = (() => {
  const { network, alice, bob } = clusterOf({
    alice: {},
    bob: {},
    carol: { license: licenseOf({ issued_at: "2026-01-14T00:00:00.000Z" }) },
  });
  network.feed(alice, { type: "call", peer: bob.id, call: "c", body: "{}" });
  network.advance(120_000);
  const byType = new Map(network.frames.map(({ text }) => [(JSON.parse(text) as { type: string }).type, text]));
  return [...byType.values()];
})();

const junk = fc.oneof(
  fc.constantFrom<unknown>(null, true, -1, 0, 2 ** 53 - 1, "", "x", [], {}, [[]], "A".repeat(43), "A".repeat(86)),
  fc.jsonValue({ maxDepth: 3 }) as fc.Arbitrary<unknown>,
);

/** An honest frame in which one nested value is replaced or removed. */
const mutated = fc
  .tuple(fc.constantFrom(...honest), fc.nat(10_000), fc.option(junk, { nil: undefined }))
  .map(([frame, seed, value]) => JSON.stringify(withChange(JSON.parse(frame), seed, value)));

/** An honest frame in which some characters are replaced. */
const garbled = fc
  .tuple(
    fc.constantFrom(...honest),
    fc.array(fc.tuple(fc.nat(5000), fc.string({ unit: "binary", maxLength: 2 })), { minLength: 1, maxLength: 4 }),
  )
  .map(([frame, edits]) =>
    edits.reduce(
      (text, [at, put]) => text.slice(0, at % text.length) + put + text.slice((at % text.length) + 1),
      frame,
    ),
  );

const frames = fc.array(
  fc.oneof({ weight: 5, arbitrary: mutated }, { weight: 3, arbitrary: garbled }, fc.constantFrom(...honest)),
  { maxLength: 12 },
);

function expectOnlySigned(peer: TestPeer): void {
  for (const record of peer.node.registry.all()) expect(checkRecordProof(crypto, record).ok).toBe(true);
  for (const record of peer.stored.values()) expect(checkRecordProof(crypto, record).ok).toBe(true);
}

describe("hostile frames", () => {
  it("from a member throw nothing and apply nothing unsigned, and the node still works", async () => {
    await fc.assert(
      fc.property(frames, (texts) => {
        const { bob, link } = memberLink();
        for (const text of texts) link.sayText(text);
        expectOnlySigned(bob);
        link.wake(NOW + 60_000);
        expect(bob.bootstrap(NOW + 60_000).rejection).toBeUndefined();
      }),
      { numRuns: 150 },
    );
  });
  it("from a stranger throw nothing, apply nothing and reveal no records", async () => {
    await fc.assert(
      fc.property(frames, (texts) => {
        const { bob } = memberLink();
        const before = bob.node.registry.hashes;
        const link = new RawLink(bob);
        for (const text of texts) link.sayText(text);
        expect(bob.node.registry.hashes).toEqual(before);
        expect(link.heard.every(({ type }) => type === "refusal" || type === "welcome")).toBe(true);
      }),
      { numRuns: 150 },
    );
  });
  it("from a guest throw nothing, apply nothing and reveal no records", async () => {
    await fc.assert(
      fc.property(frames, (texts) => {
        const { bob } = memberLink();
        const before = bob.node.registry.hashes;
        const link = new RawLink(bob);
        expect(link.handshake(identityOf("guest"))).toBe(true);
        for (const text of texts) link.sayText(text);
        link.wake(NOW + 30_000);
        expect(bob.node.registry.hashes).toEqual(before);
        const told = new Set(link.heard.map(({ type }) => type));
        for (const type of ["welcome", "license", "guest", "ping", "pong"] as const) told.delete(type);
        expect([...told]).toEqual([]);
      }),
      { numRuns: 80 },
    );
  });
});

/** Replaces the nested value that `seed` selects with `value`, or removes it if `value` is undefined. */
function withChange(frame: unknown, seed: number, value: unknown): unknown {
  const places: [owner: Record<string, unknown>, key: string][] = [];
  const walk = (one: unknown): void => {
    if (typeof one !== "object" || one === null) return;
    for (const key of Object.keys(one)) {
      places.push([one as Record<string, unknown>, key]);
      walk((one as Record<string, unknown>)[key]);
    }
  };
  walk(frame);
  const place = places[seed % Math.max(1, places.length)];
  if (place === undefined) return frame;
  const [owner, key] = place;
  if (value === undefined) delete owner[key];
  else owner[key] = value;
  return frame;
}
