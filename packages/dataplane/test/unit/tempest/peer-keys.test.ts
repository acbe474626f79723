import { beforeEach, describe, expect, test } from "vitest";
import type { DesiredTunnelPeer } from "../../../src/plan/desired/desired.ts";
import { PeerKeys } from "../../../src/tempest/peer-keys.ts";
import type { WireguardPeerStatus } from "../../../src/tempest/wireguard.ts";
import { PEER_B } from "../support/example.ts";

const FIRST = "A".repeat(43);
const NEXT = "B".repeat(43);
const THIRD = "C".repeat(43);
const NOW = 1_000_000_000;
const peer = (publicKey: string): DesiredTunnelPeer => ({
  peerId: PEER_B,
  publicKey,
  endpoint: { address: "10.71.2.2", port: 51_840 },
  overlayAddress: "fd61:7263:7469::b",
});
/** Builds WireGuard's peer status from the age of each key's handshake, in milliseconds before NOW. */
const shaken = (agesByKey: Record<string, number>): Map<string, WireguardPeerStatus> =>
  new Map(Object.entries(agesByKey).map(([key, age]) => [key, { handshakeAt: NOW - age, bytesIn: 0, bytesOut: 0 }]));

let keys: PeerKeys;
const has = (announced: string, now = NOW): string[] =>
  keys.wireguardPeers([peer(announced)], now).map(({ type, publicKey }) => `${type} ${publicKey[0]}`);

/** Returns whether a key changes. This host has the lower key. */
const follow = (status: Map<string, WireguardPeerStatus>, now: number, at: number): boolean =>
  keys.follow(status, now, { publicKey: "0", at }).changed.length > 0;

beforeEach(() => {
  keys = new PeerKeys({});
});

describe("a peer's keys", () => {
  test("with one key there is no handshake to watch", () => {
    expect(has(FIRST)).toEqual(["carrying A"]);
    expect(keys.isWatching).toBe(false);
  });

  test("the current key stays in use while the next one is announced", () => {
    has(FIRST);
    expect(has(NEXT)).toEqual(["carrying A", "standby B"]);
    expect(keys.isWatching).toBe(true);
    expect(follow(shaken({ [FIRST]: 100_000 }), NOW, 0)).toBe(false);
    expect(has(NEXT)).toEqual(["carrying A", "standby B"]);
  });

  test("the next key is used from its first handshake on, and the old one is removed", () => {
    has(FIRST);
    has(NEXT);
    expect(follow(shaken({ [FIRST]: 5_000, [NEXT]: 100 }), NOW, 0)).toBe(true);
    expect(has(NEXT)).toEqual(["carrying B"]);
    expect(keys.carrying(PEER_B)).toBe(NEXT);
    expect(keys.isWatching).toBe(false);
  });

  test("a restart during a rotation continues with the key in use", () => {
    has(FIRST);
    has(NEXT);
    keys = new PeerKeys(keys.stored);
    expect(has(NEXT)).toEqual(["carrying A", "standby B"]);
  });

  test("without a session the keys alternate at growing intervals", () => {
    has(FIRST);
    has(NEXT);
    expect(follow(new Map(), NOW + 249, 0)).toBe(false);
    expect(follow(new Map(), NOW + 250, 0)).toBe(true);
    expect(has(NEXT)).toEqual(["carrying B", "standby A"]);
    expect(follow(new Map(), NOW + 749, 0)).toBe(false);
    expect(follow(new Map(), NOW + 750, 0)).toBe(true);
    expect(has(NEXT)).toEqual(["carrying A", "standby B"]);
  });

  test("of two hosts that change their keys together, one tries first", () => {
    has(FIRST);
    has(NEXT);
    const tryingAt = (now: number) => keys.follow(new Map(), now, { publicKey: THIRD, at: NOW + 60_000 }).trying;
    expect(tryingAt(NOW + 60_250)).toEqual([]);
    expect(tryingAt(NOW + 60_500)).toEqual([PEER_B]);
  });

  test("sessions end when this host changes its own key", () => {
    has(FIRST);
    has(NEXT);
    expect(follow(shaken({ [FIRST]: 500 }), NOW + 1_500, NOW)).toBe(true);
    expect(has(NEXT)).toEqual(["carrying B", "standby A"]);
  });

  test("a handshake with the next key counts even if this host has changed its own key since", () => {
    has(FIRST);
    has(NEXT);
    expect(follow(shaken({ [FIRST]: 5_000, [NEXT]: 100 }), NOW, NOW - 50)).toBe(true);
    expect(has(NEXT)).toEqual(["carrying B"]);
  });

  test("an expired session of the old key does not cut short a try of the next key", () => {
    has(FIRST);
    has(NEXT);
    const expired = shaken({ [FIRST]: 200_000 });
    follow(expired, NOW + 250, 0);
    follow(expired, NOW + 450, 0);
    expect(has(NEXT)).toEqual(["carrying B", "standby A"]);
  });

  test("the key that gets an answer stays, and the other is removed", () => {
    has(FIRST);
    has(NEXT);
    follow(new Map(), NOW + 1_000, 0);
    expect(follow(shaken({ [NEXT]: -1_100 }), NOW + 1_200, 0)).toBe(true);
    expect(has(NEXT)).toEqual(["carrying B"]);
  });

  test("a third key replaces the second, and the first stays in use", () => {
    has(FIRST);
    has(NEXT);
    expect(has(THIRD)).toEqual(["carrying A", "standby C"]);
  });

  test("a withdrawn announcement leaves the current key", () => {
    has(FIRST);
    has(NEXT);
    expect(has(FIRST)).toEqual(["carrying A"]);
  });

  test("a peer that leaves the plan is forgotten", () => {
    has(FIRST);
    expect(keys.wireguardPeers([], NOW)).toEqual([]);
    expect(keys.stored).toEqual({});
  });
});

describe("handshake times in whole seconds, as the kernel's WireGuard gives them", () => {
  const inSecondOf = (...all: string[]): Map<string, WireguardPeerStatus> =>
    new Map(all.map((key) => [key, { handshakeAt: NOW, precisionMs: 1000, bytesIn: 0, bytesOut: 0 }]));

  test.each([
    ["the second in which this host changed its own key", [NEXT], NOW + 400],
    ["the same second as the last one of the old key", [FIRST, NEXT], 0],
  ])("count in %s", (_, handshakes, ownKeyAt) => {
    has(FIRST);
    has(NEXT);
    follow(inSecondOf(...handshakes), NOW + 600, ownKeyAt);
    expect(has(NEXT, NOW + 600)).toEqual(["carrying B"]);
  });
});
