import { peerBody } from "@arctic/testkit/core/fixtures.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { Network } from "../../support/network.ts";
import { clusterOf } from "../../support/world.ts";

const OPTIONS = { heartbeatEveryMs: MINUTE_MS };

function setMetered(network: Network, peer: TestPeer, isMetered: boolean): void {
  network.feed(peer, {
    type: "write",
    kind: "peer",
    id: peer.id,
    body: { ...peerBody(peer.name), is_metered: isMetered },
  });
  network.advance(3 * MINUTE_MS);
}

/** Advances the clock, and returns a function that counts the messages of a given type in that period. */
function messagesIn(network: Network, ms: number): (type: string) => number {
  const before = network.frames.length;
  network.advance(ms);
  const texts = network.frames.slice(before).map(({ text }) => text);
  return (type) => texts.filter((text) => text.startsWith(`{"type":"${type}"`)).length;
}

const isLinked = (peer: TestPeer, other: TestPeer): boolean =>
  peer.node.peers.get(other.id)?.reachability === "connected";

function msUntil(network: Network, isDone: () => boolean): number {
  const startedAt = network.now;
  while (!isDone() && network.now - startedAt < HOUR_MS) network.advance(50);
  return network.now - startedAt;
}

const USUAL_DETECTION_MS = LIMITS.pingEveryMs + LIMITS.pingTries * LIMITS.pingTimeoutMs + LIMITS.yieldSlackMs + 50;

describe("two idle peers", () => {
  it("share one series of pings", () => {
    const { network } = clusterOf({ alice: OPTIONS, bob: OPTIONS });
    network.advance(2 * MINUTE_MS);
    const oneSeries = (10 * MINUTE_MS) / LIMITS.pingEveryMs;
    const pings = messagesIn(network, 10 * MINUTE_MS)("ping");
    expect(pings).toBeGreaterThanOrEqual(oneSeries);
    expect(pings).toBeLessThan(1.15 * oneSeries);
  });

  it.each([0, 700, 1900, 2950])("both notice a failure within seconds, %i ms into the interval", (offsetMs) => {
    const { network, alice, bob } = clusterOf({ alice: OPTIONS, bob: OPTIONS });
    network.advance(2 * MINUTE_MS + offsetMs);
    network.silence(alice, bob);
    expect(msUntil(network, () => !isLinked(alice, bob) && !isLinked(bob, alice))).toBeLessThanOrEqual(
      USUAL_DETECTION_MS,
    );
  });
});

describe("two peers whose hosts watch the path", () => {
  function watchedPair() {
    const world = clusterOf({ alice: OPTIONS, bob: OPTIONS });
    const { network, alice, bob } = world;
    network.feed(alice, { type: "paths_watched", peers: [bob.id] });
    network.feed(bob, { type: "paths_watched", peers: [alice.id] });
    network.advance(2 * MINUTE_MS);
    return world;
  }

  it("seldom ping, and stay linked", () => {
    const { network, alice, bob } = watchedPair();
    expect(messagesIn(network, HOUR_MS)("ping")).toBeLessThanOrEqual(HOUR_MS / LIMITS.watchedPingAfterMs);
    expect([isLinked(alice, bob), isLinked(bob, alice)]).toEqual([true, true]);
  });

  it("notice a peer that hangs without their hosts' help", () => {
    const { network, alice, bob } = watchedPair();
    network.silence(alice, bob);
    expect(msUntil(network, () => !isLinked(alice, bob) && !isLinked(bob, alice))).toBeLessThanOrEqual(
      LIMITS.watchedPingAfterMs + USUAL_DETECTION_MS,
    );
  });

  it.each([0, 1000, 10_000])("notice a failure as fast as ever, %i ms after the watch has ended", (afterMs) => {
    const { network, alice, bob } = watchedPair();
    for (const peer of [alice, bob]) network.feed(peer, { type: "paths_watched", peers: [] });
    network.advance(afterMs);
    network.silence(alice, bob);
    expect(msUntil(network, () => !isLinked(alice, bob) && !isLinked(bob, alice))).toBeLessThanOrEqual(
      USUAL_DETECTION_MS,
    );
  });
});

describe.each(["alice", "bob"] as const)("if %s alone is metered", (name) => {
  function meteredPair() {
    const world = clusterOf({ alice: OPTIONS, bob: OPTIONS });
    setMetered(world.network, world[name], true);
    return world;
  }

  it("both sides are quiet, and stay linked", () => {
    const { network, alice, bob } = meteredPair();
    const count = messagesIn(network, HOUR_MS);
    expect(count("ping")).toBeLessThanOrEqual(HOUR_MS / LIMITS.meteredPingAfterMs);
    expect(count("heartbeat")).toBeLessThanOrEqual(10);
    expect(count("hello")).toBe(0);
    expect([isLinked(alice, bob), isLinked(bob, alice)]).toEqual([true, true]);
  });

  it.each([0, 30, 60, 90])("both notice a failure within two minutes, %i s into the interval", (offsetS) => {
    const { network, alice, bob } = meteredPair();
    network.advance(offsetS * SECOND_MS);
    network.silence(alice, bob);
    expect(msUntil(network, () => !isLinked(alice, bob) && !isLinked(bob, alice))).toBeLessThan(2 * MINUTE_MS);
  });

  it("a probe by the host finds a failure at the usual speed", () => {
    const { network, alice, bob } = meteredPair();
    network.silence(alice, bob);
    network.feed(alice, { type: "probe", peer: bob.id });
    expect(msUntil(network, () => !isLinked(alice, bob))).toBeLessThanOrEqual(LIMITS.pingTries * LIMITS.pingTimeoutMs);
  });

  it("both know within seconds that a change has arrived", () => {
    const { network, alice, bob } = meteredPair();
    const body = { ...peerBody("alice"), description: "changed", is_metered: name === "alice" };
    network.feed(alice, { type: "write", kind: "peer", id: alice.id, body });
    network.advance(5 * SECOND_MS);
    expect(alice.node.peers.get(bob.id)?.hashes).toEqual(alice.node.registry.hashes);
    expect(bob.node.peers.get(alice.id)?.hashes).toEqual(alice.node.registry.hashes);
  });

  it("the usual pings return when the setting is removed", () => {
    const world = meteredPair();
    setMetered(world.network, world[name], false);
    world.network.silence(world.alice, world.bob);
    expect(msUntil(world.network, () => !isLinked(world.alice, world.bob))).toBeLessThanOrEqual(USUAL_DETECTION_MS);
  });
});

it.each([
  ["alice", "bob", "carol"],
  ["bob", "carol", "alice"],
  ["carol", "alice", "bob"],
] as const)("a metered %s does not slow the detection between %s and %s", (metered, first, second) => {
  const world = clusterOf({ alice: OPTIONS, bob: OPTIONS, carol: OPTIONS });
  const { network } = world;
  setMetered(network, world[metered], true);
  network.silence(world[first], world[second]);
  const isNoticed = () => !isLinked(world[first], world[second]) && !isLinked(world[second], world[first]);
  expect(msUntil(network, isNoticed)).toBeLessThanOrEqual(USUAL_DETECTION_MS);
});
