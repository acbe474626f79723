import { describe, expect, test } from "vitest";
import type { ConflictInput } from "../../src/monitoring/diagnose/conflict-faults.ts";
import { chainsFrom } from "../../src/monitoring/diagnose/foreign-ruleset.ts";
import { faultsOn, HOME } from "./support/conflict-findings.ts";

type Expression = Record<string, unknown>;

/** A table in the output format of `nft -j list table`. */
function listing(
  family: string,
  table: string,
  chains: Record<string, { hook?: string; policy?: string; rules: Expression[][] }>,
) {
  const entries = Object.entries(chains);
  return {
    nftables: [
      { metainfo: { json_schema_version: 1 } },
      { table: { family, name: table } },
      ...entries.map(([name, { hook, policy }]) => ({
        chain: {
          family,
          table,
          name,
          ...(hook === undefined ? {} : { type: "filter", hook, prio: 0, policy: policy ?? "accept" }),
        },
      })),
      ...entries.flatMap(([chain, { rules }]) => rules.map((expr) => ({ rule: { family, table, chain, expr } }))),
    ],
  };
}

const match = (left: Expression, right: unknown, op = "=="): Expression => ({ match: { op, left, right } });
const link = (side: "iifname" | "oifname", name: string) => match({ meta: { key: side } }, name);
const port = (protocol: "tcp" | "udp", right: unknown) => match({ payload: { protocol, field: "dport" } }, right);
const established = match({ ct: { key: "state" } }, { set: ["established", "related"] });
const accept: Expression = { accept: null };
const reject: Expression = { reject: { type: "icmpx", expr: "admin-prohibited" } };
const jump = (target: string): Expression => ({ jump: { target } });

const docker = (userRules: Expression[][]) =>
  listing("ip", "filter", {
    "DOCKER-USER": { rules: [...userRules, [{ counter: {} }, { return: null }]] },
    "DOCKER-FORWARD": { rules: [[link("iifname", "docker0"), accept]] },
    FORWARD: { hook: "forward", policy: "drop", rules: [[jump("DOCKER-USER")], [jump("DOCKER-FORWARD")]] },
  });

const rejecting = (inputRules: Expression[][], forwardRules: Expression[][]) =>
  listing("inet", "site", {
    filter_INPUT: {
      hook: "input",
      rules: [[established, accept], [link("iifname", "lo"), accept], ...inputRules, [reject]],
    },
    filter_FORWARD: { hook: "forward", rules: [[established, accept], ...forwardRules, [reject]] },
  });

const OUR_INPUT = [
  [port("tcp", { set: [22, 61_000] }), accept],
  [port("udp", { range: [51_800, 51_900] }), accept],
];
const FROM_LAN = [link("iifname", "lan0"), link("oifname", "arx-*"), accept];
const to = (addr: string, len: number) =>
  match({ payload: { protocol: "ip", field: "daddr" } }, { prefix: { addr, len } });

const find = (table: unknown, more: Partial<ConflictInput> = {}) => faultsOn({ chains: chainsFrom(table), ...more });

test("a host without other programs' rules has no conflicts", () => {
  expect(find(undefined)).toEqual([]);
});

describe("a rule set like Docker's", () => {
  test("drops a service, and the finding names Docker's chain for own rules, the incoming link and the replies", () => {
    expect(find(docker([]))).toEqual([
      "all: the firewall's chain FORWARD of table ip filter drops the packets of office from lan0 to 10.71.3.0/24. On that host, if they should pass, add this rule to that firewall's own configuration, so that it stays: " +
        'nft insert rule ip filter DOCKER-USER iifname "lan0" oifname "arx-0" ip daddr 10.71.3.0/24 accept; ' +
        'nft insert rule ip filter DOCKER-USER iifname "arx-0" oifname "lan0" ct state established,related accept',
    ]);
  });

  test("is a conflict until it lets the replies pass, too", () => {
    expect(find(docker([FROM_LAN]))).toHaveLength(1);
    expect(find(docker([FROM_LAN, [established, accept]]))).toEqual([]);
  });

  test("with an unknown rule is not a conflict", () => {
    expect(find(docker([[{ xt: null }, accept]]))).toEqual([]);
    expect(find(docker([[link("iifname", "@trusted"), accept]]))).toEqual([]);
  });
});

describe("a rule set that rejects at its end", () => {
  test("stops an exit's traffic, links and tunnels, each with its own line", () => {
    expect(
      find(rejecting([], []), { services: [HOME] }).map((text) => text.replace(/\. On that host.* stays/, "")),
    ).toEqual([
      'all: the firewall\'s chain filter_FORWARD of table inet site drops the packets of home from arx-0 to 10.71.1.0/24: nft insert rule inet site filter_FORWARD iifname "arx-0" oifname "lan0" ip daddr 10.71.1.0/24 accept',
      "tcp: the firewall's chain filter_INPUT of table inet site drops links from other hosts on TCP port 61000: nft insert rule inet site filter_INPUT tcp dport 61000 accept",
      "tunnel: the firewall's chain filter_INPUT of table inet site drops the tunnel's packets on UDP port 51840: nft insert rule inet site filter_INPUT udp dport 51840 accept",
    ]);
  });

  test.each([
    ["the LAN", FROM_LAN],
    ["one port", [link("iifname", "lan0"), port("tcp", 443), accept]],
    ["a part of the network", [link("iifname", "lan0"), to("10.71.3.0", 28), accept]],
    ["the LAN by a map", [{ vmap: { key: { meta: { key: "iifname" } }, data: { set: [["lan0", accept]] } } }]],
  ])("that accepts %s is not a conflict", (_, rule) => {
    expect(find(rejecting(OUR_INPUT, [rule]))).toEqual([]);
  });

  test.each([
    ["another network", [to("10.72.0.0", 16), accept], "all"],
    ["the LAN to the uplink", [link("iifname", "lan0"), link("oifname", "wan0"), accept], "all"],
    ["only UDP", [link("iifname", "lan0"), match({ meta: { key: "l4proto" } }, "udp"), accept], "tcp"],
  ])("that accepts %s is a conflict", (_, rule, part) => {
    expect(find(rejecting(OUR_INPUT, [rule]))).toEqual([expect.stringMatching(new RegExp(`^${part}: .* office`))]);
  });

  test("that accepts clients on the uplink does not stop the service", () => {
    const found = find(
      docker([
        [established, accept],
        [link("iifname", "wan0"), link("oifname", "arx-0"), accept],
      ]),
    );
    expect(found.filter((text) => !text.startsWith("info"))).toEqual([]);
  });

  test("that accepts the veth without an incoming link lets the uplink in", () => {
    expect(find(rejecting(OUR_INPUT, [[link("oifname", "arx-*"), accept]]))).toEqual([
      expect.stringMatching(
        /^info: .* uplink wan0 out of lan0, but lets them into arx-0 .* specify the incoming interface lan0$/,
      ),
    ]);
  });
});

test("tables of other families, other hooks and NAT are ignored", () => {
  const nat = listing("ip", "nat", { out: { rules: [] } });
  expect(find(nat)).toEqual([]);
  expect(find(listing("bridge", "filter", { FORWARD: { hook: "forward", policy: "drop", rules: [] } }))).toEqual([]);
});

test("a peer behind another program's tunnel is reported for information only", () => {
  const peersBehindVpn = [{ peer: "b", address: "10.71.2.2", link: "vpn0" }];
  expect(find(undefined, { peersBehindVpn })).toEqual([expect.stringMatching(/^info: the route to b .* vpn0/)]);
});
