import { createTestCrypto } from "@arctic/testkit/core/crypto.ts";
import { identityOf, NOW, peerBody, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { memberLink, refusalsOf } from "../../support/member-link.ts";

const alice = identityOf("alice");
const bob = identityOf("bob");
const others = ["carol", "dave", "erin", "frank"].map((name) => identityOf(name));
const [carol, dave, erin, frank] = others as [typeof alice, typeof alice, typeof alice, typeof alice];

/** One member's connectivity report. */
function reportOf(
  owner: typeof alice,
  peers: readonly { readonly peer: typeof alice; readonly reachable: boolean; readonly confirmed?: number }[],
  at = NOW,
) {
  const entries = peers.map(({ peer, ...rest }) => ({ peer_id: peer.peerId, ...rest }));
  return recordOf(owner, "connectivity", owner.peerId, { body: { peers: entries } }, { at });
}
/** The owners of the connectivity records in a frame. */
const ownersIn = (text: string) =>
  [...text.matchAll(/"kind":"connectivity","id":"([^"]+)"/g)].map(([, owner]) => owner ?? "");
/** Wakes the node at the given time, and answers its pings. */
function wake(bob: TestPeer, links: readonly RawLink[], at: number): void {
  for (const link of links) link.now = at;
  for (const effect of bob.handle({ type: "wake" }, at).effects) {
    const nonce = effect.type === "send" ? /^{"type":"ping","nonce":"([^"]+)"/.exec(effect.text)?.[1] : undefined;
    if (effect.type === "send" && nonce !== undefined)
      links.find(({ id }) => id === effect.link)?.say({ type: "pong", nonce });
  }
}
/** Returns true if the node forwards a record that arrives on the link. */
const isPassedOn = (link: RawLink, report: ReturnType<typeof reportOf>) =>
  link.push(report).effects.some((effect) => effect.type === "send" && ownersIn(effect.text).length > 0);
const answersCarol = (confirmed: number, at: number) =>
  reportOf(alice, [{ peer: carol, reachable: true, confirmed }], at);
const setUp = () => memberLink({ others });
const isGone = ({ bob: peer }: ReturnType<typeof setUp>, who = carol) =>
  peer.node.peers.get(who.peerId)?.reachability === "unreachable";
const suspects = (owner: typeof alice, at = NOW) => reportOf(owner, [{ peer: carol, reachable: false }], at);

describe("a member's connectivity report", () => {
  it("marks a peer as dead if three members agree, and not if two do", () => {
    const world = setUp();
    world.link.push(suspects(dave), suspects(erin));
    expect(isGone(world)).toBe(false);
    world.link.push(suspects(frank));
    expect(isGone(world)).toBe(true);
    expect(world.bob.notices).toContainEqual({
      type: "peer_reachability",
      peer: carol.peerId,
      isReachable: false,
      reportedBy: 3,
    });
  });
  it("is shown for each peer: how many members reach it, and which report it as gone", () => {
    const world = setUp();
    const said = (peer: typeof alice) => world.bob.node.peers.get(peer.peerId);
    const both = [
      { peer: carol, reachable: true, confirmed: 1 },
      { peer: alice, reachable: true },
    ];
    world.link.push(suspects(frank), suspects(dave));
    expect(said(carol)).toMatchObject({ reachedBy: 0, unreachedBy: [dave, frank].map(({ peerId }) => peerId).sort() });
    expect(said(alice)).toMatchObject({ reachedBy: 1, unreachedBy: [] });
    world.link.push(reportOf(erin, both));
    expect(said(carol)).toMatchObject({ reachedBy: 1, unreachedBy: [] });
    expect(said(alice)).toMatchObject({ reachedBy: 2, unreachedBy: [] });
  });
  it("counts once for each member, however often it is repeated", () => {
    const world = setUp();
    for (let count = 0; count < 5; count += 1) {
      world.link.now += 1000;
      world.link.push(suspects(dave, NOW + count * 1000 + 500));
    }
    expect(isGone(world)).toBe(false);
  });
  it("is void when a member reports an answer, or the peer answers again", () => {
    for (const report of [
      reportOf(alice, [{ peer: carol, reachable: true, confirmed: 1 }]),
      reportOf(dave, [{ peer: carol, reachable: true }], NOW + 1000),
    ]) {
      const world = setUp();
      world.link.push(suspects(dave), suspects(erin), suspects(frank));
      world.link.now += 1000;
      world.link.push(report);
      expect(isGone(world)).toBe(false);
    }
  });
  it("is neither stored nor hashed, and only the newest of an owner counts", () => {
    const { bob: peer, link } = setUp();
    const hashes = peer.node.registry.hashes;
    const size = peer.node.registry.size;
    const { effects } = link.push(suspects(dave));
    expect(effects.some(({ type }) => type === "persist")).toBe(false);
    expect(peer.node.registry.hashes).toEqual(hashes);
    expect(peer.node.registry.size).toBe(size);
    link.now += 1000;
    link.push(reportOf(dave, [{ peer: carol, reachable: true }], NOW - 1000));
    link.push(suspects(erin), suspects(frank));
    expect(peer.node.peers.get(carol.peerId)?.reachability).toBe("unreachable");
  });
  it("is refused if it is forged, another's, a tombstone, or a stranger's", () => {
    const { bob: peer, link } = setUp();
    const stranger = identityOf("stranger");
    const genuine = suspects(dave);
    link.push({ ...genuine, version: genuine.version + 1 });
    link.push({ ...genuine, id: erin.peerId });
    link.push(recordOf(dave, "connectivity", dave.peerId, { deleted: true }));
    link.push(reportOf(stranger, []));
    link.push(genuine);
    // This report follows the previous report too soon. The node ignores it, but does not count it as a fault.
    link.push(suspects(dave, NOW + 10));
    expect(refusalsOf(peer)).toEqual([
      "record_signature_invalid × 1",
      "record_malformed × 1",
      "record_not_deletable × 1",
      "record_owner_unknown × 1",
    ]);
  });
  it("is checked at most twenty times per frame", () => {
    const inner = createTestCrypto("bob");
    let verified = 0;
    const verify: typeof inner.verify = (...args) => {
      verified += 1;
      return inner.verify(...args);
    };
    const { link } = memberLink({ others, crypto: { ...inner, verify } });
    const { signature } = suspects(dave, NOW - 1);
    const before = verified;
    link.push(...Array.from({ length: 500 }, (_, index) => ({ ...suspects(dave, NOW + index), signature })));
    expect(verified - before).toBe(LIMITS.refusalsPerMinute);
  });
  it("about strangers is neither kept nor passed on", () => {
    const { bob: peer, link } = setUp();
    const invented = Array.from({ length: 60 }, (_, index) => ({
      peer: identityOf(`invented ${index}`),
      reachable: false,
    }));
    const { effects } = link.push(reportOf(dave, invented));
    expect(effects.filter(({ type }) => type === "send")).toEqual([]);
    expect(peer.node.peers.list()).toHaveLength(5);
  });
  it("is passed on if it has new information: the first three losses, and the answer of a suspected peer", () => {
    const grace = identityOf("grace");
    const world = memberLink({ others: [...others, grace] });
    const hearer = new RawLink(world.bob);
    if (!hearer.handshake(frank)) throw new Error("the node refused a member");
    expect([dave, erin, frank, grace].map((owner) => isPassedOn(world.link, suspects(owner)))).toEqual([
      true,
      true,
      true,
      false,
    ]);
    expect(isPassedOn(world.link, answersCarol(1, NOW))).toBe(true);
    world.link.now += 1000;
    expect(isPassedOn(world.link, answersCarol(2, NOW + 1000))).toBe(false);
  });
  it("is passed on if it is about a peer that was dialled here without success", () => {
    const body = peerBody("carol", { addresses: ["carol.example:8080"] });
    const records = [recordOf(carol, "peer", carol.peerId, { body })];
    const world = memberLink({ others, records });
    const hearer = new RawLink(world.bob);
    if (!hearer.handshake(frank)) throw new Error("the node refused a member");
    let at = NOW;
    for (; !isGone(world) && at < NOW + 60_000; at += 250) {
      wake(world.bob, [hearer, world.link], at);
      for (const effect of world.bob.steps.splice(0).flatMap(({ effects }) => effects))
        if (effect.type === "dial")
          world.bob.handle({ type: "dial_failed", dial: effect.dial, reason: "no answer" }, at);
    }
    expect(isGone(world)).toBe(true);
    // bob himself reported carol as gone. A report that carol answered another peer overrides his, and the next report
    // is still useful because it says where to find her.
    expect(isPassedOn(world.link, answersCarol(1, at))).toBe(true);
    world.link.now += 1000;
    expect(isPassedOn(world.link, answersCarol(2, at + 1000))).toBe(true);
  });
  it("is passed on at a limited rate, however many owners contradict each other", () => {
    const owners = Array.from({ length: 20 }, (_, index) => identityOf(`owner ${index}`));
    const world = memberLink({ others: [...others, ...owners] });
    const hearer = new RawLink(world.bob);
    if (!hearer.handshake(carol)) throw new Error("the node refused a member");
    const seconds = 8;
    const said: string[] = [];
    for (let at = NOW; at < NOW + seconds * 1000; at += 500) {
      wake(world.bob, [hearer, world.link], at);
      for (const [index, owner] of owners.entries()) {
        const peers = owners.map((peer, of) => ({ peer, reachable: (of + index + at / 500) % 2 === 0, confirmed: at }));
        world.link.push(reportOf(owner, peers, at));
      }
    }
    for (const effect of world.bob.steps.flatMap(({ effects }) => effects))
      if (effect.type === "send" && effect.link === hearer.id) said.push(...ownersIn(effect.text));
    expect(said.length).toBeGreaterThan(seconds);
    expect(said.length).toBeLessThanOrEqual(LIMITS.reportBurst + (seconds * 1000) / LIMITS.reportEveryMs);
    expect(new Set(said).size).toBeGreaterThan(LIMITS.reportBurst);
  });
  it("is passed on within two seconds although another member reports without end", () => {
    const world = memberLink({ others });
    const hearer = new RawLink(world.bob);
    if (!hearer.handshake(carol)) throw new Error("the node refused a member");
    let suspectedAt: number | undefined;
    for (let at = NOW; at < NOW + 20_000; at += 250) {
      wake(world.bob, [hearer, world.link], at);
      if (at === NOW + 10_000) world.link.push(suspects(dave, at));
      // frank alternately suspects erin and withdraws the suspicion.
      world.link.push(reportOf(frank, [{ peer: erin, reachable: (at / 250) % 2 === 0 }], at));
      const said = world.bob.steps.splice(0).flatMap(({ effects }) => effects);
      if (said.some((effect) => effect.type === "send" && ownersIn(effect.text).includes(dave.peerId)))
        suspectedAt ??= at;
    }
    expect(suspectedAt).toBeGreaterThanOrEqual(NOW + 10_000);
    expect(suspectedAt).toBeLessThanOrEqual(NOW + 12_000);
  });
  it("about a linked peer causes a ping at once, and the peer's answer refutes it", () => {
    const { bob: peer, link } = setUp();
    const before = link.heard.filter(({ type }) => type === "ping").length;
    link.push(reportOf(dave, [{ peer: alice, reachable: false }]));
    const pings = link.heard.filter((message) => message.type === "ping");
    expect(pings).toHaveLength(before + 1);
    link.say({ type: "pong", nonce: link.last("ping")?.nonce ?? "" });
    expect(peer.node.peers.get(alice.peerId)?.reachability).toBe("connected");
  });
  it("is written by the node itself, never by a caller", () => {
    const { bob: peer } = setUp();
    const write = { type: "write" as const, kind: "connectivity", id: bob.peerId, body: { peers: [] } };
    expect(peer.handle(write, NOW).rejection?.code).toBe("write_refused");
  });
});
