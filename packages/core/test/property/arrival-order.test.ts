import { by, identityOf, NOW, operatorOf, peerBody, recordOf } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { HOUR_MS, MINUTE_MS } from "../../src/base/time.ts";
import type { SignedRecord } from "../../src/registry/record.ts";
import { admitPeer, createClient, revoke, rotateKey } from "../../src/trust/sign-decision.ts";
import { memberLink } from "../support/member-link.ts";

const alice = identityOf("alice");
const others = ["carol", "dave", "erin"].map((name) => identityOf(name));
const everyone = [alice, ...others];
const founder = operatorOf("bob");
const ann = operatorOf("ann");
const ben = operatorOf("ben");
const annsSecond = operatorOf("ann's second", ann.clientId);
const bensSecond = operatorOf("ben's second", ben.clientId);
const keys = [founder, ann, annsSecond, ben, bensSecond];
/** The context for a decision that `key` signs `minute` minutes after the cluster was founded. */
const at = (key: typeof ann, minute: number) => by(key, NOW - HOUR_MS + minute * MINUTE_MS);

/** Decisions by three operators about each other and about peers: authorised and unauthorised, early and late. */
const decisions: readonly SignedRecord[] = [
  createClient(at(founder, 1), ann, ["admin"]),
  createClient(at(ann, 2), ben, ["credentials.write", "peers.write"]),
  createClient(at(founder, 30), ben, ["peers.write"]),
  createClient(at(ben, 3), ann, ["admin"]),
  rotateKey(at(ann, 10), annsSecond, [ann.keyId], 5 * MINUTE_MS),
  rotateKey(at(ben, 10), bensSecond, [ben.keyId], 0),
  rotateKey(at(founder, 20), bensSecond, [ben.keyId], 0),
  ...keys.flatMap((key) => [
    ...others.map(({ peerId }) => admitPeer(at(key, 8), peerId)),
    ...others.map(({ peerId }) => admitPeer(at(key, 25), peerId)),
    revoke(at(key, 28), others[0]?.peerId ?? alice.peerId, "early"),
    revoke(at(key, 40), others[1]?.peerId ?? alice.peerId, "late"),
    revoke(at(key, 35), ann.clientId, "thief", NOW - HOUR_MS + 9 * MINUTE_MS),
    revoke(at(key, 36), ben.clientId, "gone"),
  ]),
];

/** Records that peers might write, including records about matters that they have no authority over. */
const own: readonly SignedRecord[] = [
  ...everyone.flatMap((owner) => [
    recordOf(owner, "peer", owner.peerId, { body: peerBody("x") }),
    recordOf(owner, "app.note", "n", { body: { text: "a" } }),
    recordOf(owner, "app.note", "n", { body: { text: "b" } }),
    recordOf(owner, "app.note", "n", { body: { text: "c" } }, { at: NOW - HOUR_MS / 2 }),
    recordOf(owner, "app.note", "n", { deleted: true }, { at: NOW - 2 * HOUR_MS }),
    recordOf(owner, "app.note!", "n", { body: {} }),
    ...others.flatMap(({ peerId }) => [
      recordOf(owner, "admission", peerId, { body: { admitted_at: "2026-01-15T12:00:00Z" } }),
      recordOf(owner, "revocation", peerId, { body: { reason: "", revoked_at: "2026-01-15T12:00:00Z" } }),
    ]),
  ]),
];
const leavings = others.map((owner) => recordOf(owner, "peer", owner.peerId, { deleted: true }));
const universe = [...decisions, ...own, ...leavings];

const someOf = (records: readonly SignedRecord[], maxLength: number) =>
  fc
    .shuffledSubarray([...records.keys()], { minLength: 1, maxLength })
    .map((picked) => picked.flatMap((index) => records[index] ?? []));

/** Returns a peer that has received each record in a separate frame, repeatedly, so that its registry has settled. */
function shown(records: readonly SignedRecord[]) {
  const { bob, link } = memberLink();
  for (let round = 0; round < 5; round += 1)
    for (const record of records) {
      // Advance the clock, because the peer counts faults per minute and most of these frames contain a fault.
      link.now += MINUTE_MS / 10;
      link.push(record);
    }
  return bob;
}

const trustOf = ({ node }: ReturnType<typeof shown>) => ({
  peers: node.peers.list().map(({ peerId, standing }) => `${peerId} ${standing}`),
  clients: [...node.cluster.clients.all()].map((client) => JSON.stringify(client)).sort(),
});

function heldAfter(records: readonly SignedRecord[]) {
  const bob = shown(records);
  return {
    records: [...bob.node.registry.all()].map((record) => JSON.stringify(record)).sort(),
    stored: [...bob.stored.values()].map((record) => JSON.stringify(record)).sort(),
    hashes: bob.node.registry.hashes,
    ...trustOf(bob),
  };
}

describe("a peer's registry", () => {
  it("depends on the records that it received, never on their order, and matches its disk", async () => {
    await fc.assert(
      fc.property(someOf(universe, 24), (records) => {
        const one = heldAfter(records);
        expect(heldAfter(records.toReversed())).toEqual(one);
        expect(one.stored).toEqual(one.records);
      }),
      { numRuns: 120 },
    );
  });
  it("is the same if all records came in one frame", async () => {
    await fc.assert(
      fc.property(someOf(universe, 24), (records) => {
        const { bob, link } = memberLink();
        for (let round = 0; round < 4; round += 1) link.push(...records);
        expect(bob.node.registry.hashes).toEqual(heldAfter(records).hashes);
      }),
      { numRuns: 80 },
    );
  });
  it("is the same after a restart", async () => {
    await fc.assert(
      fc.property(someOf(universe, 24), (records) => {
        const bob = shown(records);
        const hashes = bob.node.registry.hashes;
        const trust = trustOf(bob);
        bob.restart(NOW);
        expect(bob.node.registry.hashes).toEqual(hashes);
        expect(trustOf(bob)).toEqual(trust);
      }),
      { numRuns: 60 },
    );
  });
});

describe("members and operators", () => {
  it("follow from operators' decisions alone, whatever peers write", async () => {
    await fc.assert(
      fc.property(someOf(decisions, 20), someOf(own, 30), (decided, written) => {
        expect(trustOf(shown([...written, ...decided, ...written]))).toEqual(trustOf(shown(decided)));
      }),
      { numRuns: 80 },
    );
  });
});
