import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { SECOND_MS } from "../../../src/base/time.ts";
import { clusterOf } from "../../support/world.ts";

/** Creates three members and cuts c off for twenty seconds. The names determine which peer watches which. */
function afterCut(suffix: number) {
  const names = ["a", "b", "c"].map((name) => `${name}${suffix}`);
  const world = clusterOf(Object.fromEntries(names.map((name) => [name, {}])));
  const [a, b, c] = names.map((name) => world[name]) as [TestPeer, TestPeer, TestPeer];
  const { network } = world;
  const cut = () => {
    for (const peer of [a, b]) network.silence(peer, c);
  };
  const viewAt = (peer: TestPeer) => peer.node.peers.get(c.id);
  const reconnect = (peer: TestPeer) => {
    network.heal(peer, c);
    for (let waits = 0; viewAt(peer)?.link === undefined && waits < 600; waits += 1) network.advance(250);
    expect(viewAt(peer)?.reachability).toBe("connected");
  };
  cut();
  network.advance(20 * SECOND_MS);
  return { network, a, b, cut, viewAt, reconnect };
}

describe.each([24, 26])("a peer that returns from a cut (names %i)", (suffix) => {
  it("is reported to the others at once, although the new link gets a heartbeat first", () => {
    const { network, a, b, viewAt, reconnect } = afterCut(suffix);
    reconnect(a);
    network.advance(SECOND_MS);
    expect(viewAt(b)).toMatchObject({ reachedBy: 1, unreachedBy: [] });
  });

  it.each(["a", "b"] as const)("is found dead again by all, although only %s had a new link to it", (name) => {
    const world = afterCut(suffix);
    const { network, a, b, cut, viewAt, reconnect } = world;
    reconnect(world[name]);
    network.advance(4 * SECOND_MS);
    cut();
    network.advance(LIMITS.lossReportedEveryMs + 2 * SECOND_MS);
    for (const peer of [a, b]) expect(viewAt(peer)).toMatchObject({ reachedBy: 0, unreachedBy: [world[name].id] });
  });
});
