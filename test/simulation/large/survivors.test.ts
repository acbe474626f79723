import { expect, test } from "vitest";
import { type Host, SimulatedCluster } from "./cluster.ts";

const viewsOf = (hosts: readonly Host[], others: readonly Host[]) =>
  hosts.flatMap((host) =>
    others.flatMap((other) => (other === host ? [] : (host.node.peers.get(other.identity.peerId) ?? []))),
  );
const statesOf = (hosts: readonly Host[], others: readonly Host[]) =>
  new Set(viewsOf(hosts, others).map(({ reachability }) => reachability));

test("a few survivors find each other, report all other members as unreachable, and take them back", () => {
  const cluster = new SimulatedCluster(70, 1);
  const survivors = cluster.hosts.slice(0, 3);
  const lost = cluster.hosts.slice(3);
  cluster.runFor(30_000);
  for (const host of lost) cluster.kill(host);
  cluster.runFor(5 * 60_000);
  expect(statesOf(survivors, lost)).toEqual(new Set(["unreachable"]));
  expect(statesOf(survivors, survivors)).toEqual(new Set(["connected"]));

  for (const host of lost) cluster.restart(host);
  cluster.runFor(60_000);
  const missed = viewsOf(cluster.hosts, cluster.hosts).filter(
    ({ reachability, reachedBy, unreachedBy }) =>
      reachedBy === 0 && (reachability === "unreachable" || unreachedBy.length > 0),
  );
  expect(missed).toEqual([]);
});
