import { fault as typedFault } from "@arctic/core/faults";
import { peerId, sampleService } from "@arctic/testkit/cli/samples.ts";
import { describe, expect, it } from "vitest";
import { lastingFailure } from "../../../src/monitoring/notifications/machine.ts";
import { cluster, DOWN, fault, VirtualSite } from "./virtual-site.ts";

const HEALTHY = cluster();
const BETA_DOWN = cluster({ beta: DOWN });
const START_AND_END = ["started peer_down beta", "ended peer_down beta"];
const UNANSWERED = { fault: typedFault("post_failed", { cause: "no_route" }), wasAnswered: false };
const REFUSED = { fault: typedFault("post_failed", { cause: "rejected", status: "500" }), wasAnswered: true };
const uplinkDown = (uplink: string) => fault("uplink_down", { uplink, state: "down" });

describe("a problem", () => {
  it("is announced once after a minute, and again when it ends", () => {
    const site = new VirtualSite().see(BETA_DOWN, 60);
    expect(site.events).toEqual([]);
    expect(site.see(BETA_DOWN, 3540).events).toEqual(["started peer_down beta"]);
    expect(site.see(HEALTHY, 600).events).toEqual(START_AND_END);
    expect(site.delivered[1]?.events).toMatchObject([
      { started_at: "2027-01-05T10:00:05.000Z", ended_at: "2027-01-05T11:00:05.000Z" },
    ]);
  });

  it("is not announced if it is shorter, even if the clock is set or the process is paused", () => {
    const site = new VirtualSite().see(BETA_DOWN, 20);
    site.wallOffsetMs += 86_400_000;
    site.seconds += 600;
    expect(site.see(BETA_DOWN, 20).see(HEALTHY, 60).see(BETA_DOWN, 55).see(HEALTHY, 600).events).toEqual([]);
  });

  it("stays the same if its figures change, but each direction of a lossy path has its own", () => {
    const site = new VirtualSite();
    for (const percent of ["2", "20", "5"])
      site.see(cluster({ alpha: { faults: [fault("line_lossy", { peer_id: peerId("b"), percent })] } }), 40);
    site.see(cluster({ beta: { faults: [fault("line_lossy", { peer_id: peerId("a"), percent: "2" })] } }), 600);
    expect(site.events).toEqual(["started line_lossy alpha", "ended line_lossy alpha", "started line_lossy beta"]);
  });

  it("stays the same if the other end of its path reports it", () => {
    const noLinkTo = (letter: string) => ({ faults: [{ code: "no_link", facts: { peer_id: peerId(letter) } }] });
    const site = new VirtualSite().see(cluster({ alpha: noLinkTo("b") }), 120);
    expect(site.see(cluster({ beta: noLinkTo("a") }), 600).events).toEqual(["started no_link alpha"]);
  });

  it("stays the same if its host is renamed", () => {
    const site = new VirtualSite().see(BETA_DOWN, 120).see(cluster({ beta: { ...DOWN, name: "berlin" } }), 600);
    expect(site.events).toEqual(["started peer_down beta"]);
  });

  it("differs from the same fault of another uplink", () => {
    const site = new VirtualSite().see(cluster({ beta: { faults: [uplinkDown("dsl"), uplinkDown("lte")] } }), 120);
    site.see(cluster({ beta: { faults: [uplinkDown("lte")] } }), 120);
    expect(site.delivered.map(({ events }) => events.map(({ status, facts }) => `${status} ${facts.uplink}`))).toEqual([
      ["started dsl", "started lte"],
      ["ended dsl"],
    ]);
  });

  it("does not end when it gets worse, and announces each stage once", () => {
    const site = new VirtualSite();
    for (const state of ["degraded", "inactive", "degraded", "inactive", "active"] as const)
      site.see(cluster({}, { services: [sampleService("erp", { state })] }), 300);
    expect(site.events).toEqual([
      "started service_degraded erp",
      "changed service_inactive erp",
      "ended service_inactive erp",
    ]);
  });

  const inactive = (name: string) => sampleService(name, { state: "inactive", reason: "no route", routes: [] });
  const withFirewall = { beta: { faults: [fault("firewall_drops")] } };
  it.each([
    ["its host is down", cluster(withFirewall), BETA_DOWN],
    ["its data plane is down", cluster(withFirewall), cluster({ beta: { faults: [fault("dataplane_down")] } })],
    ["this site is cut off", BETA_DOWN, cluster({ beta: DOWN, charlie: DOWN })],
    [
      "a cause explains it",
      cluster({}, { services: [inactive("erp")] }),
      cluster(withFirewall, { services: [inactive("erp")] }),
    ],
    [
      "it shares a line with another one",
      cluster({}, { services: [inactive("erp")] }),
      cluster({}, { services: [inactive("crm"), inactive("erp")] }),
    ],
  ])("does not end while %s", (_, before, hidden) => {
    const site = new VirtualSite().see(before, 120).see(hidden, 3600);
    expect(site.events.map((event) => event.split(" ")[0])).toEqual(["started", "started"]);
    expect(site.see(HEALTHY, 120).events.filter((event) => event.startsWith("ended"))).toHaveLength(2);
  });

  it("ends if its host is deleted", () => {
    const site = new VirtualSite().see(BETA_DOWN, 120).see(cluster({ beta: { state: "revoked" } }), 120);
    expect(site.events).toEqual(START_AND_END);
  });

  it.each([
    [50, 10],
    [70, 45],
    [120, 180],
    [300, 900],
  ])("that is there for %i s and gone for %i s causes few messages, and the last one is true", (there, gone) => {
    const site = new VirtualSite();
    for (let round = 0; round < 50; round += 1) site.see(BETA_DOWN, there).see(HEALTHY, gone);
    const { events } = site.see(HEALTHY, 1900);
    expect(events.length).toBeGreaterThan(0);
    expect(events.length).toBeLessThanOrEqual(8);
    expect(events).toEqual(events.map((_, index) => START_AND_END[index % 2]));
    expect(events.at(-1)).toBe("ended peer_down beta");
  });

  it("about a failing webhook is announced only by other peers", () => {
    const faults = [fault("webhook_failed")];
    const site = new VirtualSite().see(cluster({ alpha: { faults }, beta: { faults } }), 120);
    expect(site.events).toEqual(["started webhook_failed beta"]);
  });
});

describe("a restart", () => {
  it("does not repeat or end an open problem, even if the peer needs time to find it again", () => {
    const site = new VirtualSite().see(BETA_DOWN, 120).restart();
    site.see(cluster({ beta: { state: "idle" } }), 300).see(BETA_DOWN, 300);
    expect(site.events).toEqual(["started peer_down beta"]);
  });

  it("at any moment loses neither the start nor the end", () => {
    for (let restartAt = 0; restartAt < 260; restartAt += 5) {
      const site = new VirtualSite();
      while (site.seconds < 400) {
        if (site.seconds === restartAt) site.restart();
        site.see(site.seconds < 180 ? BETA_DOWN : HEALTHY, 5);
      }
      expect(site.events, `restart at ${restartAt} s`).toEqual(START_AND_END);
    }
  });
});

describe("delivery", () => {
  it("groups a burst into one message", () => {
    const site = new VirtualSite().see(BETA_DOWN, 10);
    site.see(cluster({ beta: DOWN, charlie: { faults: [uplinkDown("dsl")] } }), 300);
    expect(site.delivered.map(({ events }) => events.length)).toEqual([2]);
  });

  it("backs off, reports a lasting failure, and keeps the order", () => {
    const site = new VirtualSite();
    site.failure = REFUSED;
    expect(lastingFailure(site.see(BETA_DOWN, 75).state)).toBeUndefined();
    site.see(HEALTHY, 1000);
    expect(site.attemptSeconds).toEqual([75, 80, 90, 110, 150, 230, 390, 690, 990]);
    expect(lastingFailure(site.state)).toBe(REFUSED.fault);
    site.failure = undefined;
    expect(site.see(HEALTHY, 300).events).toEqual(START_AND_END);
    expect(lastingFailure(site.state)).toBeUndefined();
  });

  it.each([
    [120_000, 195],
    [-1, 80],
    [Number.POSITIVE_INFINITY, 3675],
  ])("honours a Retry-After of %d ms, for up to an hour", (retryAfterMs, second) => {
    const site = new VirtualSite();
    site.failure = { ...REFUSED, retryAfterMs };
    expect(site.see(BETA_DOWN, 3700).attemptSeconds.slice(0, 2)).toEqual([75, second]);
  });

  it.each(["url_changed", "test_delivered"] as const)("is retried at once after %s", (type) => {
    const site = new VirtualSite();
    site.failure = REFUSED;
    site.see(BETA_DOWN, 500).failure = undefined;
    site.feed({ type });
    expect(site.events).toEqual(["started peer_down beta"]);
  });

  it("splits a message that is too large, and loses nothing", () => {
    const site = new VirtualSite();
    site.failure = { ...REFUSED, status: 413 };
    site.fails = ({ events }) => events.length > 3;
    const uplinks = [..."abcdefghij"];
    site.see(cluster({ beta: { faults: uplinks.map(uplinkDown) } }), 120);
    expect(site.delivered.flatMap(({ events }) => events.map(({ facts }) => facts.uplink))).toEqual(uplinks);
    expect(site.state).toMatchObject({ failure: undefined, maxEvents: undefined });
  });

  it.each([
    [400, 80],
    [403, 1400],
  ])("drops an event that gets %i for good, reports that, and delivers later events", (status, seconds) => {
    const site = new VirtualSite();
    site.failure = { ...REFUSED, status };
    site.fails = ({ events }) => events.some((event) => event.status === "started");
    expect(lastingFailure(site.see(BETA_DOWN, seconds).state)).toBe(REFUSED.fault);
    expect(site.see(HEALTHY, 60).delivered).toMatchObject([{ refused: 1, events: [{ status: "ended" }] }]);
    expect(site.state.queue).toEqual({ events: [], dropped: 0 });
  });

  it("bounds its queue, counts what it drops, and separates no start from its end", () => {
    const site = new VirtualSite().see(BETA_DOWN, 120);
    site.failure = REFUSED;
    for (let round = 0; round < 20; round += 1) {
      const faults = Array.from({ length: 100 }, (_, index) => uplinkDown(`${round}-${index}`));
      site.see(cluster({ beta: round < 10 ? DOWN : {}, charlie: { faults } }), 70);
      expect(site.state.queue.events.length).toBeLessThanOrEqual(1000);
    }
    site.failure = undefined;
    site.see(HEALTHY, 600);
    const byId = Map.groupBy(
      site.delivered.flatMap(({ events }) => events),
      ({ id }) => id,
    );
    for (const events of byId.values()) expect(events.map(({ status }) => status)).toEqual(["started", "ended"]);
    expect(site.delivered.reduce((sum, { dropped }) => sum + dropped, byId.size)).toBe(2001);
  });

  it.each([2, 3])("says that this site was cut off as soon as it is back, in a cluster of %i", (size) => {
    const alone = cluster({ alpha: { is_cut_off: size > 2 }, beta: DOWN, charlie: DOWN });
    const site = new VirtualSite();
    site.failure = UNANSWERED;
    site.see({ ...alone, peers: alone.peers.slice(0, size) }, 700).restart();
    site.see({ ...alone, peers: alone.peers.slice(0, size) }, 700).failure = undefined;
    expect(site.see(HEALTHY, 5).delivered).toMatchObject([{ cut_off_at: "2027-01-05T10:01:15.000Z" }]);
    expect(site.see(HEALTHY, 60).events).toEqual(
      size === 2 ? START_AND_END : ["started site_cut_off", "ended site_cut_off"],
    );
    expect(site.delivered[1]?.cut_off_at).toBeUndefined();
  });

  it("does not call this site cut off while another site answers", () => {
    const site = new VirtualSite();
    site.failure = UNANSWERED;
    expect(site.see(BETA_DOWN, 300).state.queue.cut_off_at).toBeUndefined();
  });
});
