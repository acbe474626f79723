import {
  admissionOf,
  identityOf,
  NOW,
  operatorOf,
  recordOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { Notice } from "../../../src/node/contract/effect.ts";
import { memberLink } from "../../support/member-link.ts";
import { clusterOf } from "../../support/world.ts";

const alice = identityOf("alice");
const duplicatesOf = ({ notices }: { readonly notices: readonly Notice[] }) =>
  notices.filter(({ type }) => type === "duplicate_identity");
const write = (peer: TestPeer, name: string, now: number) =>
  peer.handle({ type: "write", kind: "service", id: serviceIdOf(name), body: serviceBody(alice.peerId) }, now);

describe("a member that reports a duplicate of this peer", () => {
  const told = () => {
    const world = memberLink();
    const boot = world.link.last("heartbeat")?.boot ?? "";
    return { ...world, boot };
  };

  it("only causes a notice: the peer keeps writing, also after a restart", () => {
    const { bob, link, boot } = told();
    link.say({ type: "duplicate", boots: [boot, "x"] });
    expect(duplicatesOf(bob)).toEqual([{ type: "duplicate_identity", reportedBy: alice.peerId }]);
    expect(write(bob, "now", NOW).rejection).toBeUndefined();
    bob.restart(NOW + HOUR_MS);
    expect(write(bob, "later", NOW + HOUR_MS + 11 * SECOND_MS).rejection).toBeUndefined();
    expect(bob.node.cluster.standing).toBe("member");
  });
  it("causes no second notice when it repeats itself", () => {
    const { bob, link, boot } = told();
    for (let times = 0; times < 100; times += 1) link.say({ type: "duplicate", boots: [boot, `x${times}`] });
    expect(duplicatesOf(bob)).toHaveLength(1);
  });
  it("is ignored if it names no boot id of this peer, or no other one", () => {
    const { bob, link, boot } = told();
    link.say({ type: "duplicate", boots: ["one", "another"] });
    link.say({ type: "duplicate", boots: [boot, boot] });
    expect(duplicatesOf(bob)).toEqual([]);
  });
});

describe("a peer with two links to one identity", () => {
  it("notifies both hosts if the older link answers a later ping", () => {
    const { older, newer } = twoLinks("first", "second");
    older.wake(NOW + 2500);
    const { effects } = older.say({ type: "pong", nonce: older.last("ping")?.nonce ?? "" });
    const text = JSON.stringify({ type: "duplicate", boots: ["first", "second"] });
    for (const link of [older.id, newer.id]) expect(effects).toContainEqual({ type: "send", link, text });
  });
  it("ignores other frames on the older link, which may have been on their way", () => {
    const { older, newer } = twoLinks("first", "second");
    const late = [
      () => older.say({ type: "ping", nonce: "late" }),
      () => older.say({ type: "pong", nonce: "of an earlier ping" }),
      () => older.push(recordOf(alice, "app.note", "late", { body: {} })),
      () => older.say({ type: "call", call: "c", body: "{}" }),
    ];
    for (const say of late) say();
    older.wake(NOW + 2500);
    for (const say of late) say();
    expect([...older.heard, ...newer.heard].some(({ type }) => type === "duplicate")).toBe(false);
  });
  it("closes the older link if it does not answer: the peer has restarted", () => {
    const { bob, older, newer } = twoLinks("first", "second");
    older.wake(NOW + 2500);
    newer.say({ type: "ping", nonce: "here" });
    older.wake(NOW + 10_000);
    expect(older.closedWith).toBe("handshake_duplicate");
    expect(newer.heard.some(({ type }) => type === "duplicate")).toBe(false);
    expect(bob.node.peers.get(alice.peerId)?.link).toBe(newer.id);
  });
  it("reports nothing if both links belong to one process", () => {
    const { older, newer } = twoLinks("first", "first");
    older.wake(NOW + 2500);
    older.say({ type: "pong", nonce: older.last("ping")?.nonce ?? "" });
    expect([...older.heard, ...newer.heard].some(({ type }) => type === "duplicate")).toBe(false);
  });
  it("keeps the link that the dialler keeps, whichever it is", () => {
    for (const closed of ["older", "newer"] as const) {
      const links = twoLinks("first", "first");
      links.bob.handle({ type: "closed", link: links[closed].id }, NOW);
      const kept = closed === "older" ? links.newer : links.older;
      expect(links.bob.node.peers.get(alice.peerId)?.link).toBe(kept.id);
      expect(kept.closedWith).toBeUndefined();
    }
  });
});

describe("a peer that was dialled again before its older link ended", () => {
  it("sleeps afterwards: it plans no dial to a linked peer", () => {
    const { bob, older, newer } = twoLinks("first", "first");
    bob.handle({ type: "closed", link: older.id }, NOW);
    let wakes = 0;
    for (let now = NOW; now < NOW + 10 * SECOND_MS && wakes < 1000; wakes += 1) {
      now = Math.max(now, bob.node.wakeAt);
      newer.wake(now);
      const ping = newer.last("ping");
      if (ping !== undefined) newer.say({ type: "pong", nonce: ping.nonce });
    }
    expect(wakes).toBeLessThan(40);
  });
});

describe("two running hosts with one identity", () => {
  it.each(["alice", "bob"] as const)(
    "both learn of it from a common neighbour, and both keep writing: %s's",
    (name) => {
      const { network, ...peers } = clusterOf({ alice: {}, bob: {} });
      const one = peers[name];
      const neighbour = name === "alice" ? peers.bob : peers.alice;
      const records = [...one.stored.values()];
      const twin = new TestPeer("twin", { identity: one.identity, operator: peers.alice.operator, records });
      network.add(twin);
      network.advance(5 * MINUTE_MS);
      for (const peer of [one, twin]) {
        expect(duplicatesOf(peer), peer.name).toContainEqual({ type: "duplicate_identity", reportedBy: neighbour.id });
        expect(write(peer, peer.name, network.now).rejection, peer.name).toBeUndefined();
      }
    },
  );
  it("are revealed by a record that one of them did not write", () => {
    const { bob, link } = memberLink();
    const record = recordOf(bob.identity, "app.note", "x", { body: {} }, { at: NOW });
    link.push(record);
    expect(duplicatesOf(bob)).toEqual([{ type: "duplicate_identity", record }]);
    expect(bob.node.registry.get("app.note", bob.id, "x")).toEqual(record);
    expect(write(bob, "still", NOW).rejection).toBeUndefined();
  });
});

/** Opens two live links from alice to bob, on which alice sends these boot ids. The newer link replaces the older. */
function twoLinks(first: string, second: string) {
  const bob = new TestPeer("bob", { records: [admissionOf(operatorOf("bob"), alice.peerId)] });
  const older = new RawLink(bob);
  const newer = new RawLink(bob);
  for (const [link, boot] of [
    [older, first],
    [newer, second],
  ] as const) {
    if (!link.handshake(alice)) throw new Error("the node refused a member");
    const { hashes } = bob.node.registry;
    link.say({ type: "heartbeat", boot, seq: 1, time: new Date(NOW).toISOString(), hashes, records: [] });
  }
  return { bob, older, newer };
}
