/**
 * Invariants that embedders rely on: other peers accept every write that a node accepts, no mutable state is shared,
 * and snapshots are stable.
 */

import { CUSTOMER, crypto, identityOf, NOW, recordOf, revocationOf, versionOf } from "@arctic/testkit/core/fixtures.ts";
import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MINUTE_MS } from "../../src/base/time.ts";
import { parseJson } from "../../src/encoding/parse-json.ts";
import type { ClusterNode } from "../../src/node/contract/cluster-node.ts";
import type { Input } from "../../src/node/contract/input.ts";
import type { KindDefinition } from "../../src/registry/kind.ts";
import { type RecordBody, recordKey, type SignedRecord } from "../../src/registry/record.ts";
import { signRecord, verifyRecord } from "../../src/registry/validation.ts";
import { clusterOf, worldOf } from "../support/world.ts";

/** A kind with no rules of its own, so that only core's validation can reject a write. */
const anything: KindDefinition = {
  name: "app.anything",
  group: "others",
  retention: "window",
  isDeletable: true,
  limitPerOwner: 8,
  checkId: () => undefined,
  checkBody: () => undefined,
};
const ranked: KindDefinition = {
  ...anything,
  name: "app.ranked",
  compare: (a, b) => Number(a.body.rank) - Number(b.body.rank),
};
const kinds = [anything, ranked];

const ids = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom("a", "b", "web:1") },
  fc.constantFrom("api/v1", "", "a|b", "a b", "é", "a\n", "x".repeat(128), "x".repeat(129)),
  fc.string({ unit: "binary" }),
);
const jsonBodies = fc.dictionary(fc.string({ unit: "binary" }), fc.jsonValue({ maxDepth: 3, stringUnit: "binary" }));
const bodies = fc.oneof(
  { weight: 3, arbitrary: jsonBodies },
  fc.object({ withDate: true, withMap: true, withBigInt: true, withSparseArray: true, withNullPrototype: true }),
  fc.anything({ withTypedArray: true, withBoxedValues: true }),
  fc.integer({ min: 7700, max: 8100 }).map((length) => ({ text: "x".repeat(length) })),
  fc.constantFrom(
    { zero: -0 },
    { "\\r": 1, "\r\r": 2 },
    { toJSON: () => ({}) },
    { text: "\ud800" },
    { deep: [[[[[[[1]]]]]]] },
    JSON.parse('{ "__proto__": {} }'),
  ),
) as fc.Arbitrary<RecordBody>;
const changes: fc.Arbitrary<Input> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({ type: fc.constant("write"), kind: fc.constant(anything.name), id: ids, body: bodies }),
  },
  fc.record({
    type: fc.constant("write"),
    kind: fc.constant(ranked.name),
    id: fc.constant("a"),
    body: fc.record({ rank: fc.nat(3) }),
  }),
  fc.record({ type: fc.constant("delete"), kind: fc.constant(anything.name), id: ids }),
);

describe("a write with any id and body", () => {
  it("is refused and changes nothing, or reaches the other member exactly as the writer holds it", async () => {
    let accepted = 0;
    let refused = 0;
    const check = (inputs: readonly Input[]) => {
      const { network, alice, bob } = clusterOf({ alice: { kinds }, bob: { kinds } });
      for (const input of inputs) {
        const before = alice.node.registry.hashes;
        const { record } = network.feed(alice, input);
        if (record === undefined) {
          refused += 1;
          expect(alice.node.registry.hashes).toBe(before);
        } else {
          accepted += 1;
          expect(bob.node.registry.get(record.kind, record.owner, record.id)).toStrictEqual(record);
        }
      }
      expect(bob.node.registry.hashes).toEqual(alice.node.registry.hashes);
      expect(network.transcript.filter((line) => /refuses|closes/.test(line))).toEqual([]);
    };
    await fc.assert(fc.property(fc.array(changes, { minLength: 15, maxLength: 30 }), check), { numRuns: 20 });
    expect(Math.min(accepted, refused)).toBeGreaterThan(20);
  });

  it("passes verifyRecord if signRecord signed it", async () => {
    const owner = identityOf("owner");
    const check = (id: string, body: RecordBody) => {
      const head = { kind: anything.name, id, version: versionOf(NOW), customerId: CUSTOMER };
      const signed = signRecord(crypto, owner, head, { body });
      if (signed.ok) expect(verifyRecord(crypto, parseJson(JSON.stringify(signed.value)))).toStrictEqual(signed);
      else expect(["write_refused", "record_too_large"]).toContain(signed.rejection.code);
    };
    await fc.assert(fc.property(ids, bodies, check));
  });

  it("is refused if its body contains itself", () => {
    const body: Record<string, unknown> = {};
    for (const key of "abcdefgh") body[key] = body;
    const { rejection } = new TestPeer("alice", { kinds }).handle(writeOf("a", body), NOW);
    expect(rejection?.message).toContain("nested more than 8 deep");
  });
});

describe("records with bad ids that an earlier version stored", () => {
  it("stay readable and deletable, and do not disturb replication", () => {
    const owner = identityOf("alice");
    const badIds = [...Array.from({ length: 30 }, (_, at) => `api/v${at}`), "x".repeat(200)];
    const records = badIds.map((id) => recordOf(owner, anything.name, id, { body: { id } }));
    const roomy = [{ ...anything, limitPerOwner: 100 }];
    const { network, alice, bob } = clusterOf({ alice: { kinds: roomy, records }, bob: { kinds: roomy } });
    network.feed(alice, writeOf("web", {}));
    network.advance(15 * MINUTE_MS);
    expect(alice.node.registry.live(anything.name)).toHaveLength(badIds.length + 1);
    expect(bob.node.registry.live(anything.name).map(({ id }) => id)).toEqual(["web"]);
    expect(bob.node.registry.hashes).toEqual(alice.node.registry.hashes);
    expect(network.transcript.filter((line) => /refuses|closes/.test(line))).toEqual([]);

    expect(network.feed(alice, { type: "delete", kind: anything.name, id: "api/v0" }).rejection).toBeUndefined();
    expect(alice.stored.has(recordKey(records[0] as SignedRecord))).toBe(false);
  });
});

describe("a caller that changes", () => {
  it("a body after its write changes neither the record nor what other members receive", async () => {
    const check = (given: RecordBody) => {
      const { network, alice, bob } = clusterOf({ alice: { kinds }, bob: { kinds } });
      const body = structuredClone(given);
      network.cut(alice, bob);
      const { record } = network.feed(alice, writeOf("a", body));
      fc.pre(record !== undefined);
      const written = JSON.stringify(record);
      expect(vandalize(body)).toBeGreaterThan(0);
      expect(vandalize(record)).toBe(0);
      network.heal(alice, bob);
      network.feed(alice, { type: "sync" });
      network.advance(MINUTE_MS);
      for (const { node } of [alice, bob]) expect(JSON.stringify(node.registry.live(anything.name)[0])).toBe(written);
    };
    await fc.assert(fc.property(jsonBodies, check), { numRuns: 10 });
  });

  it("every input, step and view after their use gets the same frames and state as a careful caller", () => {
    const play = (isCareless: boolean) => {
      const { network, alice, bob, carol } = worldOf({ alice: { kinds }, bob: { kinds }, carol: { kinds } });
      const peers = [alice, bob, carol];
      if (isCareless) for (const peer of peers) makeCareless(peer.node);
      network.join(alice, bob, bob.identity.publicKey);
      network.join(alice, carol);
      network.advance(MINUTE_MS);
      network.feed(bob, writeOf("a", { list: [{ deep: 1 }] }));
      network.feed(alice, { type: "decide", records: [revocationOf(alice.operator, carol.id, network.now)] });
      network.advance(11 * MINUTE_MS);
      return { frames: network.frames.map(({ text }) => text), views: peers.map(({ node }) => viewsOf(node)) };
    };
    expect(play(true)).toEqual(play(false));
  });

  it("the identity and the stored records after the start does not change the node", () => {
    const identity = structuredClone(identityOf("alice"));
    const stored = structuredClone(recordOf(identity, anything.name, "a", { body: { list: [1] } }));
    const { node } = new TestPeer("alice", { kinds, identity, records: [stored] });
    vandalize([identity, stored]);
    const { record } = node.handle(writeOf("b", {}), { wall: NOW, monotonic: NOW });
    expect(verifyRecord(crypto, record).ok).toBe(true);
    expect(node.registry.live(anything.name).map(({ body }) => body)).toEqual([{ list: [1] }, {}]);
  });
});

describe("a snapshot", () => {
  it("keeps its identity until its data changes", async () => {
    const check = (inputs: readonly Input[]) => {
      const { network, alice, bob } = clusterOf({ alice: { kinds }, bob: { kinds } });
      for (const input of inputs) {
        const before = snapshotsOf(bob.node);
        network.feed(alice, input);
        const after = snapshotsOf(bob.node);
        for (const [at, snapshot] of after.entries())
          expect(snapshot === before[at]).toBe(JSON.stringify(snapshot) === JSON.stringify(before[at]));
      }
    };
    await fc.assert(fc.property(fc.array(changes, { minLength: 10, maxLength: 20 }), check), { numRuns: 10 });
  });

  it("of the peers changes when a link ends", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    const before = alice.node.peers.list();
    expect(alice.node.peers.get(bob.id)).toBe(before[0]);
    network.cut(alice, bob);
    expect(before[0]?.link).toBeDefined();
    expect(alice.node.peers.list()[0]?.link).toBeUndefined();
  });
});

function writeOf(id: string, body: RecordBody): Input {
  return { type: "write", kind: anything.name, id, body };
}

function snapshotsOf({ registry, peers, cluster }: ClusterNode): unknown[] {
  const lists = [anything.name, ranked.name, "peer"].map((kind) => registry.live(kind));
  return [...lists, registry.hashes, peers.list(), cluster.license, cluster.equivocations, cluster.otherLicenseHashes];
}

function viewsOf(node: ClusterNode): unknown[] {
  const { registry, peers, cluster } = node;
  return [...snapshotsOf(node), [...registry.all()], [...peers.hashes()], [...cluster.clients.all()], cluster.ending];
}

/** Wraps `handle` so that the caller overwrites all arguments and results as soon as the call returns. */
function makeCareless(node: ClusterNode): void {
  const handle = node.handle.bind(node);
  node.handle = (input, now) => {
    const given = structuredClone({ input, now });
    const step = handle(given.input, given.now);
    const copy = structuredClone(step);
    vandalize([given, step, viewsOf(node)]);
    return copy;
  };
}

/** Overwrites every part of a value that is not frozen. Returns the number of objects that it changed. */
function vandalize(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return value.fill(0).length;
  const below = Object.values(value).reduce<number>((sum, part) => sum + vandalize(part), 0);
  if (Object.isFrozen(value)) return below;
  for (const key of [...Object.keys(value), "added"]) Reflect.set(value, key, "overwritten");
  return below + 1;
}
