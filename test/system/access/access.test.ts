import { type IpAddress, parseAddress } from "@arctic/core";
import { Access, parsePorts, type Rule } from "@arctic/core/access";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { SERVICE_ROUTED, service } from "@arctic/testkit/dataplanes/plans.ts";
import { type Host, makeCrossedWorld, missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { forge, hold, probe, serve, talk } from "@arctic/testkit/probes/probes.ts";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Gateways, network, PEERS, rule, startGateways } from "./gateways.ts";

const CLIENTS = ["10.71.1.2", "10.71.1.200", "fd71:1::2"];
const SERVERS = ["10.71.3.2", "10.71.3.200", "fd71:3::2"];
/** Addresses beyond the server's LAN: one on the internet, and one in an unnamed private network. */
const BEYOND = ["203.0.113.9", "10.99.0.9"];
const PORTS = [7000, 7001];
const NETWORKS = [
  network("office", "10.71.1.0/24", ["a"], { groups: ["branches"] }),
  network("office6", "fd71:1::/64", ["a"], { groups: ["branches"] }),
  network("hq", "10.71.3.0/24", ["b"]),
  network("hq6", "fd71:3::/64", ["b"]),
];
const MESH = [rule("all", "all")];

describeUnlessMissing(await missingForWorld(), "networks and rules on real hosts", () => {
  let world: World;
  let gateways: Gateways;

  /** Tries the connection in each key. The value is the address that the server must see, or `null` for a refusal. */
  const expectSeen = async (host: Host, wanted: Readonly<Record<string, string | null>>) => {
    const answered = Object.entries(wanted).filter(([, address]) => address !== null);
    const seen = await probe(
      world,
      host,
      Object.keys(wanted),
      answered.map(([text]) => text),
    );
    expect(seen).toEqual(Object.fromEntries(answered));
  };
  const both = (ends: string, seen: string | null, port = 7000) => ({
    [`${ends} tcp/${port}`]: seen,
    [`${ends} udp/${port}`]: seen,
  });
  const ping = (address: string) => world.inside("client", "sh", "-c", `ping -nq -c 1 -W 1 ${address} || true`);

  beforeAll(async () => {
    world = await makeCrossedWorld();
    await world.inside("client", "ip", "address", "add", "10.71.1.200/24", "dev", "c0");
    for (const address of ["10.71.3.200", ...BEYOND])
      await world.inside("server", "ip", "address", "add", address, "dev", "s0");
    await world.inside("b", "ip", "route", "add", "default", "via", "10.71.3.2");
    await world.inside("b", "sysctl", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=2");
    await serve(world, "server", [...SERVERS, ...BEYOND], PORTS);
    for (const host of ["client", "twin"] as const) await serve(world, host, ["10.71.1.2"], PORTS);
    gateways = await startGateways(world, { ab: "10.71.2.2", ba: "10.71.2.1", cb: "10.71.4.2", bc: "10.71.4.1" });
  });

  afterAll(async () => {
    gateways?.close();
    await world?.destroy();
  });

  test("the kernel, Pegasus and the check agree, also if the entry allows everything", async () => {
    const side = (...selectors: string[]) =>
      fc.uniqueArray(fc.constantFrom(...selectors), { minLength: 1, maxLength: 2 });
    const rules = fc.record({
      name: fc.constant("random"),
      from: side("all", "branches", "office", "office6", "10.71.1.128/25", "hq"),
      to: side("all", "hq", "hq6", "10.71.3.2/32", "office"),
      ports: fc.option(side("tcp/7000", "udp/7001", "tcp/6000-7001", "udp", "udp/1-7000", "gre"), { nil: undefined }),
    });
    const ends = CLIENTS.flatMap((from) =>
      SERVERS.filter((to) => to.includes(":") === from.includes(":")).map((to) => `${from} ${to}`),
    );
    const all = ends.flatMap((pair) => PORTS.flatMap((port) => Object.keys(both(pair, null, port))));
    const outcomes: boolean[] = [];
    const policies = await fc.sample(fc.array(rules, { minLength: 1, maxLength: 3 }), { seed: 7, numRuns: 4 });
    for (const [round, random] of policies.entries()) {
      const wanted = all.map((text) => [text, isAllowed(random, text) ? (text.split(" ")[0] ?? "") : null] as const);
      await gateways.apply(NETWORKS, round % 2 === 0 ? random : MESH);
      await gateways.apply(NETWORKS, random, { only: ["b"] });
      await expectSeen("client", Object.fromEntries(wanted));
      outcomes.push(...wanted.map(([, address]) => address !== null));
    }
    expect(Math.min(...[true, false].map((kind) => outcomes.filter((one) => one === kind).length))).toBeGreaterThan(10);
  });

  test.each(["a", "b"] as const)(
    "open flows end when %s alone learns that their rule is gone, and others go on",
    async (host) => {
      const kept = rule("office", "hq", "tcp/7001,udp/7001");
      await gateways.apply(NETWORKS, [kept, rule("all", "hq", "tcp/7000,udp/7000")]);
      const ending = hold(world, "client", "10.71.3.2", 7000);
      const staying = hold(world, "client", "10.71.3.2", 7001);
      for (const flows of [ending, staying]) for (const line of [/tcp flows/, /udp flows/]) await flows.waitFor(line);
      expect(ending.output()).not.toMatch(/ended/);
      await gateways.apply(NETWORKS, [kept], { only: [host] });
      await ending.ended;
      expect(staying.output()).not.toMatch(/tcp ended/);
      await staying.end("SIGKILL");
    },
  );

  test.each([
    ["its entry", ["a"]],
    ["its exit", ["b"]],
  ] as const)(
    "between networks, a service carries only what the rules allow, also if %s alone checks",
    async (_, only) => {
      const routes = [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.64.0.0/10" }];
      const narrow = [...routes, { route_id: 2, priority: 0, dest_cidr: "10.71.3.0/24" }];
      const services = {
        a: [service(SERVICE_ROUTED, "entry", PEERS.b, { routes: narrow })],
        b: [service(SERVICE_ROUTED, "exit", PEERS.a, { routes: narrow })],
      };
      const ends = { source_peer_id: PEERS.a, target_peer_id: PEERS.b };
      const terms = { ...ends, name: "limit", follows_rules: true, requires_interface: false, routes: narrow };
      await gateways.apply(NETWORKS, [], { services });
      const held = hold(world, "client", "10.71.3.2", 7001);
      for (const line of [/tcp flows/, /udp flows/]) await held.waitFor(line);
      await gateways.apply(NETWORKS, [rule("office", "hq", "tcp/7000,udp/7000")], { services, terms, only });
      await held.ended;
      await expectSeen("client", {
        ...both("10.71.1.2 10.71.3.2", "10.71.3.1"),
        ...both("10.71.1.2 10.71.3.2", null, 7001),
        ...both("10.71.1.2 10.99.0.9", "10.71.3.1", 7001),
      });
    },
  );

  test.each([
    ["an IPv4 network", undefined, "10.71.3.77/24", "10.71.3.77"],
    ["an IPv6 network", undefined, "fd71:3::77/64", "fd71:3::77"],
    ["a mapped network", "10.203.3.0/24", "10.71.3.78/24", "10.203.3.78"],
  ])("an address that moves to the gateway of %s answers ping without a new plan", async (_, as, cidr, seen) => {
    const networks = NETWORKS.map((one) => (one.name === "hq" && as !== undefined ? { ...one, as } : one));
    await gateways.apply(networks, MESH, { pingsGateways: true });
    const move = (verb: string) => world.inside("b", "ip", "address", verb, cidr, "dev", "lan0");
    await move("add");
    try {
      await expect.poll(() => ping(seen)).toContain(" 1 received");
    } finally {
      await move("delete");
    }
  });

  test.each(["a", "b"] as const)("%s alone refuses the clients and servers that a rule leaves out", async (host) => {
    const whole = rule("branches", "all");
    await gateways.apply(NETWORKS, [whole]);
    const except = ["10.71.1.128/25", "10.71.3.200/32", "hq6"];
    await gateways.apply(NETWORKS, [{ ...whole, except }, rule("branches", "all", "tcp/7001,udp/7001")], {
      only: [host],
    });
    await expectSeen("client", {
      ...both("10.71.1.2 10.71.3.2", "10.71.1.2"),
      ...both("10.71.1.2 10.71.3.200", null),
      ...both("10.71.1.200 10.71.3.2", null),
      ...both("fd71:1::2 fd71:3::2", null),
      ...both("10.71.1.200 10.71.3.200", "10.71.1.200", 7001),
    });
  });

  test("ping to a network opens neither its broadcast address, nor the gateway's addresses outside a rule", async () => {
    await world.inside("b", "sysctl", "net.ipv4.icmp_echo_ignore_broadcasts=0");
    await gateways.apply(NETWORKS, MESH, { pingsGateways: true });
    await expect.poll(() => ping("10.71.3.1")).toContain(" 1 received");
    expect(await ping("10.71.3.255")).toContain(" 0 received");
    const rules = [rule("office", "10.71.3.128/25", "icmp"), rule("all", "hq", "tcp,udp")];
    await gateways.apply(NETWORKS, rules, { pingsGateways: true });
    await expect.poll(() => ping("10.71.3.200")).toContain(" 1 received");
    expect(await ping("10.71.3.1")).toContain(" 0 received");
  });

  test("a flow between fixed ports that has lost its rule goes on under a rule for the other direction", async () => {
    const kept = [rule("all", "all", "tcp")];
    await gateways.apply(NETWORKS, [...kept, rule("office", "hq", "udp/5060")]);
    const caller = talk(world, "client", "10.71.3.2", 5060);
    const callee = talk(world, "server", "10.71.1.2", 5060);
    await Promise.all([caller.waitFor(/hears/), callee.waitFor(/hears/)]);
    await gateways.apply(NETWORKS, kept, { only: ["b"] });
    await caller.waitFor(/silence\n$/);
    await gateways.apply(NETWORKS, [...kept, rule("hq", "office", "udp/5060")]);
    await Promise.all([caller, callee].map((one) => one.waitFor(/hears\n$/, 20_000).finally(() => one.end("SIGKILL"))));
  });

  test("a server reaches its former client's port by the host's own route, once the client's network is gone", async () => {
    const onB = (script: string) => world.inside("b", "sh", "-ec", script);
    await gateways.apply(NETWORKS, MESH);
    const request = `const socket = require("dgram").createSocket("udp4", () => process.exit(0));
      socket.bind(5061, () => setInterval(() => socket.send("hello", 7000, "10.71.3.2"), 100));`;
    await world.inside("client", process.execPath, "-e", request);
    await gateways.apply(NETWORKS.slice(1), MESH);
    await onB(`ip route add 10.71.1.2 via 10.71.2.1
      nft 'table ip sent { chain out { type filter hook postrouting priority 500; udp dport 5061 ip daddr 10.71.1.2 counter; }; }'`);
    try {
      await world.inside("server", "bash", "-c", "echo hello > /dev/udp/10.71.1.2/5061");
      await expect.poll(() => onB("nft list table ip sent")).toContain("packets 1 ");
    } finally {
      await onB("ip route delete 10.71.1.2; nft delete table ip sent");
    }
  });

  test("a refused datagram opens neither the firewall nor the rules for the way back", async () => {
    await gateways.apply(NETWORKS, [rule("hq", "office", "udp/5061")]);
    const firewall = "add table inet site; add chain inet site in { type filter hook forward priority 0; }";
    await world.inside("a", "nft", `${firewall}; add rule inet site in iifname arx-0 ct state new counter drop`);
    const phones = [talk(world, "client", "10.71.3.2", 5061), talk(world, "server", "10.71.1.2", 5061)];
    await gateways.process("a").waitFor(/"port":"udp\/5061"/);
    const listing = () => world.inside("a", "nft", "list table inet site");
    await expect.poll(listing, { timeout: 20_000 }).toMatch(/packets \d{4}/);
    expect(phones.map((one) => one.output())).toEqual(["", ""]);
    await world.inside("a", "nft", "delete table inet site");
    await Promise.all(phones.map((one) => one.waitFor(/hears/).finally(() => one.end("SIGKILL"))));
  });

  test("a client is masqueraded, also if its server has just sent it a datagram", async () => {
    await gateways.apply([...NETWORKS.slice(0, 2), network("hq", "10.71.3.0/24", ["b"], { masquerade: true })], MESH);
    const header = "struct.pack('!4H', 7001, 9, 8, 0)";
    const send = `import socket, struct; socket.socket(2, 3, 17).sendto(${header}, ('10.71.1.2', 0))`;
    await world.inside("server", "python3", "-c", send);
    await expectSeen("client", both("10.71.1.2 10.71.3.2", "10.71.3.1", 7001));
  });

  test("without a rule, the entry refuses, counts and logs what it would have routed in the clear", async () => {
    await world.inside("a", "ip", "route", "add", "default", "via", "10.71.2.2");
    await gateways.apply(NETWORKS, []);
    const denied = async () => (await gateways.client("a").observe()).denied_packets ?? 0;
    const before = await denied();
    await expectSeen("client", both("10.71.1.2 10.71.3.2", null, 7005));
    expect(await denied()).toBeGreaterThanOrEqual(before + 2);
    await gateways.process("a").waitFor(/"source":"10.71.1.2","destination":"10.71.3.2","port":"udp\/7005"/);
    const counted = await denied();
    await world.inside("a", "nft", "flush ruleset");
    await gateways.apply(NETWORKS, []);
    expect(await denied()).toBeGreaterThanOrEqual(counted);
  });

  test("a peer sends only from its own networks", async () => {
    await gateways.apply(NETWORKS, MESH);
    const halves = [network("office", "10.71.1.0/25", ["a"]), network("other", "10.71.1.128/25", ["c"])];
    await gateways.apply([...halves, network("hq", "10.71.3.0/24", ["b"])], MESH, { only: ["b"] });
    await expectSeen("client", { ...both("10.71.1.2 10.71.3.2", "10.71.1.2"), ...both("10.71.1.200 10.71.3.2", null) });
  });

  test("a new flow out of the veth cannot have the gateway's own address", async () => {
    await gateways.apply(NETWORKS, MESH);
    const counters = ["10.71.1.1", "10.71.3.9"].map((source) => `ip saddr ${source} udp dport 7000 counter;`).join(" ");
    await world.inside(
      "client",
      "nft",
      `table ip watch { chain in { type filter hook input priority 0; ${counters} }; }`,
    );
    const inner = { ...world, inside: world.behindVeth };
    for (const source of ["10.71.1.1", "10.71.3.9"]) await forge(inner, "a", source, "10.71.1.2", 64);
    const listing = () => world.inside("client", "nft", "list table ip watch");
    await expect.poll(listing, { timeout: 10_000 }).toContain("10.71.3.9 udp dport 7000 counter packets 1 ");
    expect(await listing()).toContain("10.71.1.1 udp dport 7000 counter packets 0 ");
  });

  // A network's other gateway puts such packets on the LAN. The source of the error is the gateway's first address,
  // not a LAN address.
  test.each([
    ["its lifetime ends", "10.71.3.77", 1],
    ["no machine has its address", "10.71.3.78", 64],
  ])("the error for a far client's packet from the LAN is not sent in the clear if %s", async (_, to, ttl) => {
    await gateways.apply(NETWORKS, MESH);
    const watch = `table ip watch { chain in { type filter hook prerouting priority -300; ip daddr 10.71.1.9 counter; }; }`;
    await world.inside("server", "nft", watch);
    await world.inside("server", "ip", "route", "add", to, "via", "10.71.3.1");
    const errors = async () => Number(/IcmpOutMsgs +(\d+)/.exec(await world.inside("b", "nstat", "-asz"))?.[1]);
    const before = await errors();
    await forge(world, "server", "10.71.1.9", to, ttl);
    await expect.poll(errors, { timeout: 10_000 }).toBeGreaterThan(before);
    const seen = await world.inside("server", "sh", "-c", "nft list table ip watch; nft delete table ip watch");
    expect(seen).toContain("counter packets 0 ");
  });

  test("a service carries what no rule allows, and a gateway's own programs count as its network", async () => {
    const routes = [{ route_id: 1, priority: 0, dest_cidr: "10.71.0.0/22" }];
    const services = {
      a: [service(SERVICE_ROUTED, "entry", PEERS.b, { routes })],
      b: [service(SERVICE_ROUTED, "exit", PEERS.a, { routes })],
    };
    await gateways.apply(NETWORKS, [rule("office", "hq", "tcp/7000,udp/7000")], { services });
    await expectSeen("client", {
      ...both("10.71.1.2 10.71.3.2", "10.71.1.2"),
      ...both("10.71.1.2 10.71.3.2", "10.71.3.1", 7001),
    });
    await expectSeen("a", both("0.0.0.0 10.71.3.2", "10.71.1.1"));
  });

  test("two sites with the same addresses are mapped one to one, in both directions", async () => {
    await gateways.apply([...NETWORKS, network("twin", "10.71.1.0/24", ["c"], { as: "10.201.1.0/24" })], MESH);
    await expectSeen("twin", both("10.71.1.2 10.71.3.2", "10.201.1.2"));
    await expectSeen("client", both("10.71.1.2 10.71.3.2", "10.71.1.2"));
    await serve(world, "c", ["10.71.1.1"], PORTS);
    await expectSeen("server", { ...both("10.71.3.2 10.201.1.2", "10.71.3.2"), ...both("10.71.3.2 10.201.1.1", null) });
  });

  test("the internet through a gateway is masqueraded, and opens no private network", async () => {
    const networks = [...NETWORKS, network("internet", "0.0.0.0/0", ["b"])];
    await gateways.apply(networks, [rule("office", "internet")]);
    const closed = { ...both("10.71.1.2 10.99.0.9", null), ...both("10.71.1.2 10.71.3.2", null) };
    await expectSeen("client", { ...both("10.71.1.2 203.0.113.9", "10.71.3.1"), ...closed });
  });
});

function isAllowed(rules: readonly Rule[], text: string): boolean {
  const [from = "", to = "", ports = ""] = text.split(" ");
  const [source, destination] = [from, to].map(parseAddress) as [IpAddress, IpAddress];
  const { protocol = 0, first: port } = parsePorts(ports) ?? {};
  return new Access(NETWORKS, rules).check({ source, destination, protocol, port }).rules.length > 0;
}
