import { createId, type PeerId } from "@arctic/core";
import { serviceBody } from "@arctic/testkit/core/fixtures.ts";
import { type Host, SimulatedCluster } from "../../test/simulation/large/cluster.ts";
import { limited, type Row } from "../support/report.ts";

/** Hosts that have formed their links. */
export function settledCluster(size: number, seed: number): SimulatedCluster {
  const cluster = new SimulatedCluster(size, seed);
  cluster.runFor(30_000);
  return cluster;
}

/** Writes a record at each host in turn. Returns the longest time until 99 % of all hosts hold a record. */
export function worstSpread(cluster: SimulatedCluster, updates: number, loss: number): number {
  let worstMs = 0;
  for (let update = 0; update < updates; update += 1) worstMs = Math.max(worstMs, spreadOf(cluster, loss));
  cluster.loss = 0;
  return worstMs / 1000;
}

function spreadOf(cluster: SimulatedCluster, loss: number): number {
  cluster.loss = loss;
  const writer = cluster.random.pick(cluster.hosts);
  if (writer === undefined) throw new Error("the cluster is empty");
  const id = createId("svc", writer.crypto, cluster.now);
  const wanted = Math.ceil(0.99 * cluster.hosts.length);
  let holders = 0;
  const startedAt = cluster.now;
  let reachedAt: number | undefined;
  cluster.onStep = (_, effects) => {
    for (const effect of effects)
      if (effect.type === "persist" && effect.records.some((record) => record.id === id)) holders += 1;
    if (holders >= wanted) reachedAt ??= cluster.now;
  };
  cluster.feed(writer, { type: "write", kind: "service", id, body: serviceBody(writer.identity.peerId) });
  for (let waited = 0; waited < 120_000 && reachedAt === undefined; waited += 50) cluster.runFor(50);
  cluster.onStep = () => undefined;
  cluster.runFor(1000);
  return (reachedAt ?? Number.POSITIVE_INFINITY) - startedAt;
}

/** Returns the bytes per second that an idle host sends, averaged over all hosts. */
export function idleBytes(cluster: SimulatedCluster, forMs: number): number {
  cluster.count();
  cluster.runFor(forMs);
  const rates = cluster.hosts.map(({ sentBytes }) => (sentBytes * 1000) / forMs);
  return rates.reduce((sum, rate) => sum + rate, 0) / rates.length;
}

/** Returns the longest time, in seconds, until every host reports a dead host as unreachable. */
export function worstDeath(cluster: SimulatedCluster, deaths: number): number {
  let worstMs = 0;
  for (let death = 0; death < deaths; death += 1) {
    const dead = cluster.random.pick(cluster.hosts.filter(({ isUp }) => isUp));
    if (dead === undefined) break;
    cluster.runFor(cluster.random.between(0, 5000));
    cluster.kill(dead);
    const startedAt = cluster.now;
    while (!isKnownToBeGone(cluster, dead) && cluster.now < startedAt + 120_000) cluster.runFor(100);
    worstMs = Math.max(worstMs, cluster.now - startedAt);
    cluster.runFor(20_000);
  }
  return worstMs / 1000;
}

function isKnownToBeGone(cluster: SimulatedCluster, dead: Host): boolean {
  const id: PeerId = dead.identity.peerId;
  return cluster.hosts.every(({ isUp, node }) => !isUp || node.peers.get(id)?.reachability === "unreachable");
}

/** Counts how often a live peer is reported dead during the given number of peer-hours with frame loss. */
export function falseAlarms(cluster: SimulatedCluster, peerHours: number, loss: number): number {
  let alarms = 0;
  cluster.loss = loss;
  const reported = new Set<string>();
  cluster.onStep = (_, effects) => {
    for (const effect of effects) {
      if (effect.type !== "notify" || effect.notice.type !== "peer_reachability") continue;
      const name = `${effect.notice.peer} ${Math.floor(cluster.now / 60_000)}`;
      if (!effect.notice.isReachable && !reported.has(name)) alarms += 1;
      reported.add(name);
    }
  };
  cluster.runFor((peerHours / cluster.hosts.length) * 3_600_000);
  cluster.onStep = () => undefined;
  cluster.loss = 0;
  return alarms;
}

export function spreadRow(size: number, loss: number, seconds: number, limit: number): Row {
  const name =
    loss === 0
      ? `an update reaches 99 % of ${size.toLocaleString("en-US")} peers, worst`
      : `the same, ${loss * 100} % of frames lost`;
  return limited(name, "s", seconds, limit);
}
