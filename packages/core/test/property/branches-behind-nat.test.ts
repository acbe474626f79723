import { bytesOf } from "@arctic/testkit/core/fixtures.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { expect, test } from "vitest";
import { worldOf } from "../support/world.ts";

const SEEDS = Array.from({ length: 40 }, (_, seed) => seed);

test.each(SEEDS)("branches that cannot dial each other know who is up, although hosts stall (seed %i)", (seed) => {
  const names = Array.from({ length: 3 + (seed % 3) }, (_, at) => `host${seed}-${at}`);
  const world = worldOf(Object.fromEntries(names.map((name) => [name, {}])));
  const peers = names.map((name) => world[name]) as [TestPeer, ...TestPeer[]];
  const [hq, ...branches] = peers;
  const { network } = world;
  network.obstacle = (from, address) => (from === hq || address === hq.address ? undefined : "refused");
  const stall = (label: string) => {
    const [host = 0, length = 0] = bytesOf(`${seed} ${label}`);
    network.stall(peers[host % peers.length] as TestPeer, 6 * length);
  };
  for (const branch of branches) {
    network.join(hq, branch);
    stall(branch.name);
  }
  for (let round = 0; round < 40; round += 1) stall(`round ${round}`);
  const doubtedAt = ({ node }: TestPeer) =>
    node.peers
      .list()
      .filter((view) => view.reachedBy === 0 || (view.unreachedBy.length > 0 && !view.isContradicted))
      .map(({ peerId }) => peerId);
  network.advance(10_000);
  expect(branches.flatMap(doubtedAt)).toEqual([]);

  const [lost, ...others] = branches as [TestPeer, ...TestPeer[]];
  network.silence(hq, lost);
  network.advance(40_000);
  for (const branch of others) expect(doubtedAt(branch)).toEqual([lost.id]);
});
