import { readFileSync } from "node:fs";
import type { Fault, Server } from "@arctic/client";
import { CATALOG, type ClusterView, problemsOf } from "@arctic/controlplane";
import { faultText } from "@arctic/core/faults";
import { peerId, samplePeer, sampleService } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";
import { healthFaults } from "../../../../dataplane/src/monitoring/diagnose/host-health.ts";
import { FAULT_CODES } from "../../../../dataplane/src/plan/contract/inspection.ts";

const fault = (code: string, facts: Fault["facts"] = {}): Fault => ({ code, facts: { detail: code, ...facts } });
const cluster = (atAlpha: Fault[], atBeta: Fault[], more: Partial<ClusterView> = {}) =>
  problemsOf({
    peers: [samplePeer("alpha", { is_local: true, faults: atAlpha }), samplePeer("beta", { faults: atBeta })],
    networks: [],
    rules: [],
    services: [],
    ...more,
  }).map(({ severity, code, subject }) => `${severity} ${code} ${subject.name}`.trim());
const toAlpha = { peer_id: peerId("a") };
const toBeta = { peer_id: peerId("b") };
const broken = { services: [sampleService("lan", { state: "inactive", reason: "whatever the words are" })] };

test("a cause hides its consequences, on the path and in services", () => {
  const cut = [fault("no_link", toBeta), fault("line_lossy", toBeta)];
  expect(cluster([], [], broken)).toEqual(["failing service_inactive lan"]);
  expect(cluster(cut, [fault("no_link", toAlpha)], broken)).toEqual(["failing no_link alpha"]);
  expect(cluster(cut, [fault("port_closed")], broken)).toEqual(["failing port_closed beta"]);
  expect(cluster([], [fault("firewall_drops")], broken)).toEqual(["failing firewall_drops beta"]);
  expect(cluster([fault("license_suspended"), ...cut], [], broken)).toEqual(["failing license_suspended"]);
});

test("a fault that stops no traffic hides nothing", () => {
  expect(cluster([], [fault("no_bbr")], broken)).toEqual(["failing service_inactive lan", "warning no_bbr beta"]);
});

test("a dead forwarder is one problem, unless the path to its site explains it", () => {
  const down = (via: string) => fault("forwarder_down", { domain: "corp.example", server: "10.2.0.5", via });
  expect(cluster([down(peerId("b"))], [down("")])).toEqual(["warning forwarder_down alpha"]);
  expect(cluster([down(peerId("b")), fault("no_link", toBeta)], [])).toEqual(["failing no_link alpha"]);
});

test("a code from a later version is shown, also if it names a property of every object", () => {
  const peers = [samplePeer("alpha", { faults: ["warp_failed", "constructor"].map((code) => ({ code, facts: {} })) })];
  const texts = problemsOf({ peers, networks: [], rules: [], services: [] }).map(({ text }) => text);
  expect(texts).toEqual(["alpha: warp_failed", "alpha: constructor"]);
});

test("peers that do not answer, differ in their versions, or have shadowed routes are reported", () => {
  const peers = [samplePeer("alpha", { agent_version: "0.3.1" }), samplePeer("beta", { agent_version: "0.4.0" })];
  const silent = peers.map((peer, at) => ({ peer, reason: "no link", needsOperator: at === 1 }));
  expect(cluster([], [], { peers, silent, services: [sampleService("web"), sampleService("lan")] })).toEqual([
    "failing peer_silent alpha",
    "warning versions_differ",
    "warning service_shadowed web",
    "note peer_not_asked beta",
  ]);
});

test("a host's resources are reported with a remedy", () => {
  const found = healthFaults({
    trackedConnections: { count: 65_000, most: 65_536 },
    neighbours: { count: 1_020, most: 1_024 },
    areSysctlsReadOnly: true,
    isClockKept: false,
    freeBytes: 9 * 1024 ** 2,
    missingCapabilities: ["CAP_NET_RAW"],
  });
  expect(found.map((one) => `${one.code} ${faultText(one)}`)).toEqual(
    [
      /^table_nearly_full .*nf_conntrack_max=262144/,
      /^table_nearly_full .*gc_thresh3=4096/,
      /^sysctls_read_only .proc.sys .*systempaths=unconfined/,
      /^clock_not_kept .*set-ntp true/,
      /^disk_low .* only 9 MiB/,
      /^capability_missing .*CAP_NET_RAW/,
    ].map((pattern) => expect.stringMatching(pattern)),
  );
});

test("the catalog has every code of the data plane, and the manual has every code of the catalog", () => {
  const page = readFileSync(new URL("../../../../../docs/tasks/troubleshooting.md", import.meta.url), "utf8");
  expect(FAULT_CODES.filter((code) => !(code in CATALOG))).toEqual([]);
  expect(Object.keys(CATALOG).filter((code) => !page.includes(`\`${code}\``))).toEqual([]);
});

test("servers with the same fault are one problem", () => {
  const faults = [{ code: "server_unusable", facts: { cause: "name_taken" } }];
  const servers = ["mail", "wiki"].map((name) => ({ name, faults }) as unknown as Server);
  expect(cluster([], [], { servers })).toEqual(["warning server_unusable mail"]);
});
