import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MINUTE_MS, SECOND_MS } from "../../src/base/time.ts";
import { Network } from "../support/network.ts";
import { worldOf } from "../support/world.ts";

function announced() {
  const { network, alice: one, bob: other } = worldOf({ alice: {}, bob: {} });
  return { network, one, other };
}

function unannounced() {
  const network = new Network();
  const one = new TestPeer("alice");
  const other = new TestPeer("bob");
  network.add(one, other);
  return { network, one, other };
}

describe("an operator's add", () => {
  it("of one peer by two clusters at once succeeds in one, and the other admits no peer", async () => {
    await fc.assert(
      fc.property(fc.iterator(fc.nat(1000)), (order) => {
        const { network, alice: one, bob, carol: other } = worldOf({ alice: {}, bob: {}, carol: {} });
        network.pick = (connections) => (order.next().value ?? 0) % connections;
        for (const peer of [one, other]) network.enqueue(peer, network.joinOf(peer, bob));
        network.advance(10 * SECOND_MS);
        const taken = [one, other].filter(({ node }) => node.peers.isMember(bob.id));
        expect(taken.map(({ node }) => node.cluster.id)).toEqual([bob.node.cluster.id]);
      }),
      { numRuns: 20 },
    );
  });
});

describe("two lone peers that add each other at once", () => {
  it("form one cluster afterwards, whatever the order of their frames", async () => {
    await fc.assert(
      fc.property(fc.iterator(fc.nat(1000)), (order) => {
        const { network, alice: one, bob: other } = worldOf({ alice: {}, bob: {} });
        network.pick = (connections) => (order.next().value ?? 0) % connections;
        network.enqueue(one, network.joinOf(one, other));
        network.enqueue(other, network.joinOf(other, one));
        network.advance(MINUTE_MS);
        expect(other.node.cluster.id).toBe(one.node.cluster.id);
        for (const { node } of [one, other]) {
          expect(node.cluster.standing).toBe("member");
          expect(node.peers.list().map(({ standing, reachability }) => [standing, reachability])).toEqual([
            ["member", "connected"],
          ]);
        }
        expect(other.node.registry.hashes).toEqual(one.node.registry.hashes);
      }),
      { numRuns: 50 },
    );
  });
  it("find each other again if the connection breaks at any moment", async () => {
    let added = 0;
    await fc.assert(
      fc.property(fc.iterator(fc.nat(1000)), fc.nat(24), fc.boolean(), (order, frames, areAnnounced) => {
        // Peers that announce no addresses know only the addresses that they dialled.
        const { network, one, other } = areAnnounced ? announced() : unannounced();
        network.pick = (connections) => (order.next().value ?? 0) % connections;
        let left = frames;
        network.tap = ({ text }) => {
          left -= 1;
          return left < 0 ? undefined : text;
        };
        network.enqueue(one, network.joinOf(one, other));
        network.enqueue(other, network.joinOf(other, one));
        network.run();
        network.cut(one, other);
        network.tap = ({ text }) => text;
        network.heal(one, other);
        network.advance(5 * MINUTE_MS);
        const areMembers = [one.node.peers.isMember(other.id), other.node.peers.isMember(one.id)];
        if (!areMembers.includes(true)) return;
        added += 1;
        expect(areMembers).toEqual([true, true]);
        expect(other.node.cluster.id).toBe(one.node.cluster.id);
        expect(other.node.registry.hashes).toEqual(one.node.registry.hashes);
        expect(one.node.peers.get(other.id)?.reachability).toBe("connected");
      }),
      { numRuns: 50 },
    );
    expect(added).toBeGreaterThan(20);
  });
});
