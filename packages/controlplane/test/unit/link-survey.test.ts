import type { Peer } from "@arctic/client";
import { type AskLinkHistory, surveyLinks } from "@arctic/controlplane";
import { expect, it } from "vitest";

const peerOf = (name: string, more: Partial<Peer> = {}): Peer => ({ id: name, name, state: "idle", ...more }) as Peer;

it("asks a few gateways of a large cluster, the hub among them, and names each one that has no answer", async () => {
  const site = peerOf("site");
  const branches = Array.from({ length: 500 }, (_, index) => peerOf(`branch-${index}`));
  const peers = [site, ...branches, peerOf("hub", { path: "direct" }), peerOf("here", { is_local: true })];
  const asked: string[] = [];
  const ask: AskLinkHistory = async (gateway) => {
    asked.push(gateway);
    if (gateway === site.id) throw new Error("no route");
    const recording_error = String(gateway) === "hub" ? "the disk is full" : undefined;
    return { since: "", until: "", step_seconds: 60, links: [], recording_error };
  };
  const { warnings, not_asked } = await surveyLinks(site, peers, {}, ask, 3);
  expect(asked).toEqual(["site", "here", "hub", "branch-0"]);
  expect(not_asked).toBe(499);
  expect(warnings.map(({ gateway, code }) => `${gateway.name} ${code}`)).toEqual([
    "site no_answer",
    "hub not_recording",
  ]);
});
