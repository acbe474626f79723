import type { Settings } from "@arctic/client/portable";
import { grantsAccess } from "@arctic/controlplane";
import { Access } from "@arctic/core/access";
import { peerId } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";

const hq = { name: "hq", cidr: "10.1.0.0/24", peer_ids: [peerId("a")], groups: [], masquerade: false };
const lyon = { ...hq, name: "lyon", cidr: "10.2.0.0/24" };
const unused = { ...hq, name: "unused", cidr: "10.3.0.0/24" };
const rule = { name: "web", from: ["lyon"], to: ["10.1.0.0/25"], ports: ["tcp/80-90"] };
const access = new Access([hq, lyon, unused], [rule]);
const SAMPLES = {
  rule,
  network: hq,
  device: { public_key: "a", groups: [], expires_at: "2030-01-01T00:00:00.000Z" },
  service: { target_peer_id: "a", routes: [{ dest_cidr: "10.1.0.0/24" }] },
  peer: { api_access: "internal", dashboard: false },
};
type Edit = [type: keyof typeof SAMPLES, fields: Settings];

function marksBothWays(...[type, fields]: Edit): boolean[] {
  const edited = { ...SAMPLES[type], ...fields };
  return [grantsAccess(type, SAMPLES[type], edited, access), grantsAccess(type, edited, SAMPLES[type], access)];
}

test.each<Edit>([
  ["device", { expires_at: undefined }],
  ["device", { expires_at: "2031-01-01T00:00:00.000Z" }],
  ["device", { groups: ["staff"] }],
  ["device", { network: "10.9.0.0/24" }],
  ["rule", { ports: undefined }],
  ["rule", { ports: ["tcp/80-91"] }],
  ["rule", { from: ["all"] }],
  ["rule", { to: ["hq"] }],
  ["network", { cidr: "10.1.0.0/16" }],
  ["network", { groups: ["sites"] }],
  ["service", { routes: [{ dest_cidr: "10.0.0.0/8" }] }],
  ["peer", { api_access: "full" }],
])("a %s grants access with %o, and the reverse does not", (type, fields) => {
  expect(marksBothWays(type, fields)).toEqual([true, false]);
});

test.each<Edit>([
  ["device", { dns: ["10.1.0.1"] }],
  ["rule", { ports: ["tcp/85-90", "tcp/80-84"], proxy: false }],
  ["network", { masquerade: true }],
  ["service", { bandwidth_limit_mbps: 5 }],
])("a %s grants no access with %o", (type, fields) => {
  expect(marksBothWays(type, fields)).toEqual([false, false]);
});

test("another key grants access, and so does a new network if a rule applies to it", () => {
  expect(marksBothWays("device", { public_key: "b" })).toEqual([true, true]);
  expect([lyon, unused].map((network) => grantsAccess("network", undefined, network, access))).toEqual([true, false]);
});
