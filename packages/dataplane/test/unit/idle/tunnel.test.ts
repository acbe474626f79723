import { describe, expect, test } from "vitest";
import { PATH_PROFILES, type ProbePace } from "../../../src/base/path-profiles.ts";
import type { DesiredTunnelPeer } from "../../../src/plan/desired/desired.ts";
import { EndpointSearch } from "../../../src/tempest/endpoint-search.ts";
import { PathMtu, SMALL } from "../../../src/tempest/path-mtu.ts";
import type { WireguardPeerStatus } from "../../../src/tempest/wireguard.ts";

const IDLE_PACES = {
  usual: PATH_PROFILES.active.tunnel.probes,
  meteredInUse: PATH_PROFILES.metered.tunnel.probes,
  metered: PATH_PROFILES.resting.tunnel.probes,
  meteredOverLinks: PATH_PROFILES.resting.tunnel.probesOverLinks,
};

describe.each([0, 300, 7000, 14_900])("two hosts on an idle path, whose probes begin %i ms apart", (offsetMs) => {
  /** Returns the times of all small probes. */
  function probe(untilMs: number, deadFromMs = untilMs) {
    const hosts = [new PathMtu(), new PathMtu()] as const;
    const sentAt: number[] = [];
    for (let now = 0; now < untilMs; now += 100)
      for (const [at, host] of hosts.entries()) {
        if (now < at * offsetMs) continue;
        host.setPace(PATH_PROFILES.idle.tunnel.probes);
        for (const size of host.advance(now).sizes) {
          if (size === SMALL) sentAt.push(now);
          if (now >= deadFromMs) continue;
          if (size === SMALL) hosts[1 - at]?.notePeerProbe(now);
          host.receive(size, now);
        }
      }
    return { hosts, sentAt };
  }

  test("share one series of probes, which keeps a mapping that lasts for 20 s", () => {
    const { sentAt } = probe(3_600_000);
    expect(sentAt.length).toBeLessThan(1.3 * 240);
    expect(Math.max(...sentAt.map((at, index) => at - (sentAt[index - 1] ?? at)))).toBeLessThan(20_000);
  });

  test("both notice a failure within 25 s", () => {
    expect(probe(625_000, 600_000).hosts.map(({ answeredAt }) => answeredAt)).toEqual([undefined, undefined]);
  });
});

describe("the probes of a tunnel", () => {
  function pathWith(pace: ProbePace) {
    const path = new PathMtu();
    const wire = { largest: 1500, roundTripS: 0, userBytes: 0, wasNarrow: false };
    const answers: { readonly size: number; readonly second: number }[] = [];
    let second = 0;
    /** Returns how many small and large probes were sent. */
    const run = (seconds: number, isDone = () => false) => {
      const sent = { small: 0, large: 0, seconds: 0 };
      for (; sent.seconds < seconds && !isDone(); sent.seconds += 1, second += 1) {
        path.setPace(pace);
        path.noteTraffic(wire.userBytes);
        const { sizes, isNarrow } = path.advance(second * 1000);
        wire.wasNarrow ||= isNarrow;
        for (const size of sizes) {
          sent[size === SMALL ? "small" : "large"] += 1;
          if (size <= wire.largest) answers.push({ size, second: second + wire.roundTripS });
        }
        while (answers[0]?.second === second) path.receive(answers.shift()?.size ?? SMALL, second * 1000);
      }
      return sent;
    };
    run(10);
    return { path, wire, run };
  }

  test.each([
    ["usual", 240, 6],
    ["metered", 35, 0],
    ["meteredOverLinks", 4, 0],
  ] as const)("at the %s pace are at most %i small and %i large ones in an idle hour", (name, small, large) => {
    const sent = pathWith(IDLE_PACES[name]).run(3600);
    expect(sent.small).toBeGreaterThan(0);
    expect(sent.small).toBeLessThanOrEqual(small);
    expect(sent.large).toBeLessThanOrEqual(large);
  });

  test.each([0, 30, 60, 96])("find a dead metered path within two minutes, %i s into the interval", (offsetS) => {
    const { path, wire, run } = pathWith(IDLE_PACES.metered);
    run(offsetS);
    wire.largest = -1;
    expect(run(600, () => path.answeredAt === undefined).seconds).toBeLessThan(120);
  });

  test("return to the usual pace with small packets, but stay small", () => {
    const { path, wire, run } = pathWith(IDLE_PACES.meteredInUse);
    wire.userBytes = 600;
    expect(run(300).large).toBe(0);
    wire.largest = -1;
    expect(run(600, () => path.answeredAt === undefined).seconds).toBeLessThanOrEqual(21);
  });

  test("find a dead metered path within seconds of a check", () => {
    const { path, wire, run } = pathWith(IDLE_PACES.metered);
    wire.largest = -1;
    path.check();
    expect(run(600, () => path.answeredAt === undefined).seconds).toBeLessThanOrEqual(6);
  });

  test("find a lower MTU within seconds of the first large packets", () => {
    const { path, wire, run } = pathWith(IDLE_PACES.metered);
    wire.largest = 1310;
    run(50);
    wire.userBytes = 1400;
    run(4);
    expect(path.mtu).toBe(1306);
  });

  test.each([1, 2, 3, 4])("keep the MTU of a path with a round trip of %i s", (roundTripS) => {
    const { path, wire, run } = pathWith(IDLE_PACES.usual);
    wire.roundTripS = roundTripS;
    run(3600, () => path.mtu !== 1350);
    expect([path.mtu, wire.wasNarrow]).toEqual([1350, false]);
  });
});

describe("the search for an endpoint", () => {
  const PEER: DesiredTunnelPeer = {
    peerId: "peer",
    publicKey: "",
    overlayAddress: "",
    endpoint: { address: "192.0.2.1", port: 1 },
    alternatives: [{ address: "127.0.0.1", port: 2 }],
  };

  /**
   * Only the direct endpoint answers, after one round trip. WireGuard forgets a handshake when the search moves to
   * another endpoint.
   */
  function searchFor(peer: DesiredTunnelPeer, roundTripMs: number, limitMs: number) {
    const search = new EndpointSearch();
    search.setPeers([peer], 0);
    const result = { handshakeAt: undefined as number | undefined, movesAfter: 0, absentMs: 0 };
    let chosenAt = 0;
    for (let now = 0; now < limitMs; now += 200) {
      const isAbsent = search.absent.has(peer.peerId);
      if (isAbsent) result.absentMs += 200;
      if (isAbsent) chosenAt = now;
      else if (search.endpointOf(peer).port === 1 && now - chosenAt >= roundTripMs) result.handshakeAt ??= now;
      const { handshakeAt } = result;
      const status: WireguardPeerStatus = { handshakeAt, bytesIn: handshakeAt ? 92 : 0, bytesOut: isAbsent ? 0 : 148 };
      if (search.advance(() => status, new Set(), now).size === 0) continue;
      chosenAt = now;
      if (handshakeAt !== undefined) result.movesAfter += 1;
    }
    return result;
  }

  test.each([200, 1400, 2400, 4600])("finds a direct path with a round trip of %i ms", (roundTripMs) => {
    expect(searchFor(PEER, roundTripMs, 60_000).handshakeAt).toBeLessThan(25_000);
  });

  test("stays with an idle metered peer whose session is not renewed", () => {
    expect(searchFor({ ...PEER, metered: "there" }, 200, 3_600_000).movesAfter).toBe(0);
    expect(searchFor(PEER, 200, 3_600_000).movesAfter).toBeGreaterThan(0);
  });

  test("mostly pauses for a silent peer on a metered path, and not for another", () => {
    const { absentMs } = searchFor({ ...PEER, metered: "here" }, Number.POSITIVE_INFINITY, 3_600_000);
    expect(absentMs / 3_600_000).toBeGreaterThan(0.8);
    expect(absentMs / 3_600_000).toBeLessThan(0.9);
    expect(searchFor(PEER, Number.POSITIVE_INFINITY, 3_600_000).absentMs).toBe(0);
  });
});
