import type { PeerId } from "@arctic/core";
import type { Gateway } from "@arctic/core/access";
import { expect, test } from "vitest";
import { effects, subjectsIn } from "../../src/index.ts";

const lanOf = (name: string, at: number, masquerade = false) => ({
  name,
  cidr: `10.${at}.0.0/24`,
  peer_ids: [name as PeerId],
  groups: [],
  masquerade,
});
const hq = lanOf("hq", 1);
const north = lanOf("north", 2);
const rule = (from: string, to: string) => ({ name: "rule", from: [from], to: [to] });

const ROUTER = [
  { is_uplink: true, addresses: ["203.0.113.2/24"] },
  { is_uplink: false, addresses: ["10.2.0.1/24"] },
];
const BESIDE = [{ is_uplink: false, has_router: true, addresses: ["10.2.0.5/24"] }];

function notesOn(links: Gateway["links"], before: object, after: object): string[] {
  const gateways = (name: PeerId) => ({
    name,
    faults: [],
    links: north.peer_ids.includes(name) ? links : [],
  });
  const found = effects({ subjects: subjectsIn(before) }, { subjects: subjectsIn(after) }, { now: 0, gateways });
  return (found.rerouted ?? []).flatMap(({ is_cut, text }) => (is_cut ? [] : text));
}

test.each([
  ["has one interface", [{ is_uplink: true, addresses: ["10.2.0.5/24"] }], true],
  ["also has a bridge for containers", [...BESIDE, { is_uplink: false, addresses: ["172.17.0.1/16"] }], true],
  ["is the router", ROUTER, false],
  ["has no default route", [{ is_uplink: false, addresses: ["10.2.0.1/24"] }], false],
])("a new network whose gateway %s", (_, links, isOffered) => {
  expect(notesOn(links, { networks: [hq] }, { networks: [hq, north] })).toEqual(
    isOffered ? [expect.stringContaining("arctic networks update north --masquerade")] : [],
  );
});

test.each([
  { from: "hq", to: "north", masquerade: false, needsRoute: true },
  { from: "hq", to: "north", masquerade: true, needsRoute: false },
  { from: "north", to: "hq", masquerade: true, needsRoute: true },
])("a rule from $from to $to, with masquerade $masquerade", ({ from, to, masquerade, needsRoute }) => {
  const before = { networks: [hq, { ...north, masquerade }] };
  const after = { ...before, rules: [rule(from, to)] };
  expect(notesOn(BESIDE, before, after)).toEqual(
    needsRoute ? [expect.stringContaining("must route 10.1.0.0/24 via 10.2.0.5")] : [],
  );
  expect(notesOn(BESIDE, after, after)).toEqual([]);
});

test("a new site names only its own route, under the addresses that other sites see", () => {
  const before = { networks: [hq, north], rules: [rule("all", "all")] };
  const after = { ...before, networks: [hq, north, { ...lanOf("south", 3), as: "10.203.0.0/24" }] };
  expect(notesOn(BESIDE, before, after)).toEqual([expect.stringContaining("must route 10.203.0.0/24 via 10.2.0.5")]);
});

test.each([
  { cidr: "10.2.0.0/24", address: "10.2.0.5/24", isBehindNat: false, is_cut: true, words: "To keep logins" },
  { cidr: "10.2.0.0/24", address: "10.2.0.5/24", isBehindNat: true, is_cut: false, words: "if another VPN" },
  { cidr: "203.0.113.2/32", address: "203.0.113.2/24", isBehindNat: false, is_cut: true, words: "--own-address" },
])(
  "logins to a one-armed gateway in $cidr, behind NAT: $isBehindNat",
  ({ cidr, address, isBehindNat, is_cut, words }) => {
    const links = [{ is_uplink: true, addresses: [address] }];
    const gateways = (name: PeerId) => ({
      name,
      faults: [],
      isBehindNat,
      links: north.peer_ids.includes(name) ? links : [],
    });
    const stateOf = (...networks: object[]) => ({ subjects: subjectsIn({ networks } as object) });
    const { rerouted = [] } = effects(stateOf(hq), stateOf(hq, { ...north, cidr }), { now: 0, gateways });
    expect(rerouted.filter(({ text }) => text.includes("logins"))).toMatchObject([
      { is_cut, text: expect.stringContaining(words) },
    ]);
  },
);
