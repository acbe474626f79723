import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { EVIDENCE_MS } from "../../../src/base/timing/nftables.ts";

const missing = await missingForWorld();

const SERVER_ADDRESSES = ["10.71.3.2", "fd71:3::2"];

/**
 * One end of one connection. It sends the lines of its input, and prints what happens. Keepalive gives up after 11 s.
 */
const END = `
  const net = require("net");
  const [role, host, port, keepalive] = process.argv.slice(1);
  const use = (socket) => {
    if (keepalive === "keepalive") socket.setKeepAlive(true, 1000);
    socket.on("data", (bytes) => console.log("got " + bytes)).on("end", () => console.log("ended by FIN"));
    socket.on("error", (error) => console.log("ended by " + error.code));
    process.stdin.on("data", (bytes) => socket.write(bytes));
  };
  if (role === "client") use(net.connect({ host, port: Number(port) }, () => console.log("connected")));
  else net.createServer((socket) => (use(socket), console.log("connected")))
    .listen({ host, port: Number(port) }, () => console.log("listening"));
`;

type Side = "client" | "server";
type Connection = Record<Side, Child> & { readonly port: number };

describeUnlessMissing(missing, "applications whose peers, paths and gateways fail", () => {
  let pair: Pair;
  let nextPort = 20_000;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });
  afterAll(() => pair?.destroy());

  const start = (side: Side, address: string, port: number, hasKeepalive = false): Child =>
    pair.world.start(side, process.execPath, "-e", END, side, address, String(port), hasKeepalive ? "keepalive" : "");

  async function connect(address: string, keepaliveAt: readonly Side[] = []): Promise<Connection> {
    const port = nextPort++;
    const server = start("server", address, port, keepaliveAt.includes("server"));
    await server.waitFor(/listening/);
    const client = start("client", address, port, keepaliveAt.includes("client"));
    await Promise.all([client.waitFor(/connected/), server.waitFor(/connected/)]);
    return { client, server, port };
  }

  async function endOf(end: Child): Promise<string | undefined> {
    await end.waitFor(/ended by \w+/);
    return /ended by (\w+)/.exec(end.output())?.[1];
  }

  async function expectWorking({ client, server }: Connection): Promise<void> {
    client.process.stdin?.write("question\n");
    server.process.stdin?.write("answer\n");
    await Promise.all([server.waitFor(/got question|ended/), client.waitFor(/got answer|ended/)]);
    expect(client.output() + server.output()).not.toContain("ended");
  }

  /** Drops the host's incoming packets that match, until the returned function is called. */
  async function deafen(host: Side | "a" | "b", match: string): Promise<() => Promise<unknown>> {
    const table = `inet deaf${nextPort++}`;
    const chain = `chain in { type filter hook prerouting priority -500; ${match} drop; }`;
    await pair.world.inside(host, "nft", `table ${table} { ${chain}; }`);
    return () => pair.world.inside(host, "nft", `delete table ${table}`);
  }

  /**
   * Lets only resets pass on the gateway's current links, as after a power loss. The gateway's kernel would otherwise
   * deliver the last frames of the stopped workers, which tell the other gateway that the connections have ended.
   */
  async function loseLinksOf(gateway: "a" | "b"): Promise<() => Promise<unknown>> {
    const sockets = await pair.world.inside(gateway, "ss", "-Htn", "state", "established");
    const ports = [...sockets.matchAll(/:(\d+) +\S+:(\d+)/g)].map(([, local, remote]) => `${local} . ${remote}`);
    const match = `tcp sport . tcp dport { ${ports.join(", ")} } tcp flags & rst == 0`;
    return deafen(gateway === "a" ? "b" : "a", match);
  }

  test.each(SERVER_ADDRESSES)("a server at %s that has stopped refuses connections a second later", async (address) => {
    const { server, port } = await connect(address);
    await server.end("SIGKILL");
    await sleep(EVIDENCE_MS + 100);
    expect(await endOf(start("client", address, port))).toBe("ECONNREFUSED");
  });

  test("keepalive finds a silent client or server, and a connection without it survives the same silence", async () => {
    const samples = SERVER_ADDRESSES.flatMap((address) => [
      { address, watcher: "client" as const, silent: "server" as const, field: "dport" },
      { address, watcher: "server" as const, silent: "client" as const, field: "sport" },
    ]);
    const checks = samples.map(async ({ address, watcher, silent, field }) => {
      const [watched, patient] = await Promise.all([connect(address, [watcher]), connect(address)]);
      const restore = await deafen(silent, `tcp ${field} { ${watched.port}, ${patient.port} }`);
      expect(await endOf(watched[watcher])).toBe("ETIMEDOUT");
      await restore();
      await expectWorking(patient);
    });
    await Promise.all(checks);
  });

  test("keepalive finds a dead path, and a connection without it survives the outage", async () => {
    const [watched, patient] = await Promise.all([connect("10.71.3.2", ["client", "server"]), connect("fd71:3::2")]);
    const restore = await Promise.all([deafen("a", 'iifname "wan0"'), deafen("b", 'iifname "wan0"')]);
    expect(await Promise.all([endOf(watched.client), endOf(watched.server)])).toEqual(["ETIMEDOUT", "ETIMEDOUT"]);
    await Promise.all(restore.map((one) => one()));
    await expectWorking(patient);
  });

  test.each(["a", "b"] as const)(
    "if gateway %s loses its connections silently, both ends get a reset",
    async (gateway) => {
      const connections = await Promise.all(SERVER_ADDRESSES.map((address) => connect(address)));
      const forEachInterface = (command: string) =>
        pair.world.inside(gateway, "sh", "-ec", `for name in lan0 wan0; do ${command}; done`);
      await forEachInterface("tc qdisc add dev $name root pfifo limit 0");
      const restoreLinks = await loseLinksOf(gateway);
      await pair.process(gateway).end("SIGTERM");
      await pair.restart(gateway);
      const ends = connections.flatMap(({ client, server }) => [client, server]);
      expect(ends.map((end) => end.output()).join()).not.toContain("ended");
      await forEachInterface("tc qdisc del dev $name root");
      await pair.apply([routed("entry")], [routed("exit")]);
      expect(await Promise.all(ends.map(endOf))).toEqual(ends.map(() => "ECONNRESET"));
      await restoreLinks();
    },
  );
});
