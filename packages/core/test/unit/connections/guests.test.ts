import {
  admissionOf,
  by,
  CUSTOMER,
  crypto,
  identityOf,
  NOW,
  operatorOf,
  revocationOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { SignedRecord } from "../../../src/registry/record.ts";
import { createClient, revoke, rotateKey } from "../../../src/trust/sign-decision.ts";
import { issueVoucher } from "../../../src/trust/voucher.ts";
import { memberLink, refusalsOf } from "../../support/member-link.ts";
import type { Network } from "../../support/network.ts";
import { clusterOf } from "../../support/world.ts";

/** Submits decisions to a peer, as its API does. */
function decide(network: Network, peer: TestPeer, ...records: readonly SignedRecord[]): void {
  expect(network.feed(peer, { type: "decide", records }).rejection).toBeUndefined();
}
const writeTo = (peer: TestPeer, now: number, name: string) =>
  peer.handle({ type: "write", kind: "service", id: serviceIdOf(name), body: serviceBody(peer.id) }, now);

describe("a member whose admission has not arrived yet", () => {
  it("is accepted by the records that it shows, without a voucher", () => {
    const { bob, operator } = memberLink();
    const carol = identityOf("carol");
    const link = new RawLink(bob);
    expect(link.handshake(carol)).toBe(true);
    expect(link.last("guest")).toEqual({ type: "guest", standing: "unknown" });
    link.push(admissionOf(operator, carol.peerId));
    expect(bob.node.peers.get(carol.peerId)).toMatchObject({ standing: "member", reachability: "connected" });
    expect(link.last("heartbeat")?.records.length).toBeGreaterThan(0);
  });
  it("shows them by itself, with the decisions that authorise the signer's key", () => {
    const { network, alice, bob, carol } = clusterOf({ alice: {}, bob: {}, carol: { takenBy: "any" } });
    // A client that bob does not know about admits dave through alice.
    network.cut(alice, bob);
    network.cut(carol, bob);
    const ann = operatorOf("ann");
    const ben = operatorOf("ben");
    const founder = by(alice.operator, network.now);
    decide(network, alice, createClient(founder, ann, ["admin"]), createClient(by(ann, network.now), ben, ["admin"]));
    const dave = identityOf("dave");
    decide(network, alice, admissionOf(ben, dave.peerId, network.now));
    expect(bob.node.peers.isMember(dave.peerId)).toBe(false);
    network.heal(carol, bob);
    network.advance(10 * SECOND_MS);
    expect(bob.node.peers.isMember(dave.peerId)).toBe(true);
    expect(bob.node.cluster.clients.get(ben.clientId)?.madeBy).toBe(ann.clientId);
  });
});

describe("a peer that was revoked while it was away", () => {
  const away = () => {
    const world = clusterOf({ alice: {}, bob: {}, carol: {} });
    const { network, alice, bob, carol } = world;
    network.cut(alice, carol);
    network.cut(bob, carol);
    const back = () => {
      network.heal(alice, carol);
      network.heal(bob, carol);
      network.feed(carol, { type: "sync" });
      network.advance(10 * SECOND_MS);
    };
    return { ...world, back };
  };

  it("learns who revoked it and why, and stops writing", () => {
    const { network, alice, carol, back } = away();
    const { operator } = alice;
    decide(network, alice, revoke(by(operator, network.now), carol.id, "stolen on the train"));
    expect(writeTo(carol, network.now, "before").rejection).toBeUndefined();
    const revokedAt = network.now;
    back();
    expect(carol.node.cluster.standing).toBe("revoked");
    const ending = { by: operator.clientId, at: revokedAt, reason: "stolen on the train" };
    expect(carol.node.cluster.ending).toEqual(ending);
    expect(carol.notices).toContainEqual({ type: "peer_ended", peer: carol.id, how: "revoked", ending });
    const { rejection } = writeTo(carol, network.now, "after");
    expect(rejection).toMatchObject({ code: "peer_revoked" });
    expect(rejection?.message).toContain("stolen on the train");
    expect(alice.node.registry.live("service")).toEqual([]);
  });
  it("is a member again and may write once a client above the revoker has undone it", () => {
    const { network, alice, bob, carol, back } = away();
    const intruder = operatorOf("intruder");
    decide(network, alice, createClient(by(alice.operator, network.now), intruder, ["admin"]));
    const trustedUntil = network.now;
    network.advance(MINUTE_MS);
    decide(network, alice, revoke(by(intruder, network.now), carol.id, "mischief"));
    back();
    expect(carol.node.cluster.standing).toBe("revoked");
    const undoing = revoke(by(alice.operator, network.now), intruder.clientId, "intruder", trustedUntil);
    decide(network, alice, undoing);
    network.advance(3 * MINUTE_MS);
    for (const peer of [alice, bob]) expect(peer.node.peers.get(carol.id)?.standing).toBe("member");
    expect(carol.node.cluster.standing).toBe("member");
    network.feed(carol, { type: "write", kind: "service", id: serviceIdOf("s"), body: serviceBody(carol.id) });
    network.advance(SECOND_MS);
    for (const peer of [alice, bob]) expect(peer.node.registry.live("service")).toHaveLength(1);
  });
  it("brings decisions that no other peer holds", () => {
    const { network, alice, bob, carol, back } = away();
    const dave = identityOf("dave");
    decide(network, carol, admissionOf(alice.operator, dave.peerId, network.now));
    network.advance(MINUTE_MS);
    decide(network, alice, revocationOf(alice.operator, carol.id, network.now));
    back();
    expect(carol.node.cluster.standing).toBe("revoked");
    for (const peer of [alice, bob]) expect(peer.node.peers.isMember(dave.peerId)).toBe(true);
  });
});

describe("a stranger", () => {
  it("learns nothing about the cluster, whatever it asks", () => {
    const { bob, link: member } = memberLink();
    const stranger = new RawLink(bob);
    expect(stranger.handshake(identityOf("stranger"))).toBe(true);
    const { hashes } = bob.node.registry;
    stranger.say({ type: "want", keys: [["peer", bob.id, bob.id]] });
    stranger.say({ type: "buckets", group: "peers", hashes: new Array(256).fill("A".repeat(11)), is_answer: false });
    stranger.say({ type: "voucher_wanted" });
    stranger.say({ type: "license_wanted", hash: "A".repeat(43) });
    stranger.say({ type: "call", call: "c", body: "{}" });
    stranger.say({ type: "guest", standing: "revoked" });
    stranger.say({ type: "ping", nonce: "n" });
    bob.bootstrap();
    member.push(admissionOf(bob.operator, identityOf("dave").peerId));
    stranger.wake(NOW + 30 * SECOND_MS);
    const told = stranger.heard.filter(({ type }) => type !== "ping");
    expect(told.map(({ type }) => type)).toEqual(["welcome", "license", "guest", "pong"]);
    expect(told.at(-1)).toEqual({ type: "pong", nonce: "n" });
    expect(bob.notices.some(({ type }) => type === "called")).toBe(false);
    expect(bob.node.registry.hashes).not.toEqual(hashes);
  });
  it("learns what ended its admission if a key of this cluster signed that admission", () => {
    const newcomer = identityOf("newcomer");
    const client = operatorOf("a client");
    const admitted = admissionOf(client, newcomer.peerId);
    const { bob } = memberLink();
    const made = createClient(by(bob.operator, NOW - MINUTE_MS), client, ["admin"]);
    const ended = revoke(by(bob.operator, NOW), client.clientId, "stolen", NOW - 2 * HOUR_MS);
    for (const record of [made, ended])
      expect(bob.handle({ type: "decide", records: [record] }, NOW).rejection).toBeUndefined();
    const heardOf = (shown: SignedRecord) => {
      const link = new RawLink(bob);
      expect(link.handshake(newcomer)).toBe(true);
      link.push(shown);
      link.push(shown);
      return link.heard.flatMap((message) => (message.type === "push" ? message.records : []));
    };
    expect(heardOf(admitted)).toContainEqual(ended);
    expect(heardOf({ ...admitted, signature: "A".repeat(86) })).toEqual([]);
    expect(heardOf(admissionOf(operatorOf("nobody"), newcomer.peerId))).toEqual([]);
  });
  it("is disconnected after a minute", () => {
    const { bob } = memberLink();
    const link = new RawLink(bob);
    link.handshake(identityOf("stranger"));
    for (let second = 1; second <= 61; second += 1) {
      link.wake(NOW + second * SECOND_MS);
      const ping = link.last("ping");
      if (ping !== undefined && link.closedWith === undefined) link.say({ type: "pong", nonce: ping.nonce });
    }
    expect(link.closedWith).toBe("peer_not_accepted");
  });
});

describe("a key that was replaced", () => {
  const rotatedAt = NOW - HOUR_MS / 2;
  const second = operatorOf("bob's second", operatorOf("bob").clientId);
  const rotation = rotateKey(by(operatorOf("bob"), rotatedAt), second, [operatorOf("bob").keyId], 0);
  const backdated = admissionOf(operatorOf("bob"), identityOf("thief").peerId, rotatedAt - MINUTE_MS);

  it("may have signed old decisions if a member brings them, but not if a guest does", () => {
    const world = memberLink({ records: [rotation] });
    const guest = new RawLink(world.bob);
    expect(guest.handshake(identityOf("thief"))).toBe(true);
    guest.push(backdated);
    expect(world.bob.node.peers.isMember(backdated.id as never)).toBe(false);
    expect(refusalsOf(world.bob)).toEqual(["record_owner_ended × 1"]);
    world.link.push(backdated);
    expect(world.bob.node.peers.isMember(backdated.id as never)).toBe(true);
  });
});

describe("guests beyond the limit", () => {
  it("are disconnected: the oldest without a voucher first, then the oldest", () => {
    const { bob, alice, link: member } = memberLink();
    const open = (name: string, shownIn: "request" | "proof" | undefined) => {
      const identity = identityOf(name);
      const voucher = issueVoucher(crypto, alice, identity, CUSTOMER, NOW);
      const link = new RawLink(bob, shownIn === "request" ? { voucher } : {});
      link.say({ ...link.greet(identity), ...(shownIn === "proof" ? { voucher: voucher as never } : {}) });
      return link;
    };
    const vouched = Array.from({ length: LIMITS.guests - 2 }, (_, index) =>
      open(`vouched ${index}`, index % 2 === 0 ? "request" : "proof"),
    );
    const strangers = ["one", "two"].map((name) => open(name, undefined));
    const closed = () =>
      bob.steps.flatMap(({ effects }) =>
        effects.flatMap((effect) => (effect.type === "close" ? [effect.link, effect.rejection.code] : [])),
      );
    expect(closed()).toEqual([]);
    const more = [open("three", undefined), open("vouched more", "proof")];
    expect(closed()).toEqual(strangers.flatMap(({ id }) => [id, "pending_full"]));
    open("vouched last", "proof");
    open("vouched at last", "request");
    expect(closed().slice(4)).toEqual([more[0]?.id, "pending_full", vouched[0]?.id, "pending_full"]);
    expect(member.closedWith).toBeUndefined();
  });
});
