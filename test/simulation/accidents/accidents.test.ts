import { describe, expect, it } from "vitest";
import type { SimPeer } from "../sim-peer.ts";
import { DAY_MS, Site } from "./site.ts";

const YEAR_MS = 365 * DAY_MS;

/** Creates three hosts. The owner has the services `kept` and `gone`, and a backup that contains both. */
function siteWithServices() {
  const site = new Site(1, 3);
  const [owner, other, third] = site.hosts as [SimPeer, SimPeer, SimPeer];
  const kept = owner.newServiceId(site.world.now);
  const gone = owner.newServiceId(site.world.now);
  for (const id of [kept, gone]) site.write(owner, "service", id);
  site.world.runFor(1000);
  owner.backUp();
  return { site, world: site.world, owner, other, third, kept, gone };
}

const servicesAt = ({ node }: SimPeer) => node.registry.live("service").map(({ id }) => id);

describe("a restored host", () => {
  it("that ran alone at first neither revives a service whose tombstone is gone, nor loses a later edit", () => {
    const { site, world, owner, other, third, kept, gone } = siteWithServices();
    site.delete(owner, "service", gone);
    site.write(owner, "service", kept);
    site.passWeeks(6);
    expect(other.stored.has(`service|${owner.identity.peerId}|${gone}`)).toBe(false);
    site.restore(owner);
    for (const host of [other, third]) world.cutPair(owner, host, 60_000);
    world.start(owner);
    world.runFor(60_000);
    site.settle();
    expect(site.finish().violations).toEqual([]);
  });

  it("keeps its services if it was dead for so long that nobody holds them", () => {
    const { site, world, owner, kept } = siteWithServices();
    site.passWeeks(1);
    site.write(owner, "service", kept);
    world.runFor(1000);
    site.restore(owner);
    site.passWeeks(4);
    expect(site.finish().violations).toEqual([]);
  });

  it("keeps a service that it wrote while all clocks were two months behind", () => {
    const { site, world, owner, kept } = siteWithServices();
    for (const host of site.hosts) world.setClock(host, -60 * DAY_MS);
    site.write(owner, "service", owner.newServiceId(world.now));
    world.runFor(1000);
    for (const host of site.hosts) world.setClock(host, 0);
    site.write(owner, "service", kept);
    world.runFor(100);
    site.restore(owner);
    expect(site.finish().violations).toEqual([]);
  });

  it("gets its services back if all clocks were six weeks ahead at the restore", () => {
    const { site, world, owner } = siteWithServices();
    site.write(owner, "service", owner.newServiceId(world.now));
    world.runFor(1000);
    for (const host of site.hosts) world.setClock(host, 42 * DAY_MS);
    site.write(owner, "service", owner.newServiceId(world.now));
    world.runFor(100);
    site.restore(owner);
    world.start(owner);
    site.settle();
    expect(site.finish().violations).toEqual([]);
  });

  it("from an old backup keeps a service that it wrote while all clocks were a year behind", () => {
    const { site, world, owner } = siteWithServices();
    site.passWeeks(6);
    for (const host of site.hosts) world.setClock(host, -YEAR_MS);
    site.write(owner, "service", owner.newServiceId(world.now));
    world.runFor(1000);
    site.restore(owner);
    world.start(owner);
    site.settle();
    expect(site.finish().violations).toEqual([]);
  });

  it("wins with a write that its slow clock dated before the ones that it lacks", () => {
    const { site, world, owner, other, third, kept } = siteWithServices();
    world.runFor(5000);
    site.write(owner, "service", kept);
    world.runFor(1000);
    site.restore(owner);
    for (const host of [other, third]) world.cutPair(owner, host, 15_000);
    owner.skewMs = -DAY_MS;
    world.start(owner);
    world.runFor(11_000);
    site.write(owner, "service", kept);
    expect(site.finish().violations).toEqual([]);
  });
});

describe("clocks that are years ahead", () => {
  it("on all hosts hide no running host's records, and an absent host's only until they are set", () => {
    const { site, world, owner, other, third, gone } = siteWithServices();
    const absent = third.newServiceId(world.now);
    site.write(third, "service", absent);
    world.runFor(1000);
    world.stop(third);
    site.delete(owner, "service", gone);
    const dropped: string[] = [];
    world.watch((_, __, effects) => {
      for (const effect of effects)
        if (effect.type === "notify" && effect.notice.type === "applied") dropped.push(...effect.notice.dropped);
    });
    for (const host of [owner, other]) world.setClock(host, 5 * YEAR_MS);
    world.runFor(60_000);
    expect(dropped.filter((key) => !key.includes(third.identity.peerId) && !key.endsWith(gone))).toEqual([]);
    expect(servicesAt(other)).not.toContain(absent);
    for (const host of [owner, other]) world.setClock(host, 0);
    world.runFor(30_000);
    expect(servicesAt(other)).toContain(absent);
    expect(site.finish().violations).toEqual([]);
  });

  it("on one host date none of its records, and it reports its clock", () => {
    const { site, world, owner, other, kept } = siteWithServices();
    world.setClock(owner, 5 * YEAR_MS);
    site.write(owner, "service", kept);
    world.runFor(30_000);
    expect(other.node.registry.get("service", owner.identity.peerId, kept)?.version).toBeLessThan(world.now * 1024);
    expect(owner.node.cluster.clockSkewMs).toBeCloseTo(-5 * YEAR_MS, -3);
    expect(other.node.cluster.clockSkewMs).toBeUndefined();
  });
});

it("a host whose clock shows 1971 obeys a revocation", () => {
  const { site, world, owner, other, third } = siteWithServices();
  world.setClock(other, -55 * YEAR_MS);
  site.revokeHost(third, world.founderOf(third), owner);
  world.runFor(1000);
  expect(servicesAt(other)).toEqual([]);
});

it.each([0, 1, 2])("host %i and its clone both report the duplicate, whichever side dials", (index) => {
  const site = new Site(1, 3);
  site.clone(site.hosts[index] as SimPeer);
  expect(site.violations).toEqual([]);
});

it("the model reports a lost write and a revived record", () => {
  const { site, owner, kept, gone } = siteWithServices();
  site.write(owner, "service", kept);
  site.delete(owner, "service", gone);
  owner.restoreBackup();
  owner.restart(site.world.now);
  expect(site.model.violationsAt(owner, new Set()).join()).toMatch(/lost the last write of .*revived/);
});
