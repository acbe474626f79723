import { peerBody } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import { clusterOf } from "../../support/world.ts";

const NAMES = ["a", "b", "c", "d", "e", "f"] as const;

function cluster(size: number, metered: readonly string[] = []) {
  const names = NAMES.slice(0, size);
  const world = clusterOf(Object.fromEntries(names.map((name) => [name, { heartbeatEveryMs: MINUTE_MS }])));
  const peers = names.flatMap((name) => world[name] ?? []);
  for (const peer of peers.filter(({ name }) => metered.includes(name)))
    world.network.feed(peer, {
      type: "write",
      kind: "peer",
      id: peer.id,
      body: { ...peerBody(peer.name), is_metered: true },
    });
  world.network.advance(3 * MINUTE_MS);
  return { network: world.network, peers };
}

describe("a peer that is cut off", () => {
  it.each([[[]], [["e", "f"]]])("loses all links in seconds, and counts no stale report (metered: %j)", (metered) => {
    const { network, peers } = cluster(6, metered);
    const [alone, ...others] = peers;
    if (alone === undefined) throw new Error("the cluster is empty");
    for (const other of others) network.silence(alone, other);
    network.advance(20 * SECOND_MS);
    expect(alone.node.peers.list()).toMatchObject(
      others.map(() => ({ link: undefined, reachedBy: 0, isSilent: true })),
    );
  });

  it("does not vouch for a peer that was cut off at the same moment", () => {
    const { network, peers } = cluster(4);
    const lost = peers.slice(0, 2);
    for (const one of lost) for (const other of peers) if (other !== one) network.silence(one, other);
    network.advance(20 * SECOND_MS);
    for (const observer of peers.slice(2))
      for (const { id } of lost) expect(observer.node.peers.get(id)).toMatchObject({ link: undefined, reachedBy: 0 });
  });
});
