import type { PlanService } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, SERVICE_ROUTED, service } from "@arctic/testkit/dataplanes/plans.ts";
import { type Host, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const missing = await missingForWorld();

const ROUTES: PlanService["routes"] = [
  { route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" },
  { route_id: 2, priority: 0, dest_cidr: "fd71:3::/64" },
];

/** A server that speaks first: it sends the number of connections that it has accepted. */
const GREETER = `
  let count = 0;
  const server = require("net").createServer((socket) => socket.on("error", () => {}).end("connection " + (count += 1)));
  server.listen({ port: 22, host: "::" }, () => console.log("listening"));
`;
/** Prints the server's message, or the error. */
const CONNECT = `
  const [host, port] = process.argv.slice(1);
  const socket = require("net").connect({ host, port: Number(port) });
  let said = "";
  socket.setTimeout(12000, () => socket.destroy(new Error("TIMEOUT")));
  socket.on("connect", () => (said = "connected, ")).on("data", (bytes) => (said += bytes));
  socket.on("error", (error) => (said += error.code ?? error.message)).on("close", () => process.stdout.write(said));
`;
/** Starts many connection attempts, and waits. */
const SCAN = `
import socket, time
sockets = [socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK) for _ in range(400)]
for port, one in enumerate(sockets, 10000):
  one.connect_ex(("10.71.3.2", port))
time.sleep(1000)
`;

/** A server that answers each message with the number of its connections so far. */
const COUNTER = `
  let count = 0;
  const server = require("net").createServer((socket) => {
    count += 1;
    socket.on("error", () => {}).on("data", () => socket.write(String(count)));
  });
  server.listen({ port: 24 }, () => console.log("listening"));
`;
/**
 * Connects three times from one port, and prints the answers. Closing a socket in repair mode sends nothing, like a loss
 * of power. The pause outlasts the second for which the entry accepts early.
 */
const RESTARTING = `
import socket, time
TCP_REPAIR = 19
for _ in range(3):
  with socket.create_connection(("10.71.3.2", 24), 30, ("", 700)) as one:
    one.send(b"?")
    print(one.recv(99).decode())
    time.sleep(1.5)
    one.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
`;

describeUnlessMissing(missing, "a client whose connections are accepted after the exit has connected", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair();
    await pair.world.start("server", process.execPath, "-e", GREETER).waitFor(/listening/);
    await pair.apply(
      [service(SERVICE_ROUTED, "entry", PEER_B, { routes: ROUTES })],
      [service(SERVICE_ROUTED, "exit", PEER_A, { routes: ROUTES })],
    );
    await Promise.all([pair.active("a"), pair.active("b")]);
  });
  afterAll(() => pair?.destroy());

  const connect = (to: string, port: number, from: Host = "client"): Promise<string> =>
    pair.world.inside(from, process.execPath, "-e", CONNECT, to, String(port));

  test.each(["10.71.3.2", "fd71:3::2"])(
    "a server that speaks first at %s is heard, and sees one connection each time",
    async (to) => {
      const first = await connect(to, 22);
      const second = await connect(to, 22);
      expect([first, second]).toEqual([
        expect.stringMatching(/^connected, connection \d+$/),
        expect.stringMatching(/^connected, connection \d+$/),
      ]);
      expect(Number(second.match(/\d+/)?.[0]) - Number(first.match(/\d+/)?.[0])).toBe(1);
    },
  );

  test("a closed port refuses the connection, and a host that does not exist is unreachable", async () => {
    expect(await Promise.all([connect("10.71.3.2", 81), connect("fd71:3::2", 81), connect("10.71.3.99", 22)])).toEqual([
      "ECONNREFUSED",
      "ECONNREFUSED",
      "EHOSTUNREACH",
    ]);
    const { connects } = await pair.service("a", SERVICE_ROUTED);
    expect(connects).toMatchObject({ refused: 2, unreachable: 1 });
  });

  test("a client's unanswered attempts do not keep it from a new server, and end when it gives up", async () => {
    const { world } = pair;
    await world.inside(
      "server",
      "nft",
      "table inet silent { chain in { type filter hook input priority 0; tcp dport 10000-19999 drop; }; }",
    );
    await world.start("server", process.execPath, "-e", GREETER.replace("22", "23")).waitFor(/listening/);
    const scanner = world.start("client", "python3", "-c", SCAN);
    const dials = async () => (await world.behindVeth("b", "ss", "-Htn", "state", "syn-sent")).split("\n").length - 1;
    await expect.poll(dials).toBeGreaterThan(0);
    expect(await connect("10.71.3.2", 23)).toMatch(/^connected/);
    await scanner.end("SIGKILL");
    await expect.poll(dials).toBe(0);
  });

  test("a client that restarts and connects from the same port replaces its connection, and opens no other", async () => {
    await pair.world.start("server", process.execPath, "-e", COUNTER).waitFor(/listening/);
    expect(await pair.world.inside("client", "python3", "-c", RESTARTING)).toBe("1\n2\n3\n");
  });

  test("programs on the entry's own host use the service", async () => {
    await pair.world.inside("a", "ip", "route", "add", "default", "via", "10.71.2.2");
    expect(await connect("10.71.3.2", 22, "a")).toMatch(/^connected, connection/);
    expect(await connect("10.71.3.2", 22, "a")).toMatch(/^connected, connection/);
    expect(await connect("10.71.3.2", 81, "a")).toBe("ECONNREFUSED");
    expect(await pair.world.inside("a", "ping", "-n", "-c", "2", "-l", "2", "10.71.3.2")).toContain("2 received");
    await pair.world.inside("a", "ip", "route", "del", "default");
  });
});
