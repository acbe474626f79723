import type { Report } from "@arctic/client";
import { expect, it } from "vitest";
import { freeNameLike, unusedLanOf } from "../../src/edit/likely.ts";
import type { State } from "../../src/state/cluster.ts";

it("derives a name that is free", () => {
  expect(freeNameLike("Zürich", [{ name: "zurich" }])).toBe("zurich-2");
  expect(freeNameLike("東京", [])).toBe("");
});

it("suggests a LAN that is private and unused, and is neither an uplink nor a bridge of containers", () => {
  const attached = {
    wan0: "192.168.0.2/24",
    wan1: "203.0.113.2/24",
    docker0: "172.17.0.1/16",
    lan0: "10.1.0.1/24",
    lan1: "10.2.0.1/24",
  };
  const report = {
    peer_id: "hq",
    networks: Object.entries(attached).map(([link, cidr]) => ({ link, cidr })),
    uplinks: [{ name: "wan0" }],
  };
  const state = { networks: [{ cidr: "10.1.0.0/24", peer_ids: ["hq"] }] };
  expect(unusedLanOf(state as unknown as State, report as unknown as Report)).toBe("10.2.0.0/24");
});
