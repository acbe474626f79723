/** Random histories of ordinary accidents, with writes and decisions between them. */
import { isTombstone, type OperatorKey } from "@arctic/core";
import type { RunResult } from "../checkers.ts";
import type { SimPeer } from "../sim-peer.ts";
import { DAY_MS, NOTE, Site } from "./site.ts";

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * DAY_MS;
const SKEWS_MS = [3 * HOUR_MS, -3 * HOUR_MS, 60 * DAY_MS, -60 * DAY_MS, 5 * YEAR_MS, -YEAR_MS, -55 * YEAR_MS];
const ACCIDENTS = 4;
/** Larger clusters hide more losses, because more disks hold each record. */
const MOST_HOSTS = 4;

/** An accident that affects one host. `meanwhile` makes writes and decisions during the accident. */
type Accident = (site: Site, host: SimPeer, meanwhile: () => void) => void;

export function runAccidents(seed: number, peers: number): RunResult {
  const site = new Site(seed, Math.min(peers, MOST_HOSTS - (seed % 3)));
  const { world } = site;
  const admins: OperatorKey[] = [];
  const pickHost = () => world.random.pick(site.hosts.filter((host) => !world.ended.has(host)));
  const meanwhile = () => {
    for (let count = 0; count < 4; count += 1) {
      const host = pickHost();
      if (host?.isUp) operate(site, host, admins);
      world.runFor(world.random.between(10, 3000));
    }
  };
  for (const host of site.hosts) host.backUp();
  meanwhile();
  for (let count = 0; count < ACCIDENTS; count += 1) {
    const host = pickHost();
    if (host === undefined) break;
    if (world.random.next() < 0.3) host.backUp();
    world.random.pick(ALL)?.(site, host, meanwhile);
    meanwhile();
  }
  return site.finish();
}

function operate(site: Site, host: SimPeer, admins: OperatorKey[]): void {
  const { world } = site;
  const chance = world.random.next();
  const own = [...host.node.registry.all()].filter(
    (record) => record.owner === host.identity.peerId && record.kind !== "peer" && !isTombstone(record),
  );
  const old = world.random.pick(own);
  const admin = world.random.pick(admins);
  const other = world.random.pick(world.members().filter((one) => one !== host));
  if (chance < 0.25 && old !== undefined) site.write(host, old.kind, old.id);
  else if (chance < 0.45 && old !== undefined) site.delete(host, old.kind, old.id);
  else if (chance < 0.8)
    site.write(host, host.options.kinds?.length && chance < 0.65 ? NOTE.name : "service", host.newServiceId(world.now));
  else if (chance < 0.85 || admin === undefined) admins.push(site.createAdmin(host));
  else if (chance < 0.93 && other !== undefined && world.members().length > 2) {
    site.revokeHost(host, admin, other);
    world.runFor(1000);
  } else if (world.members().every((one) => one.node.registry.hashes.others === host.node.registry.hashes.others))
    site.revokeAdmin(host, admin);
}

/**
 * Skews the clocks of some hosts, either at startup or while the hosts run. Some clocks stay wrong until a later
 * accident or the end of the history.
 */
function wrongClocks(site: Site, hosts: readonly SimPeer[], meanwhile: () => void): void {
  const { world } = site;
  world.counts.jump += 1;
  const set = (skewMs: number) => {
    const isAtStart = world.random.next() < 0.5;
    for (const host of hosts) {
      if (isAtStart) world.stop(host);
      world.setClock(host, skewMs);
    }
    for (const host of hosts) {
      world.start(host);
      world.runFor(world.random.between(0, 1) ** 4 * 25_000);
    }
  };
  set(world.random.pick(SKEWS_MS) ?? 0);
  meanwhile();
  world.runFor(22_000);
  if (world.random.next() < 0.7) set(0);
}

const ALL: readonly Accident[] = [
  (site, host, meanwhile) => wrongClocks(site, [host], meanwhile),
  (site, _, meanwhile) => wrongClocks(site, site.hosts, meanwhile),
  function fullDisk({ world }, host, meanwhile) {
    world.counts.full_disk += 1;
    host.isDiskFull = true;
    meanwhile();
    host.isDiskFull = false;
  },
  function restore(site, host) {
    if (site.restore(host)) site.world.counts.old_disk += 1;
    site.world.runFor(100);
    site.world.start(host);
    site.settle();
  },
  function clone(site, host) {
    site.settle();
    // The clone needs the address of another member.
    if (host.node.registry.live("peer").length < 2 || !host.isUp) return;
    site.world.counts.clone += 1;
    site.clone(host);
  },
  function absence(site, host, meanwhile) {
    const { world } = site;
    // Correct the clocks first. If all hosts run with a wrong time for weeks, that time counts as the true time.
    for (const one of site.hosts) world.setClock(one, 0);
    site.settle();
    world.counts.absence += 1;
    world.stop(host);
    meanwhile();
    site.passWeeks(world.random.pick([1, 3, 6]) ?? 0);
    if (world.random.next() < 0.3) host.skewMs = world.random.pick(SKEWS_MS) ?? 0;
    world.start(host);
    site.settle();
  },
  function changedOptions({ world }, host) {
    world.counts.options += 1;
    world.counts.restart += 1;
    host.options = {
      kinds: host.options.kinds?.length ? [] : [NOTE],
      heartbeatEveryMs: world.random.pick([10_000, 60_000]) ?? 0,
    };
    world.restart(host, world.random.between(100, 5000), world.random.next() < 0.5);
  },
];
