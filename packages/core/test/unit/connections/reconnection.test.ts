import { peerBody } from "@arctic/testkit/core/fixtures.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { Network } from "../../support/network.ts";
import { clusterOf } from "../../support/world.ts";

type Obstacle = "refused" | "silent";

const PROMISED_MS = 10 * SECOND_MS;
/** Addresses that hq announces, but that no other site reaches. */
const VLANS = Array.from({ length: 14 }, (_, at) => `10.0.${at}.1:8080`);
const SECOND_UPLINK = "192.0.2.9:8080";

function announce(network: Network, peer: TestPeer, addresses: readonly string[], isMetered = false): void {
  const body = { ...peerBody(peer.name, { addresses: [...addresses] }), is_metered: isMetered };
  network.feed(peer, { type: "write", kind: "peer", id: peer.id, body });
  network.advance(5 * SECOND_MS);
}

const isLinked = (peer: TestPeer, other: TestPeer): boolean => peer.node.peers.get(other.id)?.link !== undefined;

function msUntilLinked(network: Network, peer: TestPeer, other: TestPeer): number {
  const startedAt = network.now;
  const hasLink = () => isLinked(peer, other) && isLinked(other, peer);
  while (!hasLink() && network.now - startedAt < HOUR_MS) network.advance(100);
  return network.now - startedAt;
}

/** hq announces many addresses. The branch and its optional twin are behind NAT, so only they can dial. */
function company(obstacle: Obstacle, { hasTwin = false, isMetered = false } = {}) {
  const world = clusterOf<string>({ hq: {}, branch: {}, ...(hasTwin && { twin: {} }) });
  const { network, hq, branch, twin } = world as typeof world & Record<"hq" | "branch", TestPeer>;
  const site = twin === undefined ? [branch] : [branch, twin];
  network.alias(hq, SECOND_UPLINK);
  announce(network, hq, [...VLANS, hq.address, SECOND_UPLINK]);
  announce(network, branch, [branch.address], isMetered);
  /** Sets the addresses of hq that answer. */
  const open = (...addresses: string[]) => {
    network.obstacle = (from, address) => {
      const isLocal = site.includes(from) && site.some((peer) => peer.address === address);
      return isLocal || addresses.includes(address) ? undefined : obstacle;
    };
  };
  const interrupt = (ms: number) => {
    open();
    for (const peer of site) network.cut(peer, hq);
    for (const peer of site) network.heal(peer, hq);
    network.advance(ms);
  };
  const dialled = () => network.transcript.flatMap((line) => line.match(/^branch dials (\S+)/)?.[1] ?? []);
  interrupt(0);
  open(hq.address);
  network.advance(MINUTE_MS);
  network.transcript.length = 0;
  return { network, hq, branch, open, interrupt, dialled };
}

describe.each(["refused", "silent"] as const)("if unreachable addresses are %s, a branch behind NAT", (obstacle) => {
  it.each([2, 5, 13, 30, 100, 3600])("reconnects within ten seconds after an outage of %i s", (seconds) => {
    const { network, hq, branch, open, interrupt } = company(obstacle);
    interrupt(seconds * SECOND_MS);
    open(hq.address);
    // A real dial repeats its SYN, but a silent dial of this network is lost for good.
    const lostMs = obstacle === "silent" ? LIMITS.aloneRedialMs : 0;
    expect(msUntilLinked(network, branch, hq)).toBeLessThan(PROMISED_MS + lostMs);
  });

  it("dials only the address that last worked, if that address answers", () => {
    const { network, hq, branch, open, interrupt, dialled } = company(obstacle);
    interrupt(0);
    open(hq.address, SECOND_UPLINK);
    msUntilLinked(network, branch, hq);
    network.advance(MINUTE_MS);
    expect(dialled()).toEqual([hq.address]);
  });

  it("finds the last of sixteen addresses in its first attempt", () => {
    const { network, hq, branch, open, interrupt } = company(obstacle);
    interrupt(0);
    open(SECOND_UPLINK);
    expect(msUntilLinked(network, branch, hq)).toBeLessThan(LIMITS.dialBackoffMs + 16 * LIMITS.nextAddressMs);
    expect(branch.node.peers.get(hq.id)?.provenAddresses[0]).toBe(SECOND_UPLINK);
  });

  it("does not slow down if its uplink fails again and again", () => {
    const { network, hq, branch, open, interrupt } = company(obstacle);
    for (let outage = 0; outage < 10; outage += 1) {
      interrupt(0);
      open(hq.address);
      expect(msUntilLinked(network, branch, hq)).toBeLessThan(PROMISED_MS);
      network.advance(15 * SECOND_MS);
    }
  });

  it.each([3, 3600])("that keeps a link to its twin dials at once if a path works after %i s", (seconds) => {
    const { network, hq, branch, open, interrupt } = company(obstacle, { hasTwin: true });
    interrupt(seconds * SECOND_MS);
    open(hq.address);
    network.feed(branch, { type: "path_works", peer: hq.id });
    expect(msUntilLinked(network, branch, hq)).toBeLessThanOrEqual(LIMITS.nextAddressMs);
  });

  it("that is metered dials about two addresses a minute while hq is down", () => {
    const { network, hq, branch, open, interrupt, dialled } = company(obstacle, { isMetered: true });
    interrupt(10 * MINUTE_MS);
    network.transcript.length = 0;
    network.advance(HOUR_MS);
    expect(dialled().length).toBeLessThanOrEqual(2 * 60);
    expect(new Set(dialled()).size).toBe(VLANS.length + 2);
    open(hq.address);
    expect(msUntilLinked(network, branch, hq)).toBeLessThan(1.5 * MINUTE_MS);
  });
});

describe("a race of addresses", () => {
  it("makes one link if two addresses answer", () => {
    const { network, hq, branch, open, interrupt } = company("refused", { hasTwin: true });
    interrupt(MINUTE_MS);
    open(hq.address, SECOND_UPLINK);
    network.transcript.length = 0;
    // Hold back the answers to the first dial until the second dial has begun.
    const first = branch.handle({ type: "path_works", peer: hq.id }, network.now);
    network.now += LIMITS.nextAddressMs;
    open(hq.address, ...VLANS);
    network.alias(hq, VLANS[0] ?? "");
    network.perform(branch, first.effects);
    network.feed(branch, { type: "wake" });
    expect(network.transcript.filter((line) => line.startsWith("branch dials"))).toHaveLength(2);
    expect(network.transcript.filter((line) => line === "hq is linked with branch")).toHaveLength(1);
    expect(isLinked(branch, hq)).toBe(true);
  });

  it("reports a stopped agent as soon as its usual address refuses, although its other addresses are silent", () => {
    const { network, hq, branch, interrupt } = company("silent");
    interrupt(0);
    network.obstacle = (_, address) => (address === hq.address ? "refused" : "silent");
    network.advance(LIMITS.dialBackoffMs + 1);
    expect(branch.node.peers.get(hq.id)?.reachability).toBe("unreachable");
  });

  it("is not started for a peer that is linked", () => {
    const { network, hq, branch, dialled } = company("silent");
    network.feed(branch, { type: "path_works", peer: hq.id });
    expect(dialled()).toEqual([]);
  });
});

describe("a peer whose address has changed", () => {
  it.each(["alice", "bob"] as const)("replaces the half-open link that the other side still holds: %s", (name) => {
    const world = clusterOf({ alice: {}, bob: {} });
    const { network } = world;
    const moved = world[name];
    const other = name === "alice" ? world.bob : world.alice;
    // On a metered link, the other side would not ping by itself for a long time.
    announce(network, moved, [moved.address], true);
    network.advance(20 * SECOND_MS);
    const halfOpen = other.node.peers.get(moved.id)?.link;
    network.obstacle = (from) => (from === other ? "silent" : undefined);
    network.strand(moved);
    network.advance(PROMISED_MS);
    expect(isLinked(moved, other)).toBe(true);
    expect([undefined, halfOpen]).not.toContain(other.node.peers.get(moved.id)?.link);
  });
});
