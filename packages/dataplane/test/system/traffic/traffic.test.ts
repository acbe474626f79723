import { appendFile, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { connectDataplane, type DataplaneClient, type FlowQuery, type FlowSide } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed, SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { LAN, LAPTOP, MAPPED, type Site, startSite } from "../devices/site.ts";

const USERS = fileURLToPath(new URL("./users.py", import.meta.url));
const PORT = 7100;
const PATIENCE = { timeout: 60_000, interval: 500 };
const missing = await missingForWorld();

const COUNTERS = `table inet counted {}; delete table inet counted; table inet counted {
  chain sent { type filter hook output priority 0; th dport ${PORT} counter; }
  chain received { type filter hook input priority 0; th sport ${PORT} counter; }
}`;

interface Scene {
  readonly world: World<string>;
  readonly host: string;
  readonly gateway: DataplaneClient;
  readonly side: FlowSide;
}

/** Runs a client of users.py. Compares `top` and the flow log with a packet counter on the client's machine. */
async function expectCounted({ world, host, gateway, side }: Scene, kind: string, address: string, server = address) {
  // On a busy machine the client may outlast the measurement. Then the test measures again, for longer.
  for (let window_ms = 2_000; ; window_ms = Math.min(10_000, 2 * window_ms)) {
    await world.inside(host, "nft", COUNTERS);
    const measuring = gateway.top({ window_ms, limit: 5 });
    await gateway.ping();
    const flowCount = Number(await world.inside(host, "python3", USERS, kind, address));
    const endedAt = Date.now();
    const top = await measuring;
    if (endedAt > top.started_at + top.duration_ms) continue;
    const listing = await world.inside(host, "nft", "list", "table", "inet", "counted");
    const [sent = 0, received = 0] = [...listing.matchAll(/bytes (\d+)/g)].map((match) => Number(match[1]));
    const found = await gateway.flows({ destinations: [address], limit: 1_000 });
    const flows = found.flows.filter(({ started_at }) => started_at >= top.started_at);
    const logged = {
      bytes_sent: flows.reduce((sum, flow) => sum + flow.bytes_sent, 0),
      bytes_received: flows.reduce((sum, flow) => sum + flow.bytes_received, 0),
    };
    expect(top).toMatchObject({ is_complete: true, totals: [{ side }] });
    expect(top.servers[0]).toMatchObject({ address: server });
    expect(top.ports[0]).toMatchObject({ port: PORT, protocol: kind === "udp" ? 17 : 6 });
    expect(flows.map((flow) => `${flow.side} ${flow.destination}`)).toEqual(Array(flowCount).fill(`${side} ${server}`));
    for (const usage of [top.totals[0], top.clients[0], top.servers[0], top.ports[0], logged]) {
      expect(Math.abs((usage?.bytes_sent ?? 0) / sent - 1)).toBeLessThan(0.05);
      expect(Math.abs((usage?.bytes_received ?? 0) / received - 1)).toBeLessThan(0.05);
    }
    return;
  }
}

describeUnlessMissing(missing, "the traffic between two gateways", () => {
  const SERVER = "10.71.3.2";
  const SERVER6 = "fd71:3::2";
  let pair: Pair;
  const search = (host: "a" | "b", query: Partial<FlowQuery> = {}) =>
    pair.client(host).flows({ limit: 1_000, ...query });
  const use = (kind: string) => pair.world.inside("client", "python3", USERS, kind, SERVER);

  beforeAll(async () => {
    pair = await startPair(["--flow-log", "on"]);
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
    for (const address of [SERVER, SERVER6])
      await pair.world.start("server", "python3", USERS, "serve", address).waitFor(/listening/);
  });

  afterAll(() => pair?.destroy());

  test.each([
    ["tcp", SERVER],
    ["short", SERVER],
    ["udp", SERVER],
    ["udp", SERVER6],
  ])("%s to %s counts as on a packet counter", (kind, address) =>
    expectCounted({ world: pair.world, host: "client", gateway: pair.client("a"), side: "entry" }, kind, address),
  );

  test("the exit has the same flows, and only the entry logs a line for each", async () => {
    const traffic = [{ protocol: 6, ports: { first: PORT, last: PORT } }];
    const { flows } = await search("a", { traffic });
    const atExit = await search("b", { traffic });
    expect(atExit.flows.map(({ side }) => side)).toEqual(flows.map(() => "exit"));
    // The ping's log line comes after the lines of all earlier flows.
    await pair.ping(SERVER);
    await search("a");
    await pair.world.inside("a", "conntrack", "-D", "-p", "icmp", "-d", SERVER);
    await search("a");
    await pair.process("a").waitFor(new RegExp(` flow service_id=${SERVICE_ROUTED} .* protocol=1$`, "m"));
    const linesOf = (host: "a" | "b") =>
      pair
        .process(host)
        .output()
        .match(/ flow .* protocol=6$/gm) ?? [];
    expect(linesOf("a")).toHaveLength(flows.length);
    expect(linesOf("b")).toEqual([]);
  });

  test("conntrack's flows are recorded even if they end between two scans", async () => {
    const since = Date.now();
    await use("udp");
    await pair.world.inside("a", "conntrack", "-D", "-p", "udp", "-d", SERVER);
    const { flows } = await search("a", { destinations: [SERVER], traffic: [{ protocol: 17 }] });
    expect(flows.filter(({ started_at }) => started_at >= since)).toMatchObject([{ ended_at: expect.any(Number) }]);
  });

  test("after a kill, each flow is in the log once, and the gap is reported", async () => {
    const holder = pair.world.start("client", "python3", USERS, "hold", SERVER);
    await holder.waitFor(/open/);
    const before = await search("a", { traffic: [{ protocol: 6 }] });
    expect(before.flows[0]?.ended_at).toBeUndefined();
    await pair.process("a").end("SIGKILL");
    const disk = `${pair.world.folder}/disk`;
    const file = `${pair.world.folder}/a/flows.db`;
    const onSmallDisk = `mkdir ${disk}; mount -t tmpfs -o size=4m tmpfs ${disk}; mv ${file}* ${disk}; ln -s ${disk}/flows.db ${file}`;
    await pair.restart("a", [], ["sh", "-ec", `${onSmallDisk}; exec "$@"`, "sh"]);
    await pair.active("a");
    holder.process.stdin?.write("\n");
    await holder.ended;
    const newest = async () => (await search("a", { traffic: [{ protocol: 6 }] })).flows[0];
    await expect.poll(newest, PATIENCE).toMatchObject({ ended_at: expect.any(Number) });
    const after = await search("a", { traffic: [{ protocol: 6 }] });
    expect(after.flows.map(({ started_at }) => started_at)).toEqual(before.flows.map(({ started_at }) => started_at));
    expect(after).toMatchObject({ complete_since: before.complete_since, gaps: [{ reason: "off" }] });
  });

  test("a full disk stops the recording, but not the traffic, and the loss is counted", async () => {
    const filler = `/proc/${pair.process("a").process.pid}/root${pair.world.folder}/disk/filler`;
    const searchOnFullDisk = async () => {
      await expect(appendFile(filler, Buffer.alloc(5_000_000))).rejects.toMatchObject({ code: "ENOSPC" });
      return search("a");
    };
    await expect.poll(searchOnFullDisk, PATIENCE).toMatchObject({ state: "failing" });
    await searchOnFullDisk();
    const codes = async () => (await pair.client("a").faults()).map(({ code }) => code);
    expect(await codes()).toContain("flow_log_failed");
    const connections = Number(await use("short"));
    await expect.poll(async () => (await searchOnFullDisk()).dropped, PATIENCE).toBeGreaterThanOrEqual(connections);
    await rm(filler);
    const recovered = await search("a");
    expect(recovered.state).toBe("on");
    expect(await codes()).not.toContain("flow_log_failed");
    expect(recovered.dropped).toBeGreaterThanOrEqual(connections);
    expect(recovered.gaps.at(-1)?.reason).toBe("disk");
    expect(recovered.flows.length).toBeGreaterThan(0);
  });

  test("a download keeps its client if conntrack picks it up in mid-stream", async () => {
    const download = pair.world.start("client", "python3", USERS, "download", SERVER);
    await download.waitFor(/received/);
    const flushedAt = Date.now();
    await pair.world.inside("a", "conntrack", "-D", "-p", "tcp", "-d", SERVER);
    const pickedUp = async () =>
      (await search("a", { traffic: [{ protocol: 6 }] })).flows.filter(({ started_at }) => started_at >= flushedAt);
    await expect.poll(pickedUp, PATIENCE).toMatchObject([{ side: "entry", destination: SERVER, port: PORT }]);
    await download.end("SIGKILL");
  });
});

describeUnlessMissing(missing, "the traffic of a device", () => {
  let site: Site;
  let gateway: DataplaneClient;

  beforeAll(async () => {
    vi.stubEnv("ARCTIC_FLOW_LOG", "on");
    site = await startSite().finally(() => vi.unstubAllEnvs());
    gateway = await connectDataplane(`${site.world.folder}/gateway.sock`);
    await site.apply({ cidr: LAN, as: MAPPED, ports: ["tcp/7000-7100"] });
    await site.world.start("server", "python3", USERS, "serve", "10.71.3.10").waitFor(/listening/);
    await site.world.start("gateway", "python3", USERS, "serve", "10.71.3.1").waitFor(/listening/);
    await vi.waitUntil(async () => (await site.ask("laptop", "tcp 10.203.3.10 7000")) === LAPTOP, PATIENCE);
  });

  afterAll(async () => {
    gateway?.close();
    await site?.world.destroy();
  });

  test.each([
    ["short", "10.71.3.10", "10.71.3.10"],
    ["tcp", "10.203.3.10", "10.71.3.10"],
    ["tcp", "10.71.3.1", "10.71.3.1"],
  ])("%s to %s counts once, as on a packet counter", (kind, address, server) =>
    expectCounted({ world: site.world, host: "laptop", gateway, side: "both" }, kind, address, server),
  );
});
