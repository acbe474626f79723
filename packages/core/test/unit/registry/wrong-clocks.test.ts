import { crypto, identityOf, licenseOf, NOW, operatorOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../src/base/time.ts";
import { operatorKeyFrom } from "../../../src/identity/identity.ts";
import { follow } from "../../../src/registry/proven-time.ts";
import { recordKey, type SignedRecord } from "../../../src/registry/record.ts";
import { admitPeer, createClient, type Decider, revoke, rotateKey } from "../../../src/trust/sign-decision.ts";

const YEAR_MS = 365 * DAY_MS;
const founder = operatorOf("bob");
const admin = operatorOf("admin");
const alice = identityOf("alice");
const by = (operator: typeof founder, now: number, after?: number): Decider => ({
  crypto,
  operator,
  customerId: licenseOf().customer_id,
  now,
  after,
});
const decide = (peer: TestPeer, now: number, ...records: SignedRecord[]) =>
  peer.handle({ type: "decide", records }, now).rejection;

/** Starts the peer with the given clock, and runs it. */
function run(peer: TestPeer, wall: number, forMs: number): void {
  peer.restart(wall);
  for (let step = 0; step <= 20; step += 1) peer.handle({ type: "wake" }, wall + (step * forMs) / 20);
}

describe("a peer without a link", () => {
  const note = recordOf(alice, "app.note", "x", { body: {} });
  const lonePeer = () => {
    const bob = new TestPeer("bob", { records: [admitPeer(by(founder, NOW), alice.peerId), note] });
    bob.bootstrap();
    return bob;
  };

  it.each([-3 * HOUR_MS, -YEAR_MS, -NOW, 3 * HOUR_MS, 20 * YEAR_MS])(
    "keeps all for 29 days with a clock that is %i ms off",
    (offMs) => {
      const bob = lonePeer();
      const before = bob.node.registry.size;
      run(bob, NOW + offMs, 29 * DAY_MS);
      expect([bob.node.registry.size, bob.stored.size]).toEqual([before, before]);
    },
  );

  it("erases an expired record once it has run for 30 days, in any number of runs", () => {
    const bob = lonePeer();
    for (let week = 0; week < 5; week += 1) run(bob, NOW + week * 20 * DAY_MS, 7 * DAY_MS);
    expect(bob.stored.has(recordKey(note))).toBe(false);
  });

  it("reports a clock that has fallen back since the last run, until it is set", () => {
    const bob = lonePeer();
    run(bob, NOW + 2 * DAY_MS, MINUTE_MS);
    expect(bob.node.cluster.clockSkewMs).toBeUndefined();
    const wall = NOW + 2 * DAY_MS - 3 * HOUR_MS;
    run(bob, wall, MINUTE_MS);
    expect(bob.node.cluster.clockSkewMs).toBe(3 * HOUR_MS);
    bob.handle({ type: "wake" }, { wall: wall + 3 * HOUR_MS + 2 * MINUTE_MS, monotonic: wall + 2 * MINUTE_MS });
    expect(bob.node.cluster.clockSkewMs).toBeUndefined();
  });

  it("does not suspend its license because it starts with a clock far ahead", () => {
    const bob = lonePeer();
    run(bob, NOW + 20 * YEAR_MS, MINUTE_MS);
    expect(bob.node.cluster.licenseState).toBe("valid");
  });

  it("has a valid license again soon after such a clock is set", () => {
    const bob = lonePeer();
    run(bob, NOW + 20 * YEAR_MS, DAY_MS);
    expect(bob.node.cluster.licenseState).not.toBe("valid");
    run(bob, NOW + DAY_MS, MINUTE_MS);
    expect(bob.node.cluster.licenseState).toBe("valid");
  });
});

describe("a clock that is behind a client's decisions", () => {
  const earlier = NOW - 3 * HOUR_MS;
  const afterRevocation = () => {
    const bob = new TestPeer("bob");
    decide(bob, NOW, createClient(by(founder, NOW), admin, ["admin"]), admitPeer(by(founder, NOW), alice.peerId));
    expect(decide(bob, NOW, revoke(by(admin, NOW), alice.peerId, "stolen"))).toBeUndefined();
    bob.restart(earlier);
    return bob;
  };
  const nextKey = operatorKeyFrom(crypto, "the next secret", { clientId: admin.clientId });

  it.each([
    ["revocation", (after?: number) => revoke(by(founder, earlier, after), admin.clientId, "gone")],
    ["rotation", (after?: number) => rotateKey(by(admin, earlier, after), nextKey, [admin.keyId], 0)],
  ])("does not undo them by its %s", (_, end) => {
    const bob = afterRevocation();
    expect(decide(bob, earlier, end())?.message).toMatch(/would void decisions/);
    expect(decide(bob, earlier, end(bob.node.cluster.decidedUntil(admin.clientId)))).toBeUndefined();
    expect(bob.node.cluster.clients.key(admin.keyId)?.opensUntil).toBe(0);
    expect(bob.node.peers.get(alice.peerId)?.standing).toBe("revoked");
  });

  it("voids them if the operator names an instant before them", () => {
    const bob = afterRevocation();
    expect(decide(bob, earlier, revoke(by(founder, earlier), admin.clientId, "stolen", earlier))).toBeUndefined();
    expect(bob.node.peers.isMember(alice.peerId)).toBe(true);
  });

  it("does not let a replaced key in again whose last day is over", () => {
    const bob = afterRevocation();
    bob.restart(NOW);
    decide(bob, NOW + 1, rotateKey(by(admin, NOW + 1), nextKey, [admin.keyId]));
    expect(bob.node.cluster.clients.key(admin.keyId)?.opensUntil).toBe(NOW + 1 + DAY_MS);
    run(bob, NOW + 2 * DAY_MS, MINUTE_MS);
    bob.restart(NOW + HOUR_MS);
    expect(bob.node.cluster.clients.key(admin.keyId)?.opensUntil).toBe(0);
  });
});

it("the proven time adopts a differing clock after its patience, without that clock's later leaps", () => {
  const waiting = follow({ at: 0 }, YEAR_MS, 0, DAY_MS);
  expect(follow(waiting, YEAR_MS + HOUR_MS, HOUR_MS, DAY_MS).at).toBe(HOUR_MS);
  expect(follow(waiting, 9 * YEAR_MS, DAY_MS, DAY_MS)).toEqual({ at: YEAR_MS + DAY_MS });
  expect(follow(waiting, 10 * DAY_MS, DAY_MS, DAY_MS).at).toBe(DAY_MS);
});
