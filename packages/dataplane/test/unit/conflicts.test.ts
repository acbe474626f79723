import { describe, expect, test } from "vitest";
import type { ConflictInput } from "../../src/diagnose/conflict-findings.ts";
import { chainsFrom } from "../../src/diagnose/foreign-ruleset.ts";
import { findingsOn } from "./support/conflict-findings.ts";

type Expression = Record<string, unknown>;

/** As `nft -j list table` prints a table. */
function listing(
  family: string,
  table: string,
  chains: Record<string, { hook?: string; policy?: string; rules: Expression[][] }>,
) {
  const entries = Object.entries(chains);
  return JSON.stringify({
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
  });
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

const firewalld = (inputRules: Expression[][], forwardRules: Expression[][]) =>
  listing("inet", "firewalld", {
    filter_INPUT: {
      hook: "input",
      rules: [[established, accept], [link("iifname", "lo"), accept], ...inputRules, [reject]],
    },
    filter_FORWARD: { hook: "forward", rules: [[established, accept], ...forwardRules, [reject]] },
  });

const OUR_LINKS = [
  [link("iifname", "arx-*"), accept],
  [link("oifname", "arx-*"), accept],
];
const OUR_INPUT = [
  [port("tcp", { set: [22, 61_000] }), accept],
  [link("iifname", "tempest0"), accept],
  [port("udp", { range: [51_800, 51_900] }), accept],
  [match({ "&": [{ meta: { key: "mark" } }, 15] } as Expression, 1), accept],
];

const find = (json: string | undefined, more: Partial<ConflictInput> = {}) =>
  findingsOn({ chains: json === undefined ? [] : chainsFrom(json), ...more });

test("a host without other programs' rules has no conflicts", () => {
  expect(find(undefined)).toEqual([]);
});

describe("a rule set like Docker's", () => {
  test("drops the tunnels' traffic, and the finding names Docker's chain for own rules", () => {
    expect(find(docker([]))).toEqual([
      'tunnel: the firewall\'s chain FORWARD of table ip filter drops by its policy packets into and out of the tunnels; add to its own configuration, so that it stays: nft insert rule ip filter DOCKER-USER iifname "arx-*" accept; nft insert rule ip filter DOCKER-USER oifname "arx-*" accept',
    ]);
  });

  test("with the suggested rules is not a conflict", () => {
    expect(find(docker(OUR_LINKS))).toEqual([]);
  });

  test("with an unknown rule is not a conflict", () => {
    expect(find(docker([[{ xt: null }, accept]]))).toEqual([]);
    expect(find(docker([[link("iifname", "@trusted"), accept]]))).toEqual([]);
  });
});

describe("a rule set like firewalld's", () => {
  test("stops captured connections, links and tunnels, each with its own line", () => {
    const findings = find(firewalld([], []));
    expect(findings.map((text) => text.split(";")[0])).toEqual([
      "tcp: the firewall's chain filter_INPUT of table inet firewalld drops at its end captured TCP connections",
      "tcp: the firewall's chain filter_INPUT of table inet firewalld drops at its end the links of other hosts on TCP port 61000",
      "tunnel: the firewall's chain filter_INPUT of table inet firewalld drops at its end the tunnel's packets on UDP port 51840",
      "tunnel: the firewall's chain filter_INPUT of table inet firewalld drops at its end packets from WireGuard on tempest0",
      "tunnel: the firewall's chain filter_FORWARD of table inet firewalld drops at its end packets into and out of the tunnels",
    ]);
    expect(findings[0]).toContain("nft insert rule inet firewalld filter_INPUT meta mark and 0xf == 0x1 accept");
  });

  test("that accepts the services' traffic is not a conflict", () => {
    expect(find(firewalld(OUR_INPUT, OUR_LINKS))).toEqual([]);
  });

  test("that accepts one port still drops captured connections to all others", () => {
    expect(find(firewalld([[port("tcp", 22), accept], ...OUR_INPUT.slice(0, 3)], OUR_LINKS))).toEqual([
      expect.stringContaining("captured TCP connections"),
    ]);
  });
});

test("tables of other families, other hooks and NAT are ignored", () => {
  const nat = listing("ip", "nat", { out: { rules: [] } });
  expect(find(nat)).toEqual([]);
  expect(find(listing("bridge", "filter", { FORWARD: { hook: "forward", policy: "drop", rules: [] } }))).toEqual([]);
});

describe("reverse-path filtering for all links", () => {
  test("names the file and line that sets it", () => {
    const settingIn = () => "/etc/sysctl.d/99-hardening.conf, line 3";
    expect(find(undefined, { reversePathFilter: "1", settingIn })).toEqual([
      'tunnel: net.ipv4.conf.all.rp_filter is 1 and this host has no default route, so it drops packets from a tunnel if it has no route to their source; it is set in /etc/sysctl.d/99-hardening.conf, line 3: write "net.ipv4.conf.all.rp_filter = 0" there and run: sysctl -w net.ipv4.conf.all.rp_filter=0',
    ]);
  });

  test("suggests a new file if none contains the setting, and is not a conflict with a default route", () => {
    expect(find(undefined, { reversePathFilter: "2" })[0]).toContain("/etc/sysctl.d/60-arctic.conf");
    expect(find(undefined, { reversePathFilter: "1", hasDefaultRoute: true })).toEqual([]);
    expect(find(undefined, { reversePathFilter: "1", tunnels: [] })).toEqual([]);
  });
});

test("a peer behind another program's tunnel is reported for information only", () => {
  const peersBehindVpn = [{ peer: "b", address: "10.71.2.2", link: "vpn0" }];
  expect(find(undefined, { peersBehindVpn })).toEqual([expect.stringMatching(/^nothing: the way to b .* vpn0/)]);
});

test("a bridge whose packets pass the firewall hides its clients' connections", () => {
  const bridgeFilters = ["net.bridge.bridge-nf-call-iptables"];
  expect(find(undefined, { bridgeFilters })).toEqual([]);
  expect(find(undefined, { bridgeFilters, bridges: ["vmbr0"] })).toEqual([
    expect.stringMatching(
      /^tcp: net\.bridge\.bridge-nf-call-iptables is 1, .* vmbr0 .*-w net\.bridge\.bridge-nf-call-iptables=0$/,
    ),
  ]);
});

test("a kernel without BBR slows TCP down", () => {
  expect(find(undefined, { hasBbr: false })).toEqual([expect.stringMatching(/^speed: .* module tcp_bbr/)]);
});
