import { lossesWithout } from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";
import { describe, expect, it } from "vitest";

const [a, b, c] = ["peer_a", "peer_b", "peer_c"] as unknown as [PeerId, PeerId, PeerId];
const configured = {
  members: [a, b, c],
  networks: [
    { name: "own", peer_ids: [a] },
    { name: "shared", peer_ids: [a, b] },
    { name: "other", peer_ids: [c] },
  ],
  devices: [
    { name: "anna", peer_id: a },
    { name: "carl", peer_id: c },
  ],
  failovers: [],
  rules: [
    { name: "to-own", from: ["other"], to: ["own"] },
    { name: "rest", from: ["carl"], to: ["shared"] },
  ],
};

describe("a cluster without one of its peers", () => {
  it("loses what has no other gateway, and the rules that name it", () => {
    expect(lossesWithout(a, configured)).toEqual({ networks: ["own"], devices: ["anna"], rules: ["to-own"] });
  });

  it("keeps the devices of a failover only if another of its gateways is still a member", () => {
    const failovers = [{ peer_ids: [a, b] }];
    expect(lossesWithout(a, { ...configured, failovers }).devices).toEqual([]);
    expect(lossesWithout(a, { ...configured, failovers, members: [a, c] }).devices).toEqual(["anna"]);
  });

  it("loses everything with its last member", () => {
    expect(lossesWithout(a, { ...configured, members: [a] })).toEqual({
      networks: ["other", "own", "shared"],
      devices: ["anna", "carl"],
      rules: ["rest", "to-own"],
    });
  });
});
