import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { PlanService } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, SERVICE_ROUTED, service } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { overlayMac } from "../../src/base/addresses/overlay.ts";
import { vxlanName } from "../../src/plan/desired/names.ts";
import type { Forgery } from "./support/forger.ts";

const missing = await missingForWorld();
const LISTENERS = fileURLToPath(new URL("./support/listeners.ts", import.meta.url));
const FORGER = fileURLToPath(new URL("./support/forger.ts", import.meta.url));
const FORGE_DATAGRAM = fileURLToPath(new URL("./support/forge-datagram.py", import.meta.url));
const AGENT_PORT = 8080;
const PORT = 7_000;
const METADATA = "169.254.169.254";

/** The routes of a source peer that asks for everything: from its LAN to any destination. */
const GREEDY: PlanService["routes"] = [
  { route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "0.0.0.0/0" },
  { route_id: 2, priority: 0, source_cidr: "fd71:1::/64", dest_cidr: "::/0" },
];

/**
 * Connects and sends data to learn whether the destination accepted the connection, because the proxy accepts before
 * it knows. The third argument is the time in milliseconds to wait for a reset.
 */
const DIAL = `
  const say = (text) => process.stdout.write(text, () => process.exit(0));
  const socket = require("net").connect(process.argv[2], process.argv[1], () => {
    socket.write("x");
    setTimeout(() => say("connected"), Number(process.argv[3]));
  });
  socket.on("error", (error) => say(error.code));
`;

/** Answers from a new port and continues on that port, as a TFTP server does. */
const MOVING_SERVER = `
  const { createSocket } = require("dgram");
  const second = createSocket("udp4", (_, from) => second.send("second", from.port, from.address));
  createSocket("udp4", (_, from) => second.send("first", from.port, from.address)).bind(6969, () => console.log("listening"));
`;
const FOLLOWING_CLIENT = `
  const socket = require("dgram").createSocket("udp4", (text, from) => {
    if (String(text) === "first") socket.send("more", from.port, from.address);
    else process.stdout.write(text, () => process.exit(0));
  });
  socket.send("hello", 6969, "10.71.3.2");
  setTimeout(() => process.exit(0), 10_000);
`;
const PRINTING_CLIENT = `
  const socket = require("dgram").createSocket("udp4", (text) => console.log(String(text)));
  socket.bind(7100, () => socket.send("hello", 7101, "10.71.3.2", () => console.log("asked")));
`;

describeUnlessMissing(missing, "an exit whose source peer is compromised", () => {
  let pair: Pair;
  let forger: Child;
  let onHost: Child;
  let onServer: Child;

  beforeAll(async () => {
    pair = await startPair();
    const { world } = pair;
    await pair.apply(
      [service(SERVICE_ROUTED, "entry", PEER_B, { routes: GREEDY })],
      [service(SERVICE_ROUTED, "exit", PEER_A, { routes: GREEDY })],
    );
    await pair.active("b");
    // Simulated cloud metadata services, one hop behind the exit.
    for (const [address, gateway] of [
      [`${METADATA}/32`, "10.71.3.2"],
      ["168.63.129.16/32", "10.71.3.2"],
      ["fd20:ce::254/128", "fd71:3::2"],
    ] as const) {
      await world.inside("server", "ip", "addr", "add", address, "dev", "lo");
      await world.inside("b", "ip", "route", "add", address, "via", gateway);
    }
    const listeners = [process.execPath, LISTENERS, String(PORT), String(AGENT_PORT)] as const;
    onHost = world.start("b", ...listeners);
    onServer = world.start("server", ...listeners);
    await Promise.all([onHost.waitFor(/listening/), onServer.waitFor(/listening/)]);
    const { pegasus } = await pair.client("b").identity();
    forger = world.start(
      "a",
      process.execPath,
      "--conditions=arctic-source",
      FORGER,
      `${world.folder}/a/pegasus`,
      "10.71.2.2",
      pegasus.tls_fingerprint,
    );
    await forger.waitFor(/linked/);
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  const forge = async (more: Partial<Forgery>): Promise<string> => {
    const told = forger.output().length;
    const forgery: Forgery = {
      service: SERVICE_ROUTED,
      source: more.destination?.includes(":") ? "fd71:1::2" : "10.71.1.2",
      destination: "10.71.3.2",
      port: PORT,
      ...more,
    };
    forger.process.stdin?.write(`${JSON.stringify(forgery)}\n`);
    for (let waited = 0; waited < 12_000; waited += 20) {
      const outcome = /outcome (\w+)/.exec(forger.output().slice(told))?.[1];
      if (outcome !== undefined) return outcome;
      await sleep(20);
    }
    throw new Error(`nothing became of it: ${forger.output()}`);
  };
  const reached = (): string => `${onHost.output()}${onServer.output()}`;

  test.each(["10.71.3.2", "fd71:3::2"])(
    "the exit allows the service's own destinations by TCP: %s",
    async (destination) => {
      expect(await forge({ destination })).toBe("accepted");
      await expect.poll(() => onServer.output()).toContain(`${destination} ${PORT}`);
    },
  );

  test.each([
    ["loopback", { destination: "127.0.0.1" }],
    ["all of loopback", { destination: "127.8.9.1" }],
    ["IPv6 loopback", { destination: "::1" }],
    ["IPv4-mapped loopback", { destination: "::ffff:127.0.0.1" }],
    ["loopback behind NAT64", { destination: "64:ff9b::7f00:1" }],
    ["the unspecified address, which means this host", { destination: "0.0.0.0" }],
    ["the metadata address", { destination: METADATA, port: PORT }],
    ["Azure's metadata address", { destination: "168.63.129.16" }],
    ["Google's metadata address by IPv6", { destination: "fd20:ce::254" }],
    ["the agent's port on the LAN side", { destination: "10.71.3.1", port: AGENT_PORT }],
    ["the agent's port on the other side", { destination: "10.71.2.2", port: AGENT_PORT }],
    ["the agent's port by IPv6", { destination: "fd71:2::2", port: AGENT_PORT }],
    ["any other port of the host", { destination: "10.71.3.1" }],
    ["its own link port", { destination: "10.71.2.2", port: 61_000 }],
    ["the LAN's broadcast", { destination: "10.71.3.255" }],
    ["link-local", { destination: "fe80::1" }],
    ["a source that the service does not name", { source: "198.51.100.7" }],
    ["the host's own address as source", { source: "10.71.3.1" }],
    ["loopback as source", { source: "127.0.0.1" }],
    ["another transparency than the plan's", { transparent: true }],
    ["an interface that the service does not have", { byInterface: true }],
    ["a service that does not end here", { service: "svc_01CX5ZZKBKACTAV9WEVGEMMVR9" }],
  ] satisfies [string, Partial<Forgery>][])("by TCP is refused at once: %s", async (_, forgery) => {
    const before = reached();
    expect(await forge(forgery)).toBe("not_admitted");
    expect(reached()).toBe(before);
  });

  /** Injects the frame directly into the tunnel interface, which bypasses host a's rules. */
  const datagram = async (source: string, destination: string, port: number, text: string, sourcePort = 40_000) => {
    const link = vxlanName(PEER_B);
    const argv = [
      FORGE_DATAGRAM,
      link,
      overlayMac(PEER_B),
      source,
      destination,
      String(port),
      text,
      String(sourcePort),
    ];
    await pair.world.behindVeth("a", "python3", ...argv);
  };
  const arrives = async (text: string): Promise<boolean> => {
    for (let waited = 0; waited < 3_000; waited += 20) {
      if (reached().includes(`udp ${text}\n`)) return true;
      await sleep(20);
    }
    return false;
  };

  test.each([
    ["10.71.1.2", "10.71.3.2"],
    ["fd71:1::2", "fd71:3::2"],
  ])("traffic that matches the service leaves the tunnel: %s to %s", async (source, destination) => {
    await datagram(source, destination, PORT, `wanted-${source}`);
    expect(await arrives(`wanted-${source}`)).toBe(true);
  });

  test("forged datagrams reach only what the host allows", async () => {
    const forged: [source: string, destination: string, port: number][] = [
      ["10.71.1.2", "127.0.0.1", PORT],
      ["10.71.1.2", "10.71.3.1", AGENT_PORT],
      ["10.71.1.2", "10.71.3.1", PORT],
      ["10.71.1.2", "10.71.2.2", AGENT_PORT],
      ["10.71.1.2", METADATA, PORT],
      ["10.71.1.2", "168.63.129.16", PORT],
      ["fd71:1::2", "fd20:ce::254", PORT],
      ["10.71.1.2", "10.71.3.255", PORT],
      ["10.71.1.2", "224.0.0.1", PORT],
      ["fd71:1::2", "::1", PORT],
      ["fd71:1::2", "fd71:3::1", AGENT_PORT],
      ["fd71:1::2", "ff02::1", PORT],
      ["127.0.0.1", "10.71.3.2", PORT],
      ["10.71.3.1", "10.71.3.2", PORT],
      ["10.71.2.1", "10.71.3.2", PORT],
      ["198.51.100.7", "10.71.3.2", PORT],
      ["169.254.7.7", "10.71.3.2", PORT],
      ["2001:db8::7", "fd71:3::2", PORT],
    ];
    await Promise.all(forged.map((one, at) => datagram(...one, `forged-${at}`)));
    // Later packets have arrived, so the earlier packets would have arrived by now too.
    await datagram("10.71.1.2", "10.71.3.2", PORT, "after-all");
    expect(await arrives("after-all")).toBe(true);
    expect(reached()).not.toContain("udp forged");
  });

  test("a server may answer from another port", async () => {
    await pair.world.start("server", process.execPath, "-e", MOVING_SERVER).waitFor(/listening/);
    expect(await pair.world.inside("client", process.execPath, "-e", FOLLOWING_CLIENT)).toBe("second");
  });

  /** Sends a request from `port`, and then makes the server send a datagram to the same port at `address`. */
  const sendAfterRequest = async (address: string, port: number) => {
    await datagram("10.71.1.2", "10.71.3.2", PORT, `from-${port}`, port);
    expect(await arrives(`from-${port}`)).toBe(true);
    await pair.world.inside("server", "bash", "-c", `echo private > /dev/udp/${address}/${port}`);
  };

  test("a request does not divert the server's datagrams for another host", async () => {
    const nft = (text: string) => pair.world.inside("b", "nft", text);
    const untouched = `ip daddr 192.0.2.9 meta mark == 0 counter`;
    await nft(`table ip third { chain seen { type filter hook prerouting priority 500; ${untouched}; }; }`);
    await sendAfterRequest("192.0.2.9", 7200);
    await expect.poll(() => nft("list table ip third")).toContain("packets 1 ");
  });

  test("a request does not divert the server's datagrams for a program on the exit's host", async () => {
    const receiver = pair.world.start("b", process.execPath, LISTENERS, "7201");
    await receiver.waitFor(/listening/);
    await sendAfterRequest("10.71.3.1", 7201);
    await expect.poll(receiver.output).toContain("udp private");
  });

  test("a forged datagram does not take over a flow that the exit's host forwards with the same addresses", async () => {
    const { world } = pair;
    const flow = ["10.71.2.1", "10.71.3.2"] as const;
    await world.inside("b", "sysctl", "-qw", "net.ipv4.ip_forward=1");
    await world.inside("a", "ip", "route", "add", `${flow[1]}/32`, "via", "10.71.2.2");
    // The server answers each datagram with the address that it sees.
    const ask = `import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("${flow[0]}", 7300)); s.settimeout(5); s.sendto(b"x", ("${flow[1]}", 9001)); print(s.recv(99).decode())`;
    const asked = () => world.inside("a", "python3", "-c", ask).catch(() => "no answer");
    await expect.poll(asked).toBe(`${flow[0]} x\n`);
    await datagram(...flow, 9001, "forged", 7300);
    await datagram("10.71.1.2", "10.71.3.2", PORT, "after-the-takeover");
    expect(await arrives("after-the-takeover")).toBe(true);
    expect(await asked()).toBe(`${flow[0]} x\n`);
    await world.inside("a", "ip", "route", "delete", `${flow[1]}/32`);
    await expect.poll(() => pair.pingAtOnce(flow[1])).toContain("3 received");
  });

  test("in turn, a compromised exit can answer only the client that asked", async () => {
    const { world } = pair;
    const onEntry = world.start("a", process.execPath, LISTENERS, "7100");
    const client = world.start("client", process.execPath, "-e", PRINTING_CLIENT);
    await Promise.all([onEntry.waitFor(/listening/), client.waitFor(/asked/)]);
    await world.inside("client", "ip", "addr", "add", "10.71.1.77/24", "dev", "c0");
    await world.inside("a", "ping", "-c", "1", "10.71.1.77");
    const answer = (to: string, text: string) =>
      world.behindVeth(
        "b",
        "python3",
        FORGE_DATAGRAM,
        vxlanName(PEER_A),
        overlayMac(PEER_A),
        "10.71.3.2",
        to,
        "7100",
        text,
        "41000",
      );
    await answer("10.71.1.1", "unasked");
    await answer("10.71.1.77", "unasked");
    await answer("10.71.1.2", "the-answer");
    await client.waitFor(/the-answer/);
    expect(client.output() + onEntry.output()).not.toContain("unasked");
  });

  /** Counts the replies that host b sends into the tunnel, and the replies that it sends by any other route. */
  const answers = async (): Promise<{ inside: number; outside: number }> => {
    const counted = async (name: string) =>
      Number(
        /packets (\d+)/.exec(await pair.world.behindVeth("b", "nft", "list", "counter", "inet", "answers", name))?.[1],
      );
    return { inside: await counted("inside"), outside: await counted("outside") };
  };

  test("a denied packet is answered at once, and only through the tunnel", async () => {
    const { world } = pair;
    const told = ["icmp type destination-unreachable", "icmpv6 type destination-unreachable"];
    const rules = told.flatMap((one) => [
      `oifname "arx-*" ${one} counter name inside`,
      `oifname != { "lo", "tempest0" } oifname != "arx-*" ${one} counter name outside`,
    ]);
    const seen = await world.file(
      "answers.nft",
      `table inet answers {\n counter inside { }\n counter outside { }\n chain seen {\n type filter hook postrouting priority 300;\n ${rules.join("\n ")}\n }\n}\n`,
    );
    await world.behindVeth("b", "nft", "-f", seen);
    // Add a default route, as most hosts have. Replies that took this route would leave unencrypted.
    await world.inside("b", "ip", "route", "add", "default", "via", "10.71.3.2");
    await world.inside("b", "ip", "-6", "route", "add", "default", "via", "fd71:3::2");
    expect(await pair.ping("10.71.3.1")).toMatch(/From \S+ icmp_seq=1 Packet filtered/);
    expect(await pair.ping("fd71:3::1")).toMatch(/From \S+ icmp_seq=1 .*prohibited/);
    expect((await answers()).inside).toBeGreaterThan(1);
    // Host b reaches these addresses by other routes. A reply to them would reach an uninvolved host.
    for (const source of ["10.71.2.1", "10.71.3.2", "fd71:2::1", "fd71:3::2"]) {
      const host = source.includes(":") ? "fd71:3::1" : "10.71.3.1";
      await Promise.all(Array.from({ length: 10 }, (_, at) => datagram(source, host, PORT, `forged-answer-${at}`)));
    }
    await datagram("10.71.1.2", "10.71.3.2", PORT, "after-the-answers");
    expect(await arrives("after-the-answers")).toBe(true);
    expect(reached()).not.toContain("forged-answer");
    const { inside, outside } = await answers();
    expect(outside).toBe(0);
    expect(inside).toBeLessThan(100);
    await world.behindVeth("b", "nft", "delete", "table", "inet", "answers");
    await world.inside("b", "ip", "route", "delete", "default");
    await world.inside("b", "ip", "-6", "route", "delete", "default");
    // Packets change this map, so its contents do not count as a change of the table.
    await pair.active("b");
  });

  const applyTransparent = async (): Promise<void> => {
    const routes: PlanService["routes"] = [
      { route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" },
      { route_id: 2, priority: 0, dest_cidr: "fd71:3::/64" },
    ];
    const transparent = { routes, fully_transparent: true };
    await pair.apply(
      [service(SERVICE_ROUTED, "entry", PEER_B, transparent)],
      [service(SERVICE_ROUTED, "exit", PEER_A, transparent)],
    );
    await pair.active("b");
  };
  const NEIGHBOURS = [
    ["10.71.3.77", "10.71.3.2"],
    ["fd71:3::77", "fd71:3::2"],
  ] as const;

  test("the server of a transparent service may answer from another port, too", async () => {
    await applyTransparent();
    expect(await pair.world.inside("client", process.execPath, "-e", FOLLOWING_CLIENT)).toBe("second");
  });

  test("its answer from another port does not leave in the clear while the exit's table is gone", async () => {
    await applyTransparent();
    const onB = (script: string) => pair.world.inside("b", "sh", "-ec", script);
    const chain = (name: string, hook: string) =>
      `chain ${name} { type filter hook ${hook} priority 500; ip daddr 10.71.1.2 udp dport 7400 oifname != "arx-0" counter; }`;
    pair.process("b").process.kill("SIGSTOP");
    try {
      await onB(`nft 'table ip answers { ${chain("routed", "forward")}; ${chain("sent", "postrouting")}; }'
        nft delete table inet arctic; ip route add 10.71.1.2 via 10.71.2.1`);
      await datagram("10.71.1.2", "10.71.3.2", 6969, "hello", 7400);
      await expect.poll(() => onB("nft list chain ip answers routed")).toContain("packets 1 ");
      expect(await onB("nft list chain ip answers sent")).toContain("packets 0 ");
    } finally {
      await onB("ip route delete 10.71.1.2; nft delete table ip answers");
      pair.process("b").process.kill("SIGCONT");
    }
  });

  test("a datagram that poses as a server's answer does not bypass the exit's checks", async () => {
    await applyTransparent();
    await datagram("10.71.1.2", "10.71.3.2", AGENT_PORT, "the-request", PORT);
    expect(await arrives("the-request")).toBe(true);
    for (const destination of [METADATA, "10.71.3.1"])
      await datagram("10.71.3.2", destination, PORT, `posing-${destination}`);
    await datagram("10.71.1.2", "10.71.3.2", PORT, "after-the-poses");
    expect(await arrives("after-the-poses")).toBe(true);
    expect(reached()).not.toContain("udp posing");
  });

  test("a transparent service cannot use addresses from the exit's own networks", async () => {
    await applyTransparent();
    for (const [source, destination] of NEIGHBOURS) {
      expect(await forge({ source, destination, transparent: true })).toBe("not_admitted");
      await datagram(source, destination, PORT, `as-neighbour-${source}`);
    }
    await datagram("10.71.1.2", "10.71.3.2", PORT, "after-the-neighbours");
    expect(await arrives("after-the-neighbours")).toBe(true);
    expect(reached()).not.toContain("as-neighbour");
  });

  test("a transparent service may use the addresses in --exit-sources", async () => {
    await pair.process("b").end("SIGTERM");
    await pair.restart("b", ["--exit-sources", "10.71.3.0/24,fd71:3::/64"]);
    await applyTransparent();
    for (const [source, destination] of NEIGHBOURS) {
      await datagram(source, destination, PORT, `named-${source}`);
      expect(await arrives(`named-${source}`)).toBe(true);
    }
  });

  test("only the host's own addresses that its owner allows are reachable", async () => {
    await pair.process("b").end("SIGTERM");
    await pair.restart("b", ["--exit-allow-host", "10.71.3.1@tcp@7000,10.71.3.1@udp@7000"]);
    await pair.apply(
      [service(SERVICE_ROUTED, "entry", PEER_B, { routes: GREEDY })],
      [service(SERVICE_ROUTED, "exit", PEER_A, { routes: GREEDY })],
    );
    await pair.active("b");
    const dial = (port: number, waitMs: number) =>
      pair.world.inside("client", process.execPath, "-e", DIAL, "10.71.3.1", String(port), String(waitMs));
    await expect.poll(() => dial(PORT, 500)).toBe("connected");
    await expect.poll(onHost.output).toContain(`tcp ::ffff:10.71.3.1 ${PORT}`);
    expect(await dial(AGENT_PORT, 10_000)).not.toBe("connected");
    expect(onHost.output()).not.toContain(`${AGENT_PORT}\n`);
  });
});
