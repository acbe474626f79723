import { expect, test } from "vitest";
import { type Host, SimulatedCluster } from "./cluster.ts";

test("a hub says so once if more branches are absent than it can report", () => {
  const cluster = new SimulatedCluster(667, 1);
  const [hq, ...branches] = cluster.hosts as [Host, ...Host[]];
  for (const branch of branches) branch.isBehindNat = true;
  for (const branch of branches.slice(65)) cluster.kill(branch);
  const notifiers: number[] = [];
  cluster.onStep = (host, effects) => {
    for (const effect of effects)
      if (effect.type === "notify" && effect.notice.type === "too_many_absent") notifiers.push(host.index);
  };
  cluster.runFor(2500);
  for (const branch of branches)
    cluster.feed(branch, { type: "call", peer: hq.identity.peerId, call: "join", body: "{}" });
  cluster.runFor(2 * 60_000);
  expect(notifiers).toEqual([0]);
});
