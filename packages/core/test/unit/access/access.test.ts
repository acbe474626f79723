import { identityOf, serviceBody } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  Access,
  type Approval,
  accessDifference,
  approvedRoutes,
  type Network,
  parsePorts,
  type Rule,
  readPortList,
  readPorts,
  readSelector,
  without,
} from "../../../src/access.ts";
import { type Cidr, type IpAddress, isInCidr, maskAddress, parseAddress } from "../../../src/encoding/cidr.ts";
import type { ServiceBody } from "../../../src/kinds/service.ts";

const network = (name: string, cidr: string, more: Partial<Network> = {}): Network => ({
  name,
  cidr,
  peer_ids: [identityOf(name).peerId],
  groups: [],
  masquerade: false,
  ...more,
});
const NETWORKS = [
  network("hq", "10.1.0.0/24"),
  network("lyon", "10.2.0.0/24", { groups: ["branches"] }),
  network("nice", "10.2.0.0/24", { groups: ["branches"], as: "10.201.0.0/24" }),
  network("dmz", "198.51.100.0/24"),
  network("hq6", "fd01::/64"),
  network("lyon6", "fd02::/64", { groups: ["branches"] }),
  network("internet", "0.0.0.0/0"),
];
const rule = (from: string, to: string, ports?: string): Rule => ({
  name: `${from}-${to}`,
  from: [from],
  to: [to],
  ports: ports?.split(","),
});

function allows(rules: readonly Rule[], text: string): boolean {
  const [source, destination, ports = ""] = text.split(" ");
  const { protocol = 0, first: port } = parsePorts(ports) ?? {};
  const ends = {
    source: parseAddress(source ?? "") as IpAddress,
    destination: parseAddress(destination ?? "") as IpAddress,
  };
  return new Access(NETWORKS, rules).check({ ...ends, protocol, port }).rules.length > 0;
}

describe("a rule", () => {
  it.each([
    ["10.2.0.7 10.1.0.5 tcp/443", true],
    ["10.201.0.7 10.1.0.5 udp/5100", true],
    ["fd02::7 fd01::5 icmp", false],
    ["10.2.0.7 10.1.0.5 icmp", true],
    ["10.2.0.7 10.1.0.5 udp/443", false],
    ["10.2.0.7 10.1.0.5 udp/5101", false],
    ["10.2.0.7 10.1.0.5 gre", false],
    ["10.1.0.5 10.2.0.7 tcp/443", false],
    ["10.3.0.7 10.1.0.5 tcp/443", false],
  ])("opens only its direction, networks and ports: %s", (text, isAllowed) => {
    expect(allows([rule("branches", "hq", "tcp/443,udp/5000-5100,icmp")], text)).toBe(isAllowed);
  });

  it("may name a part of a network, and nothing wider than one", () => {
    expect(["10.2.0.7", "10.2.0.8"].map((from) => allows([rule("10.2.0.0/29", "hq")], `${from} 10.1.0.5 esp`))).toEqual(
      [true, false],
    );
    expect(allows([rule("10.0.0.0/8", "hq")], "10.2.0.7 10.1.0.5 esp")).toBe(false);
  });

  it("to the internet opens no private or named network, and all does not include the internet", () => {
    const reached = (to: string) =>
      ["203.0.113.9", "10.1.0.5", "10.99.0.1", "100.64.0.1", "198.51.100.9"].filter((address) =>
        allows([rule("lyon", to)], `10.2.0.7 ${address} icmp`),
      );
    expect(reached("internet")).toEqual(["203.0.113.9"]);
    expect(reached("0.0.0.0/0")).toEqual(["203.0.113.9"]);
    expect(reached("all")).toEqual(["10.1.0.5", "198.51.100.9"]);
    expect(allows([rule("internet", "hq")], "203.0.113.9 10.1.0.5 icmp")).toBe(false);
  });

  it.each([
    [rule("nobody", "hq"), /refers to nobody, which is neither a network nor a group/],
    [rule("lyon", "10.9.0.0/24"), /refers to 10.9.0.0\/24, which is not inside a network/],
    [rule("internet", "hq"), /from the internet are never carried/],
  ])("that cannot work says why: %j", (wrong, text) => {
    expect(new Access(NETWORKS, []).problemOfRule(wrong)).toMatch(text);
  });
});

it("of two networks that overlap, the later one is not in force, and its problem has both names", () => {
  const access = new Access([...NETWORKS, network("late", "10.1.0.128/25")], [rule("late", "all")]);
  expect(access.conflictOf("late")).toMatch(/\(10.1.0.128\/25\) overlaps the network hq \(10.1.0.0\/24\)/);
  expect(access.connections()).toEqual([]);
});

it("the connections of a pair of networks join the ports of all its rules", () => {
  const rules = [rule("lyon", "hq", "tcp/80-90"), rule("branches", "hq", "tcp/91,icmp")];
  expect(new Access(NETWORKS, rules).connections()).toEqual([
    { from: "lyon", to: "hq", ports: ["icmp", "tcp/80-91"], rules: ["lyon-hq", "branches-hq"] },
    { from: "nice", to: "hq", ports: ["icmp", "tcp/91"], rules: ["branches-hq"] },
  ]);
});

it("a network without its holes has exactly the other addresses", async () => {
  const address = fc.bigInt(0n, 255n).map((value): IpAddress => ({ family: 4, value }));
  const cidr = fc
    .tuple(address, fc.integer({ min: 24, max: 32 }))
    .map(([one, prefix]): Cidr => ({ family: 4, prefix, network: maskAddress(one, prefix) }));
  await fc.assert(
    fc.property(cidr, fc.array(cidr), address, (whole, holes, one) => {
      const isLeft = isInCidr(whole, one) && !holes.some((hole) => isInCidr(hole, one));
      expect(without(whole, holes).filter((part) => isInCidr(part, one))).toHaveLength(isLeft ? 1 : 0);
    }),
  );
});

describe("the difference between two sets of rules", () => {
  const difference = (before: Rule[], after: Rule[]) =>
    accessDifference(new Access(NETWORKS, before), new Access(NETWORKS, after));

  it("says that the first rule to the internet takes the site's own uplink", () => {
    const rules = [rule("lyon", "internet", "tcp/443")];
    const { opens, closes } = difference([], rules);
    expect(opens).toEqual(["lyon (10.2.0.0/24) → internet (0.0.0.0/0): tcp/443"]);
    expect(closes).toEqual([
      "lyon (10.2.0.0/24) → its own uplink (0.0.0.0/0): all ports, but not 10.2.0.0/24 → 198.51.100.0/24: all ports",
      "lyon (10.2.0.0/24) → its own uplink (::/0): all ports",
    ]);
    expect(difference(rules, [])).toEqual({ opens: closes, closes: opens });
  });

  it("says that an IPv4 network loses its IPv6 uplink, even if its rule also names the IPv6 internet", () => {
    const networks = [...NETWORKS, network("internet6", "::/0")];
    const both = { ...rule("lyon", "internet"), to: ["internet6", "internet"] };
    const { closes } = accessDifference(new Access(networks, []), new Access(networks, [both]));
    expect(closes).toContain("lyon (10.2.0.0/24) → its own uplink (::/0): all ports");
  });

  it("leaves out the part that another rule still allows", () => {
    const part = rule("10.2.0.8/29", "hq", "tcp/443");
    expect(difference([rule("lyon", "hq"), part], [part])).toEqual({
      opens: [],
      closes: ["lyon (10.2.0.0/24) → hq (10.1.0.0/24): all ports, but not 10.2.0.8/29 → 10.1.0.0/24: tcp/443"],
    });
  });
});

describe("ports and names as people write them", () => {
  it.each([
    ["TCP/443", "tcp/443"],
    ["443/tcp", "tcp/443"],
    ["udp:5000 - 5100", "udp/5000-5100"],
    ["tcp/80-80", "tcp/80"],
    ["ICMPv6", "icmp"],
    ["proto/47", "gre"],
    ["HTTPS", "tcp/443"],
    ["ping", "icmp"],
    ["proto/89", "proto/89"],
  ])("%s is %s", (text, value) => expect(readPorts(text)).toEqual({ ok: true, value }));

  it.each([
    "443",
    "tcp/0",
    "tcp/65536",
    "tcp/90-80",
    "tcp/",
    "tcp/http",
    "icmp/8",
    "gre/1",
    "proto/0",
    "proto/256",
    "",
    "tcp/080",
  ])("%j is refused", (text) => expect(readPorts(text).ok).toBe(false));

  it.each<[unknown, string[] | undefined]>([
    ["tcp/80,443,8000-8100,udp/53,123", ["tcp/80", "tcp/443", "tcp/8000-8100", "udp/53", "udp/123"]],
    [
      ["tcp/80", 443],
      ["tcp/80", "tcp/443"],
    ],
    ["53,123/udp; 80 tcp", ["udp/53", "udp/123", "tcp/80"]],
    ["tcp 80, 443,", ["tcp/80", "tcp/443"]],
    ["tcp/443 icmp tcp udp", ["tcp/443", "icmp", "tcp", "udp"]],
    ["dns ssh, tcp/22", ["udp/53", "tcp/53", "tcp/22"]],
    [["Any"], undefined],
  ])("the list %j is %j", (given, value) => expect(readPortList(given)).toEqual({ ok: true, value }));

  it.each<[unknown, string]>([
    ["tcp/80,443,53/udp", "can mean tcp/443 or udp/443"],
    ["https,8443", "can mean tcp/8443 or udp/8443"],
    ["tcp,443", "can mean tcp/443 or udp/443"],
    ["proto/89,47", "can mean tcp/47 or udp/47"],
    ["tcp https", "needs a port"],
    ["tcp/80,70000", "has the item 70000"],
    ["constructor", "is not a protocol"],
    [["ssh", null], "is not a list"],
    [[], "is empty"],
    [Array.from({ length: 65 }, (_, at) => `tcp/${at + 1}`), "more than 64"],
  ])("the list %j is refused: %s", (given, problem) => {
    expect(readPortList(given)).toEqual({ ok: false, problem: expect.stringContaining(problem) });
  });

  it("a side of a rule is a name or a network", () => {
    const read = ["HQ", "10.1.0.5", "10.1.0.5/24", "a b"].map(readSelector);
    expect(read.map((one) => one.ok && one.value)).toEqual(["hq", "10.1.0.5/32", false, false]);
  });
});

describe("an approval", () => {
  const source = identityOf("source").peerId;
  const target = identityOf("target").peerId;
  const approval: Approval = {
    source_peer_id: source,
    target_peer_id: target,
    requires_interface: false,
    fully_transparent: false,
    routes: [{ route_id: 1, dest_cidr: "10.1.0.0/16" }],
  };
  const body = (changes = {}) => serviceBody(target, changes) as unknown as ServiceBody;

  it("covers the routes inside its own, and no others", () => {
    const sides = [
      { dest_cidr: "10.1.2.0/24", source_cidr: "10.9.0.0/24" },
      { dest_cidr: "10.0.0.0/8" },
      { source_cidr: "10.1.0.0/16" },
      { dest_cidr: "fd01::/64" },
    ];
    const routes = sides.map((side, at) => ({ route_id: at + 1, priority: 0, ...side }));
    expect(approvedRoutes(approval, source, body({ routes, requires_interface: false }))).toEqual([routes[0]]);
  });

  it("covers no other source, target or flag", () => {
    expect(approvedRoutes(approval, target, body())).toBeUndefined();
    for (const wider of [{ target_peer_id: source }, { requires_interface: true }])
      expect(approvedRoutes(approval, source, body(wider))).toBeUndefined();
    const withAddress = { ...approval, requires_interface: true, desired_ipv4_cidr: "10.0.0.9/24" };
    const service = { requires_interface: true, desired_ipv4_cidr: "10.0.0.9/24" };
    expect(approvedRoutes(withAddress, source, body(service))).toBeDefined();
    for (const wider of [{ fully_transparent: true }, { desired_ipv4_cidr: "10.0.0.9/8" }])
      expect(approvedRoutes(withAddress, source, body({ ...service, ...wider }))).toBeUndefined();
  });
});
