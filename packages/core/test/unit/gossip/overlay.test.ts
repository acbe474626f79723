import { identityOf, NOW } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS } from "../../../src/base/time.ts";
import { neighboursOf as drawn, nextDrawAt } from "../../../src/gossip/overlay.ts";
import type { PeerId } from "../../../src/identity/id.ts";

const peers = Array.from({ length: 500 }, (_, index) => identityOf(`peer ${index}`).peerId);

const linkTargets = (self: PeerId, members: readonly PeerId[], now = NOW) =>
  [...drawn(self, members, now).targets].sort();

/** The links of all peers. Both ends keep a link if either end needs it. */
function neighboursOf(members: readonly PeerId[], targetsOf = linkTargets): Map<PeerId, Set<PeerId>> {
  const neighbours = new Map<PeerId, Set<PeerId>>(members.map((peer) => [peer, new Set()]));
  for (const peer of members)
    for (const target of targetsOf(peer, members)) {
      neighbours.get(peer)?.add(target);
      neighbours.get(target)?.add(peer);
    }
  return neighbours;
}

function stepsToAll(neighbours: ReadonlyMap<PeerId, ReadonlySet<PeerId>>, from: PeerId, without?: PeerId): number {
  const reached = new Set([from]);
  let edge = [from];
  for (let steps = 0; ; steps += 1) {
    edge = edge.flatMap((peer) =>
      [...(neighbours.get(peer) ?? [])].filter((next) => next !== without && !reached.has(next)),
    );
    for (const peer of edge) reached.add(peer);
    edge = [...new Set(edge)];
    if (edge.length === 0)
      return reached.size === neighbours.size - (without === undefined ? 0 : 1) ? steps : Number.POSITIVE_INFINITY;
  }
}

describe("the overlay", () => {
  it("is a full mesh for up to 32 peers", () => {
    for (const count of [1, 2, 31, 32]) {
      const members = peers.slice(0, count);
      for (const peer of members) expect(linkTargets(peer, members)).toHaveLength(count - 1);
    }
  });
  it.each([33, 50, 100, 255, 256, 257, 500])("%i peers are a few hops apart, with few links each", (count) => {
    const neighbours = neighboursOf(peers.slice(0, count));
    const [first] = neighbours.keys();
    if (first === undefined) throw new Error("there are no peers");
    expect(stepsToAll(neighbours, first)).toBeLessThanOrEqual(Math.ceil(Math.log2(count)));
    for (const set of neighbours.values()) expect(set.size).toBeLessThanOrEqual(2 * (Math.ceil(Math.log2(count)) + 3));
  });
  it("stays connected without any one peer", () => {
    const neighbours = neighboursOf(peers.slice(0, 40));
    const names = [...neighbours.keys()];
    for (const [index, without] of names.entries()) {
      const from = names[(index + 1) % names.length];
      if (from !== undefined) expect(stepsToAll(neighbours, from, without)).toBeLessThan(8);
    }
  });
  it("is mutual, and no peer links with itself", () => {
    const members = peers.slice(0, 70);
    for (const peer of members) {
      const targets = linkTargets(peer, members);
      expect(targets).not.toContain(peer);
      for (const target of targets) expect(linkTargets(target, members)).toContain(peer);
    }
  });
  it("lets only one of two neighbours dial, and spreads the dials evenly", () => {
    const members = peers.slice(0, 100);
    const dialledBy = new Map(members.map((peer) => [peer, drawn(peer, members, NOW).dialled]));
    for (const peer of members) {
      const dialled = dialledBy.get(peer);
      for (const target of linkTargets(peer, members))
        expect(dialled?.has(target)).toBe(dialledBy.get(target)?.has(peer) === false);
      expect(dialled?.size).toBeGreaterThanOrEqual(6);
      expect(dialled?.size).toBeLessThanOrEqual(14);
    }
  });
  it("is the same whatever the order of the members", () => {
    const members = peers.slice(0, 70);
    const [self] = members;
    if (self !== undefined) expect(linkTargets(self, members.toReversed())).toEqual(linkTargets(self, members));
  });
  it("changes slowly: a new ring changes few links, and after a day most are new", () => {
    const members = peers.slice(0, 200);
    const [self] = members;
    if (self === undefined) throw new Error("there are no peers");
    const now = new Set(linkTargets(self, members));
    const stayed = (at: number) => linkTargets(self, members, at).filter((peer) => now.has(peer)).length;
    expect(stayed(nextDrawAt(members.length, NOW) - 1)).toBe(now.size);
    expect(stayed(nextDrawAt(members.length, NOW))).toBeGreaterThanOrEqual(now.size - 2);
    expect(stayed(NOW + 25 * HOUR_MS)).toBeLessThan(now.size / 2);
  });
  it.each([2, 3, 10, 33, 200])(
    "of %i peers every one is watched by another, and nobody watches more than two",
    (count) => {
      const members = peers.slice(0, count);
      const watched = new Map<PeerId, number>();
      for (const peer of members) {
        const { pingEveryMs } = drawn(peer, members, NOW);
        expect(pingEveryMs.size).toBeLessThanOrEqual(2);
        const [first] = pingEveryMs;
        if (first !== undefined) watched.set(...first);
      }
      expect([...watched.keys()].sort()).toEqual([...members].sort());
      expect(new Set(watched.values())).toEqual(new Set([3000]));
    },
  );
});
