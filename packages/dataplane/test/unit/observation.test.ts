import { fault, faultText } from "@arctic/core/faults";
import { expect, test } from "vitest";
import type { KernelReport } from "../../src/kernel/reconcile/reconciler.ts";
import { faultsFrom } from "../../src/monitoring/report/faults.ts";
import { observationFrom } from "../../src/monitoring/report/observation.ts";
import type { PegasusReport } from "../../src/monitoring/report/service-state.ts";
import { stopping } from "../../src/plan/contract/inspection.ts";
import { type NetworkPlan, observationSchema } from "../../src/plan/contract/plan.ts";
import type { HostInfo } from "../../src/plan/desired/host-info.ts";
import { desiredState } from "../../src/plan/gateway/desired-state.ts";
import { gatewayPlan } from "./networks/example.ts";
import { CONFIG, hostInfoFor, PEER_B, plan, ROUTED, routed } from "./support/example.ts";

const NOW = Date.parse("2026-01-01T00:00:00Z");
const PLAN = plan([routed("entry")]);
const SILENT = { bytesIn: 0, bytesOut: 0, probeAgeMs: undefined, mtu: 1350 };
const KEY = PLAN.peers[0]?.tunnel?.public_key ?? "";

const running = (lastError?: string): PegasusReport => ({
  type: "running",
  counters: {
    flowsAtMost: 4_000,
    services: [
      {
        serviceId: ROUTED,
        role: "entry",
        flowsOpen: 1,
        flowsTotal: 2,
        bytesIn: 3,
        bytesOut: 4,
        connects: { connected: 1, timed_out: 1 },
      },
    ],
    links: [
      { peerId: PEER_B, open: lastError === undefined ? 4 : 0, ...(lastError === undefined ? {} : { lastError }) },
    ],
  },
});

const kernel = (more: Partial<KernelReport> = {}): KernelReport => ({
  desired: desiredState(PLAN, hostInfoFor(PLAN), CONFIG),
  hostInfo: hostInfoFor(PLAN),
  counts: new Map([
    ["original 65554", { packets: 5, bytes: 500 }],
    ["reply 65554", { packets: 6, bytes: 600 }],
    ["reply 131090", { packets: 7, bytes: 700 }],
  ]),
  limitDrops: new Map([[ROUTED, 9]]),
  isTableCurrent: true,
  restored: [],
  pending: [],
  sysctlFailures: [],
  tunnelFault: undefined,
  tunnelPeers: new Map([[KEY, { handshakeAt: NOW - 30_000, bytesIn: 7, bytesOut: 8, probeAgeMs: 4_000, mtu: 1350 }]]),
  ...more,
});

const stateOf = (report: KernelReport, pegasus = running()): string => {
  const { state, reason } = observationFrom(PLAN, report, pegasus, NOW).services[0] ?? {};
  return reason === undefined ? String(state) : `${state}: ${reason}`;
};

test("a service is active if all its parts are in the kernel, and the report contains both counters", () => {
  const observation = observationFrom(PLAN, kernel(), running(), NOW);
  expect(observationSchema.parse(observation)).toEqual({
    observed_at: "2026-01-01T00:00:00.000Z",
    flows_at_most: 4_000,
    services: [
      {
        service_id: ROUTED,
        role: "entry",
        state: "active",
        probed_at: "2025-12-31T23:59:56.000Z",
        pegasus: { flows_open: 1, flows_total: 2, bytes_in: 3, bytes_out: 4 },
        connects: { connected: 1, timed_out: 1 },
        tempest: { packets_in: 5, bytes_in: 500, packets_out: 6, bytes_out: 600 },
        limit_drops: 9,
      },
    ],
    peers: [
      {
        peer_id: PEER_B,
        links_open: 4,
        tunnel: { handshake_at: "2025-12-31T23:59:30.000Z", bytes_in: 7, bytes_out: 8, mtu: 1350 },
      },
    ],
  });
});

test("links that the peer has opened count for the path, but do not replace an entry's own link", () => {
  const servedLinks = [
    { peerId: PEER_B, open: 2 },
    { peerId: PEER_B, open: 1, relayId: "peer_R" },
  ];
  const links = [{ peerId: PEER_B, open: 0, lastError: "refused" }];
  const pegasus: PegasusReport = { type: "running", counters: { services: [], links, servedLinks } };
  expect(observationFrom(PLAN, kernel(), pegasus, NOW).peers).toMatchObject([{ links_open: 3, relay_id: "peer_R" }]);
  expect(stateOf(kernel(), pegasus)).toContain("no link to");
});

test("a service that is carried slowly is active and says why", () => {
  const slow = [{ ...fault("no_bbr"), severity: "warning" }] as const;
  expect(observationFrom(PLAN, kernel(), running(), NOW, slow).services[0]).toMatchObject({
    state: "active",
    reason: expect.stringContaining("this kernel has no BBR"),
  });
});

test("without a handshake the tunnel is reported, with the address that was tried", () => {
  expect(stateOf(kernel({ tunnelPeers: new Map() }))).toBe(
    "degraded: traffic other than TCP is not carried: no tunnel handshake with b at 10.71.2.2:51840 yet; UDP must pass between the two hosts on that port",
  );
  const old = new Map([[KEY, { handshakeAt: NOW - 181_000, ...SILENT }]]);
  expect(stateOf(kernel({ tunnelPeers: old }))).toContain("since 2025-12-31T23:56:59.000Z");
});

test("a handshake is not enough: a probe must have come back", () => {
  const tunnelPeers = new Map([[KEY, { handshakeAt: NOW - 1_000, ...SILENT }]]);
  expect(stateOf(kernel({ tunnelPeers }))).toMatch(/^degraded: .* probes through the tunnel to b get no answer/);
});

test("without a link to the peer TCP is reported", () => {
  expect(stateOf(kernel(), running("10.71.2.2 port 61000: refused"))).toBe(
    "degraded: TCP is not carried: no link to b: 10.71.2.2 port 61000: refused",
  );
});

test("without either it is inactive", () => {
  const failed = { type: "failed", fault: fault("pegasus_failed", { cause: "not_running" }) } as const;
  expect(stateOf(kernel({ tunnelPeers: new Map() }), failed)).toMatch(
    /^inactive: TCP is not carried: Pegasus is not running; traffic other than TCP is not carried: no tunnel handshake/,
  );
});

test("a table that another program has changed makes it inactive", () => {
  expect(stateOf(kernel({ isTableCurrent: false }))).toMatch(
    /^inactive: another program has changed the nftables table/,
  );
});

test("missing kernel objects are reported with the program's error", () => {
  const pending = [
    { line: "-4 rule add x", owner: PEER_B, error: "RTNETLINK answers: File exists" },
    { line: "-6 rule add x", owner: PEER_B },
  ];
  expect(stateOf(kernel({ pending }))).toBe(
    'degraded: traffic other than TCP is not carried: the kernel lacks "-4 rule add x" (and 1 more): RTNETLINK answers: File exists',
  );
});

test("a setting that could not be written is reported with its command", () => {
  const setting = kernel().desired.host.sysctls[0];
  if (setting === undefined) throw new Error("the plan sets something");
  expect(stateOf(kernel({ sysctlFailures: [{ setting, command: "sysctl -w a=1" }] }))).toBe(
    "inactive: a setting could not be written: sysctl -w a=1",
  );
});

test("a closed port of this host is a reason only while nothing crosses to the peer", () => {
  const drop = { tool: "nft", family: "inet", table: "site", chain: "input", port: "61000", command: "nft insert" };
  const tcp = stopping("tcp", fault("port_closed", { cause: "tcp", ...drop }));
  const tunnel = stopping("tunnel", fault("port_closed", { cause: "tunnel", ...drop }));
  const closed = [tcp, tunnel];
  const observed = (report: KernelReport, pegasus: PegasusReport, own = PLAN) =>
    observationFrom(own, report, pegasus, NOW, closed).services[0];
  const exit = plan([{ ...routed("exit"), peer_id: PEER_B }]);
  const undialled: PegasusReport = { type: "running", counters: { services: [], links: [] } };
  const silent = kernel({ tunnelPeers: new Map([[KEY, { ...SILENT, handshakeAt: undefined }]]) });
  expect(observed(kernel(), running())).toMatchObject({ state: "active" });
  expect(observed(kernel(), undialled)).toMatchObject({ state: "active" });
  expect(observed(kernel(), running(), exit)).toMatchObject({ state: "active" });
  expect(observed(kernel(), undialled, exit)?.reason).toBe(`TCP is not carried: ${faultText(tcp)}`);
  expect(observed(kernel(), running("refused"))?.reason).toMatch(
    new RegExp(`refused; TCP is not carried: ${faultText(tcp)}$`),
  );
  expect(observed(silent, running())?.reason).toMatch(new RegExp(`${faultText(tunnel)}$`));
});

test("the agent gets each fault with its facts, its sentence and its peer", () => {
  const pending = [{ line: "-4 rule add x", owner: PEER_B }];
  const observed = { plan: PLAN, kernel: kernel({ pending }), pegasus: running("refused"), now: NOW, conflicts: [] };
  expect(faultsFrom(observed)).toEqual([
    {
      code: "no_link",
      facts: { cause: "dial_failed", peer_name: "b", error: "refused" },
      detail: "no link to b: refused",
      peer_id: PEER_B,
    },
    {
      code: "no_tunnel",
      facts: { cause: "object_missing", command: "-4 rule add x", more: "0", error: "" },
      detail: 'the kernel lacks "-4 rule add x"',
      peer_id: PEER_B,
    },
  ]);
});

test("a missing WireGuard is one fault of the host, and a peer without a tunnel is a fault of a rule's leg", () => {
  const faultsWith = (of: NetworkPlan, more: Partial<HostInfo>) => {
    const hostInfo = hostInfoFor(of, more);
    const report = kernel({ hostInfo, desired: desiredState(of, hostInfo, CONFIG) });
    return faultsFrom({ plan: of, kernel: report, pegasus: running(), now: NOW, conflicts: [] });
  };
  const rules = gatewayPlan({ cidr: "10.71.1.0/24" });
  expect(faultsWith(rules, { missingWireguard: "no_wg" })).toMatchObject([
    { code: "wireguard_failed", facts: { cause: "no_wg" } },
  ]);
  const peers = rules.peers.map(({ tunnel: _, ...peer }) => peer);
  const ofLeg = { code: "traffic_not_carried", facts: { cause: "peer_without_tunnel" }, peer_id: PEER_B };
  expect(faultsWith({ ...rules, peers }, {})).toMatchObject([ofLeg, ofLeg]);
});
