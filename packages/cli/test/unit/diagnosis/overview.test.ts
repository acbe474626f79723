import type { Report } from "@arctic/client";
import { overviewOf } from "@arctic/controlplane";
import { peerId, samplePeer, sampleService } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";

const report = { name: "alpha", links: [] };
const alpha = samplePeer("alpha", { is_local: true });
const overview = (more: Partial<Parameters<typeof overviewOf>[0]>) =>
  overviewOf({ report, peers: [alpha], services: [], networks: [], rules: [], ...more });

test("a dead site is one problem, however many services it has, and comes before warnings", () => {
  const { problems, sites } = overview({
    peers: [
      alpha,
      samplePeer("beta", { state: "unreachable", is_down: true }),
      samplePeer("gamma", { faults: [{ code: "reported", facts: { detail: "the backup line is down" } }] }),
    ],
    services: ["x", "y"].map((name) => sampleService(name, { state: "inactive", reason: name, routes: [] })),
  });
  expect(problems).toMatchObject([
    { severity: "failing", text: "beta is down. It affects 2 services. If it is lost: arctic peers replace beta" },
    { severity: "warning", text: "gamma: the backup line is down" },
  ]);
  expect(sites.map(({ name }) => name)).toEqual(["beta", "alpha", "gamma"]);
});

test("a site that only others reach is up, and no problem", () => {
  const { problems, sites } = overview({ peers: [alpha, samplePeer("beta", { state: "unreachable" })] });
  expect([problems, sites[1]]).toMatchObject([[], { state: "up", line: "none from here" }]);
});

test.each<[string, Partial<Report["links"][number]>, string]>([
  ["datagrams in one direction", { condition: "busy", bytes_received: 9 }, "in use"],
  ["an idle connection", { condition: "idle", flows_open: 1 }, "in use"],
  ["traffic that has ended", { condition: "idle", bytes_sent: 9 }, "unused"],
])("a path without a known link and with %s", (_, traffic, line) => {
  const beta = samplePeer("beta");
  const link = {
    peer_id: beta.id,
    state: beta.state,
    bytes_sent: 0,
    bytes_received: 0,
    rate_sent_bps: 0,
    rate_received_bps: 0,
    flows_open: 0,
    ...traffic,
  };
  expect(overview({ peers: [alpha, beta], report: { name: "alpha", links: [link] } }).sites[1]).toMatchObject({ line });
});

test("a site that reaches no other one suspects its own line", () => {
  const dead = ["beta", "gamma"].map((name) => samplePeer(name, { state: "unreachable", is_down: true }));
  expect(overview({ peers: [{ ...alpha, is_cut_off: true }, ...dead] }).problems).toMatchObject([
    { text: expect.stringContaining("this site") },
  ]);
});

test("services with the same fault share a line, and repeated names are reported", () => {
  const { problems } = overview({
    peers: [alpha, samplePeer("alpha", { id: peerId("b") })],
    services: ["x", "y", "z"].map((name) =>
      sampleService(name, { state: "degraded", reason: "no tunnel", routes: [] }),
    ),
  });
  expect(problems.map(({ text }) => text)).toEqual([
    "x and 2 other services are degraded: no tunnel",
    "2 peers are named alpha, so commands need their ids",
  ]);
});
