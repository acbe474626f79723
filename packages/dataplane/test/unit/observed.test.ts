import { expect, test } from "vitest";
import { batchErrors } from "../../src/kernel/reconcile/namespace-writer.ts";
import { limitsFromTc, observeKernel, routingFromIp } from "../../src/kernel/reconcile/observed.ts";
import { linkInNetworkOf, linksFromIp } from "../../src/plan/desired/host-links.ts";
import { createMemoryRunner } from "../support/memory-runner.ts";
import { link, route } from "./support/example.ts";

const VXLAN = {
  ifname: "arx-WEVGEMMVRZ",
  flags: ["BROADCAST", "MULTICAST", "UP", "LOWER_UP"],
  mtu: 1350,
  qdisc: "htb",
  address: "02:00:00:00:00:01",
  ifalias: "arctic:peer_01BX5ZZKBKACTAV9WEVGEMMVRZ",
  linkinfo: {
    info_kind: "vxlan",
    info_data: { id: 11, link: "tempest0", local6: "fd61::a", remote6: "fd61::b", port: 51_841 },
  },
  addr_info: [],
};

test("links are parsed as ip prints them", () => {
  expect(linksFromIp(JSON.stringify([{}, VXLAN]))).toEqual([
    {
      name: "arx-WEVGEMMVRZ",
      kind: "vxlan",
      isUp: true,
      hasCarrier: true,
      isLoopback: false,
      mtu: 1350,
      qdisc: "htb",
      mac: "02:00:00:00:00:01",
      isOurs: true,
      alias: "arctic:peer_01BX5ZZKBKACTAV9WEVGEMMVRZ",
      lower: "tempest0",
      vxlan: { vni: 11, local: "fd61::a", remote: "fd61::b", port: 51_841 },
      addresses: [],
    },
  ]);
});

test.each([
  [
    "sit0",
    { link: null, address: "0.0.0.0", linkinfo: { info_kind: "sit", info_data: { proto: "ip6ip", remote: "any" } } },
  ],
  ["a tunnel over a deleted link", { link_index: 7, linkinfo: { info_kind: "gre", info_data: { link: 7 } } }],
  ["a VLAN", { link: "eth0", linkinfo: { info_kind: "vlan", info_data: { id: 5, flags: ["REORDER_HDR"] } } }],
  [
    "a link with other types",
    { linkinfo: { info_kind: "macsec", info_data: { id: "0x1", port: "1" } }, addr_info: [{}, 1] },
  ],
])("%s does not stop the reading of links", (_, fields) => {
  const links = linksFromIp(JSON.stringify([{ ifname: "odd", flags: ["NOARP"], mtu: 1480, ...fields }, VXLAN]));
  expect(links.map(({ name }) => name)).toEqual(["odd", VXLAN.ifname]);
});

test("the host's routes are read with their links, whatever else ip prints", () => {
  const routes = [
    { dst: "default", protocol: "dhcp", nexthops: [{ gateway: "10.0.0.1", dev: "wan0" }, { dev: "wan1" }] },
    {
      dst: "10.9.0.1",
      nhid: 3,
      via: { family: "inet6", host: "fe80::1" },
      dev: "core0",
      table: "101",
      metrics: [{ mtu: 1400 }],
    },
    { type: "blackhole", dst: "10.8.0.0/16" },
    { type: "local", dst: "10.71.1.1", dev: "lan0", table: "local" },
    { type: "local", dst: "default", dev: "lo", table: "100" },
    { unknown: true },
  ];
  const rules = [
    { priority: 1000, src: "all", l3mdev: null },
    { priority: 5, not: null, sport_start: 1, sport_end: 9, table: 7 },
  ];
  expect(routingFromIp(4, JSON.stringify(rules), JSON.stringify(routes))).toEqual({
    routes: [],
    rules: [],
    rulePriorities: [1000, 5],
    localNetworks: ["10.71.1.1/32"],
    foreignRoutes: [
      { ...route("0.0.0.0/0", "wan0", "wan1"), gateways: { wan0: "10.0.0.1" } },
      { ...route("10.9.0.1/32", "core0"), gateways: { core0: "inet6 fe80::1" }, selectors: [] },
      route("10.8.0.0/16"),
    ],
  });
});

test("the parent of an address is the foreign link with the narrowest network that contains it", () => {
  const links = [
    link("wide", ["10.0.0.1/8"]),
    link("narrow", ["10.71.1.1/24"]),
    link("ours", ["10.71.1.50/32"], { isOurs: true }),
  ];
  expect(linkInNetworkOf(links, "10.71.1.50")?.name).toBe("narrow");
  expect(linkInNetworkOf(links, "10.9.9.9")?.name).toBe("wide");
  expect(linkInNetworkOf(links, "192.0.2.1")).toBeUndefined();
});

test("only the data plane's own rules and routes are observed", async () => {
  const runner = createMemoryRunner((argv) => {
    const command = argv.join(" ");
    if (command === "ip -d -j -batch -") return { stdout: `${JSON.stringify([VXLAN])}\n` };
    if (command === "tc class show dev arx-WEVGEMMVRZ")
      return { stdout: "class htb 1:2a root prio 0 rate 10Mbit ceil 10Mbit burst 25000b cburst 25000b \n" };
    if (command === "ip -4 -Numeric -j -batch -") {
      return {
        stdout: JSON.stringify([
          { priority: 0, src: "all", table: "local" },
          { priority: 1010, src: "all", fwmark: "0x10", fwmask: "0xfff0", table: "61001", protocol: "97" },
        ]),
      };
    }
    if (command === "ip -6 -Numeric -j -batch -") {
      return {
        stdout: `[]\n${JSON.stringify([{ dst: "fd61::b", dev: "tempest0", metric: 1024, protocol: "97", flags: [] }])}\n`,
      };
    }
    return argv[0] === "nft" ? { code: 1, stderr: "Error: No such file or directory" } : { stdout: "[]" };
  });
  const observed = await observeKernel(runner);
  expect(observed.rules).toEqual([{ family: 4, priority: 1010, action: "lookup 61001", mark: 0x10, mask: 0xfff0 }]);
  expect(observed.routes).toEqual([
    {
      family: 6,
      table: "main",
      type: "unicast",
      destination: "fd61::b/128",
      link: "tempest0",
      gateway: undefined,
      metric: 1024,
    },
  ]);
  expect(observed.limits).toEqual([
    { link: "arx-WEVGEMMVRZ", serviceIndex: 0x2a, bitsPerSecond: 10_000_000, hasQueue: false },
  ]);
});

test("a tool that fails is an error, not an empty kernel", async () => {
  await expect(
    observeKernel(createMemoryRunner(() => ({ code: 1, stderr: "Operation not permitted" }))),
  ).rejects.toThrow("Operation not permitted");
});

test.each([
  ["rate 1Gbit ceil", 1e9],
  ["rate 1500Mbit ceil", 1.5e9],
  ["rate 64Kbit ceil", 64_000],
  ["rate 800bit ceil", 800],
])("tc's %s is read", (rate, bitsPerSecond) => {
  expect(limitsFromTc("x", `class htb 1:1 root prio 0 ${rate} 1Gbit burst 1b`)).toEqual([
    { link: "x", serviceIndex: 1, bitsPerSecond, hasQueue: false },
  ]);
});

test("a class with a queue of ours is recognised, and that queue's own class is no limit", () => {
  const text = "class htb 1:2 root leaf 8001: prio 0 rate 2Mbit ceil 2Mbit\nclass tbf 8001:1 parent 8001: ";
  expect(limitsFromTc("x", text)).toEqual([{ link: "x", serviceIndex: 2, bitsPerSecond: 2e6, hasQueue: true }]);
});

test("errors of a batch are assigned to their lines", () => {
  const stderr = 'RTNETLINK answers: File exists\nCommand failed -:2\nCannot find device "x"\nCommand failed -:3\n';
  expect(batchErrors({ code: 1, stderr }, ["one", "two", "three"])).toEqual(
    new Map([
      ["two", "RTNETLINK answers: File exists"],
      ["three", 'Cannot find device "x"'],
    ]),
  );
});

test.each([
  ["an unknown word", 255, 'Error: either "to" is duplicate, or "use" is a garbage.\n', ["one", "two", "three"]],
  ["an unknown word after a refusal", 1, "File exists\nCommand failed -:2\nWhat is this?\n", ["two", "three"]],
  ["a missing program", 127, "spawn tc ENOENT", ["one", "two", "three"]],
  ["a kill", 1, "", ["one", "two", "three"]],
  ["a warning alone", 0, "Warning: sch_htb: quantum of class 10001 is big.\n", []],
])("after %s, each line that may not have run has an error", (_, code, stderr, expected) => {
  expect([...batchErrors({ code, stderr }, ["one", "two", "three"]).keys()]).toEqual(expected);
});
