import type { Peer } from "@arctic/client/schema";
import { overviewOf, problemsOf, siteState } from "@arctic/controlplane";
import type { PeerId, PeerView } from "@arctic/core";
import { describe, expect, it } from "vitest";
import { type Evidence, presenceFrom } from "../../../src/peer/presence.ts";
import { cluster, DOWN, fault, VirtualSite } from "../notifications/virtual-site.ts";

const NOW = 1_000_000;
const VIEWS = {
  linked: { reachability: "connected", reachedBy: 1, lastHandshakeAt: 0, lastSeenAt: NOW },
  "just linked": { reachability: "connected", reachedBy: 1, lastHandshakeAt: NOW - 2_000, lastSeenAt: NOW },
  "linked for a minute": { reachability: "connected", reachedBy: 1, lastHandshakeAt: NOW - 60_000, lastSeenAt: NOW },
  lost: { reachability: "idle", unreachedBy: ["peer_self"], lastHandshakeAt: 0, lastSeenAt: NOW - 100_000 },
  "just lost": { reachability: "idle", unreachedBy: ["peer_self"], lastHandshakeAt: 0, lastSeenAt: NOW - 1_000 },
  "never met": { reachability: "unreachable" },
  "not dialled": { reachability: "idle" },
  "reached by a twin": { reachability: "unreachable", reachedBy: 1 },
} as const;
type State = keyof typeof VIEWS;

/** Returns whether this site is cut off, and the positions of the unknown peers. */
function verdict(states: readonly State[], more: Partial<Evidence> = {}): [boolean, number[]] {
  const remote = states.map((state, at) => {
    const view = { peerId: `${at}`, standing: "member", reachedBy: 0, unreachedBy: [] };
    return Object.assign(view, VIEWS[state]) as unknown as PeerView;
  });
  const { isCutOff, unknown } = presenceFrom({ remote, withoutAgent: [], isMetered: () => false, now: NOW, ...more });
  return [isCutOff, [...unknown].map(Number)];
}

describe("what a peer says about other sites", () => {
  it.each<[string, State[], boolean, number[]]>([
    ["a site is down if another site answers", ["linked", "lost"], false, []],
    ["this site is cut off if no site answers", ["lost", "just lost"], true, [0, 1]],
    ["a site behind NAT that loses its hub knows nothing", ["lost", "never met"], true, [0, 1]],
    ["in a large cluster, the peers that are not neighbours are unknown too", ["lost", "not dialled"], true, [0, 1]],
    ["a peer that has just started knows nothing, but is not cut off", ["not dialled", "not dialled"], false, [0, 1]],
    ["the only other site counts as down", ["lost"], false, []],
    ["a gateway that hears from other sites through its twin is not cut off", ["reached by a twin", "lost"], false, []],
    ["after an outage, the other sites get time to reconnect", ["just linked", "lost"], false, [1]],
    ["a site that stays away after an outage is down", ["linked for a minute", "lost"], false, []],
    ["a site that fails after an outage is down at once", ["just linked", "just lost"], false, []],
  ])("%s", (_, states, isCutOff, unknown) => {
    expect(verdict(states)).toEqual([isCutOff, unknown]);
  });

  it("sites that fail one after the other are each reported as down", () => {
    expect(verdict(["lost", "just lost"], { provenDown: new Set(["0" as PeerId]) })).toEqual([false, []]);
    const problems = problemsOf(cluster({ alpha: { is_cut_off: false }, beta: DOWN, charlie: DOWN }));
    expect(problems.map(({ code, subject }) => `${code} ${subject.name}`)).toEqual([
      "peer_down beta",
      "peer_down charlie",
    ]);
  });

  it("a metered site gets more time to reconnect", () => {
    expect(verdict(["linked for a minute", "lost"], { isMetered: () => true })).toEqual([false, [1]]);
  });

  it("a site whose hub has lost only its agent is not cut off", () => {
    expect(verdict(["lost", "never met"], { withoutAgent: ["0"] })).toEqual([false, [1]]);
  });
});

describe("the reports of a site that is cut off", () => {
  const unknown: Partial<Peer> = { ...DOWN, is_unknown: true, last_seen_at: "2027-01-05T09:00:00Z" };
  const cutOff = cluster({
    alpha: { is_cut_off: true, faults: [fault("webhook_failed")] },
    beta: { ...unknown, faults: [fault("no_bbr")] },
    charlie: unknown,
  });

  it("name one problem, and neither blame the others nor repeat their old faults", () => {
    const { problems, sites } = overviewOf({ ...cutOff, report: { name: "alpha", links: [] } });
    expect(problems.map(({ text }) => text)).toEqual([expect.stringMatching(/^this site is cut off: /)]);
    expect(Object.fromEntries(sites.map((site) => [site.name, siteState(site)]))).toEqual({
      alpha: "up",
      beta: "unknown",
      charlie: "unknown",
    });
  });

  it("name both causes if only one site was ever linked", () => {
    const behindNat = cluster({
      alpha: { is_cut_off: true },
      beta: unknown,
      charlie: { ...unknown, last_seen_at: undefined },
    });
    expect(problemsOf(behindNat)[0]?.text).toMatch(/^this site is cut off, or beta is down: /);
    const pair = cluster({ beta: DOWN });
    expect(problemsOf({ ...pair, peers: pair.peers.slice(0, 2) })[0]?.text).toMatch(
      /^beta is down.* alpha may be cut off instead\./,
    );
  });

  it("do not blame a slow site afterwards", () => {
    const site = new VirtualSite().see(cutOff, 120).see(cluster({ charlie: unknown }), 90);
    expect(site.see(cluster(), 120).events).toEqual(["started site_cut_off", "ended site_cut_off"]);
  });
});
