import { revoke } from "@arctic/core";
import { serviceBody } from "@arctic/testkit/core/fixtures.ts";
import { runAccidents } from "./accidents/history.ts";
import { turnHostile } from "./byzantine.ts";
import { Checkers, formCluster, isConverged, type RunResult } from "./checkers.ts";
import { CHAOS, type Fault, NO_FAULTS } from "./faults.ts";
import type { SimPeer } from "./sim-peer.ts";
import { World } from "./world.ts";

export interface Scenario {
  readonly text: string;
  /** Faults that must occur at least once in a batch of runs. */
  readonly mustHit: readonly Fault[];
  run(seed: number, peers: number): RunResult;
}

const CHAOS_MS = 8_000;
/** Core retries an unreachable peer after 90 minutes at the latest. */
const CONVERGENCE_LIMIT_MS = 2 * 3_600_000;

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  join: {
    text: "one peer adds all the others; they converge on one state and one cluster id",
    mustHit: [],
    run: formed(() => {}),
  },
  chaos: {
    text: "peers write and delete while frames are lost, duplicated and delayed, links are cut and peers restart",
    mustHit: ["loss", "duplication", "lateness", "cut", "one_way_cut", "restart"],
    run: formed((world, checkers) => {
      world.plan = CHAOS;
      const until = world.now + CHAOS_MS;
      injectFaults(world, until);
      writeAndDelete(world, checkers, until);
      world.runFor(CHAOS_MS);
    }),
  },
  partition: {
    text: "both halves of a partition write; then the partition heals",
    mustHit: [],
    run: formed((world, checkers) => {
      for (const a of world.peers)
        for (const b of world.peers) if (a.index < b.index && a.index % 2 !== b.index % 2) world.cutPair(a, b, 90_000);
      writeAndDelete(world, checkers, world.now + 60_000);
      world.runFor(90_000);
    }),
  },
  byzantine: {
    text: "three of ten members forge, steal, replay, equivocate, flood, poison and lie; the honest ones converge",
    mustHit: ["attack", "loss", "restart"],
    run: formed((world, checkers) => {
      world.plan = CHAOS;
      const until = world.now + CHAOS_MS;
      const hostile = world.peers.filter(({ index }) => index > 0 && index % 10 < 4 && index % 10 > 0);
      for (const peer of hostile) world.hostile.add(peer);
      turnHostile(world, hostile, until);
      injectFaults(world, until);
      writeAndDelete(world, checkers, until);
      world.runFor(CHAOS_MS);
    }),
  },
  clocks: {
    text: "clocks differ by minutes and jump by an hour or two months; then they are right again",
    mustHit: ["skew", "jump", "loss"],
    run: formed((world, checkers) => {
      world.plan = { ...CHAOS, restartEveryMs: 0 };
      const until = world.now + 3 * CHAOS_MS;
      injectFaults(world, until);
      setClocks(world, until);
      writeAndDelete(world, checkers, until);
      world.runFor(3 * CHAOS_MS);
      for (const peer of world.peers) world.setClock(peer, 0);
    }),
  },
  disks: {
    text: "some disks are full for a while, and some hosts are restored from an old backup",
    mustHit: ["full_disk", "old_disk", "restart"],
    run: formed((world, checkers) => {
      const until = world.now + 3 * CHAOS_MS;
      world.plan = { ...NO_FAULTS, restartEveryMs: 8_000, cutEveryMs: 8_000 };
      injectFaults(world, until);
      failDisks(world, until);
      writeAndDelete(world, checkers, until);
      world.runFor(3 * CHAOS_MS);
    }),
  },
  accidents: {
    text: "wrong clocks, full disks, restores, clones, long absences and changed options; nothing acknowledged is lost or revived",
    mustHit: ["jump", "full_disk", "old_disk", "clone", "absence", "options", "restart"],
    run: runAccidents,
  },
  leave: {
    text: "one member leaves and one is revoked while frames are lost and peers restart; the others converge",
    mustHit: ["loss", "restart"],
    run: formed((world, checkers) => {
      world.plan = CHAOS;
      const until = world.now + 30_000;
      injectFaults(world, until);
      writeAndDelete(world, checkers, until);
      const leaver = world.peers[1];
      const revoked = world.peers[2];
      const revoker = world.peers[0];
      if (world.peers.length > 3 && leaver !== undefined && revoked !== undefined && revoker !== undefined) {
        world.schedule.at(world.now + 10_000, () => world.feed(leaver, { type: "leave" }));
        world.schedule.at(world.now + 12_000, () => revokePeer(world, revoker, revoked));
      }
      world.runFor(30_000);
    }),
  },
};

/** Builds a scenario: forms a cluster, runs `happens` on it, ends all faults and waits for convergence. */
function formed(happens: (world: World, checkers: Checkers) => void): Scenario["run"] {
  return (seed, peers) => {
    const world = new World(seed);
    const checkers = new Checkers(world);
    formCluster(world, peers);
    happens(world, checkers);
    return finish(world, checkers);
  };
}

function writeAndDelete(world: World, checkers: Checkers, until: number): void {
  const services: { readonly peer: SimPeer; readonly id: string }[] = [];
  const randomName = () => `service ${Math.floor(world.random.next() * 1000)}`;
  const act = () => {
    if (world.now >= until) return;
    world.schedule.at(world.now + world.random.between(50, 1000), act);
    const peer = world.random.pick(world.peers);
    if (peer === undefined || !peer.isUp || peer.node.cluster.standing === "left" || world.hostile.has(peer)) return;
    const old = world.random.next() < 0.4 ? world.random.pick(services) : undefined;
    const owner = old?.peer.isUp ? old.peer : peer;
    const id = old?.peer.isUp ? old.id : peer.newServiceId(world.now);
    if (old === undefined) services.push({ peer, id });
    const isDelete = old !== undefined && world.random.next() < 0.5;
    world.feed(
      owner,
      isDelete
        ? { type: "delete", kind: "service", id }
        : { type: "write", kind: "service", id, body: serviceBody(owner.identity.peerId, { name: randomName() }) },
    );
    if (!owner.isUp) return;
    const record = owner.node.registry.get("service", owner.identity.peerId, id);
    if (record !== undefined && owner.stored.has(`service|${owner.identity.peerId}|${id}`))
      checkers.acknowledged(record);
  };
  act();
}

function revokePeer(world: World, by: SimPeer, whom: SimPeer): void {
  if (!by.isUp) world.schedule.at(world.now + 1000, () => revokePeer(world, by, whom));
  else {
    world.ended.add(whom);
    const records = [revoke(world.decider(world.founderOf(by)), whom.identity.peerId, "simulated")];
    world.feed(by, { type: "decide", records });
  }
}

function injectFaults(world: World, until: number): void {
  const again = (everyMs: number, act: () => void) => {
    const wait = () => {
      if (everyMs === 0) return;
      world.schedule.at(world.now + world.random.between(0.2, 1.8) * everyMs, () => {
        if (world.now >= until) return;
        act();
        wait();
      });
    };
    wait();
  };
  again(world.plan.cutEveryMs, () => {
    const a = world.random.pick(world.peers);
    const b = world.random.pick(world.peers);
    if (a === undefined || b === undefined || a === b) return;
    if (world.random.next() < 0.3) {
      world.counts.one_way_cut += 1;
      const way = `${a.index}>${b.index}`;
      world.oneWayCuts.add(way);
      world.schedule.at(world.now + world.random.between(1000, 20_000), () => world.oneWayCuts.delete(way));
      return;
    }
    world.counts.cut += 1;
    world.cutPair(a, b, world.random.between(1000, 20_000));
  });
  again(world.plan.restartEveryMs, () => {
    const peer = world.random.pick(world.peers);
    if (peer === undefined) return;
    world.counts.restart += 1;
    world.restart(peer, world.random.between(100, 5000));
  });
}

/** Skews each clock by up to 4 minutes. Until `until`, randomly chosen clocks also jump and then jump back. */
function setClocks(world: World, until: number): void {
  for (const peer of world.peers) {
    world.counts.skew += 1;
    world.setClock(peer, Math.round(world.random.between(-240_000, 240_000)));
  }
  const jump = () => {
    if (world.now >= until) return;
    world.schedule.at(world.now + world.random.between(1000, 4000), jump);
    const peer = world.random.pick(world.peers);
    const byMs = world.random.pick([3_600_000, -3_600_000, 60 * 86_400_000, 8 * 60_000]);
    if (peer === undefined || byMs === undefined || !peer.isUp || Math.abs(peer.skewMs) > 240_000) return;
    world.counts.jump += 1;
    const before = peer.skewMs;
    world.setClock(peer, before + byMs);
    world.schedule.at(world.now + world.random.between(500, 5000), () => world.setClock(peer, before));
  };
  jump();
}

function failDisks(world: World, until: number): void {
  const fail = () => {
    if (world.now >= until) return;
    world.schedule.at(world.now + world.random.between(1000, 4000), fail);
    const peer = world.random.pick(world.peers);
    if (peer === undefined || !peer.isUp) return;
    if (world.random.next() < 0.5) {
      world.counts.full_disk += 1;
      peer.isDiskFull = true;
      world.schedule.at(world.now + world.random.between(200, 3000), () => {
        peer.isDiskFull = false;
      });
    } else {
      peer.backUp();
      world.schedule.at(world.now + world.random.between(2000, 6000), () => {
        if (!peer.isUp || !peer.restoreBackup()) return;
        world.counts.old_disk += 1;
        world.restart(peer, world.random.between(100, 2000));
      });
    }
  };
  fail();
  world.schedule.at(until, () => {
    for (const peer of world.peers) peer.isDiskFull = false;
  });
}

function finish(world: World, checkers: Checkers): RunResult {
  world.plan = NO_FAULTS;
  world.cuts.clear();
  world.oneWayCuts.clear();
  const convergedAfterMs = world.runUntil(
    () => world.peers.every((peer) => peer.isUp) && isConverged(world),
    CONVERGENCE_LIMIT_MS,
  );
  checkers.checkConverged();
  return { violations: checkers.violations, counts: world.counts, convergedAfterMs };
}
