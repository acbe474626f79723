import type { Report } from "@arctic/agent/client";
import { expect, test } from "vitest";
import { type HostHealth, healthFindings } from "../../../../dataplane/src/diagnose/host-health.ts";
import { findingsOn, HOME } from "../../../../dataplane/test/unit/support/conflict-findings.ts";
import type { MemberReply } from "../../../src/diagnosis/ask-members.ts";
import { diagnose } from "../../../src/diagnosis/diagnose.ts";
import { peerId, samplePeer, sampleService } from "../../support/samples.ts";

/** Three healthy peers. `beta` reports what `more` says. */
function cluster(more: Partial<Report> = {}): MemberReply<Report>[] {
  const names = ["alpha", "beta", "gamma"];
  return names.map((name) => {
    const peer = samplePeer(name);
    const links = names
      .filter((other) => other !== name)
      .map((other) => ({
        peer_id: peerId(other.charAt(0)),
        state: "connected" as const,
        rtt_ms: 20,
        bytes_sent: 0,
        bytes_received: 0,
        flows_open: 0,
      }));
    const value: Report = {
      peer_id: peer.id,
      name,
      agent_version: "0.2.0",
      at: "2026-01-01T00:00:00.000Z",
      checks: [{ name: "storage", status: "ok" }],
      networks: [],
      links,
      faults: [],
      findings: [],
      ...(name === "beta" ? more : {}),
    };
    return { peer, type: "answer", value };
  });
}

const check = (name: string, status: "warning" | "failing", reason: string) =>
  cluster({ checks: [{ name, status, reason }] });
const onHost = (facts: Parameters<typeof findingsOn>[0]) =>
  cluster({ findings: findingsOn(facts).map((text) => ({ part: text.split(":")[0] ?? "", text })) });
const withHealth = (health: Partial<HostHealth>) =>
  cluster({ findings: healthFindings({ missingCapabilities: [], ...health }) });
const withLink = (more: Partial<Report["links"][number]>) => {
  const [, beta] = cluster();
  if (beta?.type !== "answer") throw new Error("beta answers");
  return cluster({
    links: beta.value.links.map((link) => (link.peer_id === peerId("a") ? { ...link, ...more } : link)),
  });
};
/** A firewall that drops everything at one hook. */
const dropping = (hook: "input" | "forward") => ({
  chains: [
    { tool: "nft" as const, family: "inet", table: "firewall", name: hook, hook, dropsByPolicy: true, rules: [] },
  ],
});
const service = sampleService("lan");

/** Faults to inject into a healthy cluster, each with the expected diagnosis. */
const FAULTS: readonly (readonly [fault: string, answers: readonly MemberReply<Report>[], told: RegExp])[] = [
  [
    "a firewall drops the links of Pegasus",
    onHost({ ...dropping("input"), services: [HOME] }),
    /failing beta: .* on TCP port 61000/,
  ],
  ["a firewall drops the tunnel", onHost(dropping("input")), /failing beta: .* on UDP port 51840/],
  ["Docker drops what is forwarded", onHost(dropping("forward")), /failing beta: .* of office from lan0/],
  ["a kernel without BBR", onHost({ chains: [], hasBbr: false }), /warning beta: .*tcp_bbr/],
  [
    "a peer behind another VPN",
    onHost({ chains: [], peersBehindVpn: [{ peer: "alpha", address: "192.0.2.1", link: "vpn0" }] }),
    /note beta: .*leads through vpn0/,
  ],
  [
    "a full connection tracking table",
    withHealth({ trackedConnections: { count: 65_000, most: 65_536 } }),
    /failing beta: .*nearly full \(65000 of 65536\).*nf_conntrack_max=262144/,
  ],
  [
    "a full neighbour table",
    withHealth({ neighbours: { count: 1_020, most: 1_024 } }),
    /failing beta: .*gc_thresh3=4096/,
  ],
  ["a clock that nothing keeps", withHealth({ isClockKept: false }), /note beta: no time service .*set-ntp true/],
  ["a disk that is nearly full", withHealth({ freeBytes: 9 * 1024 ** 2 }), /note beta: the disk .* only 9 MiB/],
  [
    "a missing capability",
    withHealth({ missingCapabilities: [{ name: "CAP_NET_RAW", without: "DHCP does not work" }] }),
    /note beta: arctic-dataplane lacks CAP_NET_RAW/,
  ],
  ["a wrong clock", check("clock", "warning", "this host's clock differs: set it"), /warning beta: clock: .*set it/],
  ["an expired license", check("license", "failing", "renew it"), /failing beta: license: renew it/],
  ["a full disk", check("storage", "failing", "writes are refused"), /failing beta: storage: writes are refused/],
  ["no data plane", check("dataplane", "warning", "start arctic-dataplane"), /warning beta: dataplane: start/],
  ["a cloned host", check("identity", "warning", "another host used this key"), /warning beta: identity: another/],
  [
    "a peer that is down",
    cluster().map((answer) =>
      answer.peer.name === "beta" ? { peer: answer.peer, type: "silent" as const, reason: "no link" } : answer,
    ),
    /failing beta: it did not answer \(no link\): .*systemctl status arctic-agent/,
  ],
  [
    "a peer that root of another host may not ask",
    cluster().map((answer) =>
      answer.peer.name === "beta"
        ? { peer: answer.peer, type: "silent" as const, reason: "unsigned", needsOperator: true }
        : answer,
    ),
    /note beta: it was not asked: .* where arctic init ran/,
  ],
  [
    "a link that works one way only",
    withLink({ state: "unreachable" }),
    /warning beta: it does not reach alpha, which/,
  ],
  ["a line that loses packets", withLink({ loss: 0.08 }), /warning beta: 8\.0 % of the segments to alpha are lost/],
  ["different versions", cluster({ agent_version: "0.1.9" }), /warning cluster: .*0\.2 on alpha, gamma; 0\.1 on beta/],
  [
    "a service without a path",
    cluster({ faults: [{ service_id: service.id, name: "lan", state: "inactive", reason: "no link to alpha" }] }),
    /failing beta: the service lan is inactive: no link to alpha/,
  ],
];

const told = (...args: Parameters<typeof diagnose>) =>
  diagnose(...args).map(({ severity, peer = "cluster", text }) => `${severity} ${peer}: ${text}`);

test.each(FAULTS)("%s is reported with a remedy", (_, answers, expected) => {
  expect(told(answers, [service])).toContainEqual(expect.stringMatching(expected));
});

test("a healthy cluster has no faults", () => {
  expect(told(cluster(), [service])).toEqual([]);
});

test("a route that another service shadows is reported", () => {
  const hidden = sampleService("web");
  expect(told(cluster(), [hidden, service])).toEqual([
    expect.stringMatching(/^warning alpha: the service web gets no traffic for any → 10\.9\.0\.0\/16, because lan has/),
  ]);
  expect(told(cluster(), [{ ...hidden, target_peer_id: service.source_peer_id }, service])).toEqual([]);
});

test("a finding about the host is not repeated for each service", () => {
  const text = "the firewall drops it";
  const reason = `TCP is not carried: ${text}`;
  const faults = [{ service_id: service.id, name: "lan", state: "degraded" as const, reason }];
  expect(told(cluster({ findings: [{ part: "tcp", text }], faults }), [])).toEqual([`failing beta: ${text}`]);
});
