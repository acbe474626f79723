import { fileURLToPath } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed, SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";

const missing = await missingForWorld();

const PROGRAM = ["python3", fileURLToPath(new URL("./busy-clients.py", import.meta.url))];
/** With this limit, a worker has enough file descriptors for 128 flows. */
const FEW_DESCRIPTORS = ["prlimit", "--nofile=384"];
const CAPACITY = 128;
const HELD = 200;
const FIRST_PORT = "10000";
const NEIGHBOUR = "10.71.1.3";
const SERVER = "10.71.3.2";

describeUnlessMissing(missing, "a client that exceeds its share of Pegasus", () => {
  let pair: Pair;
  let busyClient: Child | undefined;

  const carry = async (isTransparent: boolean): Promise<void> => {
    const leg = (role: "entry" | "exit") => [{ ...routed(role), fully_transparent: isTransparent }];
    await pair.apply(leg("entry"), leg("exit"));
    await Promise.all([pair.active("a"), pair.active("b")]);
  };
  const restart = async (host: "a" | "b", wrapper: readonly string[]): Promise<void> => {
    await pair.process(host).end("SIGKILL");
    await pair.restart(host, [], wrapper);
    await pair.active(host);
  };
  const flows = async () => (await pair.service("a", SERVICE_ROUTED)).pegasus;
  const namedClients = async (host: "a" | "b"): Promise<string> => {
    await pair.client(host).observe();
    const faults = await pair.client(host).faults();
    return faults.flatMap(({ code, detail }) => (code === "client_over_share" ? detail : [])).join("\n");
  };
  const hold = async (source: string, server: string): Promise<Child> => {
    busyClient = pair.world.start("client", ...PROGRAM, "hold", source, server, FIRST_PORT, String(HELD));
    await busyClient.waitFor(/holding/);
    return busyClient;
  };
  const countWorking = async (holder: Child, label: string): Promise<number> => {
    holder.process.stdin?.write(`${label}\n`);
    return Number((await holder.waitFor(new RegExp(`${label} \\d+ work`))).match(/(\d+) work\s*$/)?.[1]);
  };
  const isProxied = async (source: string): Promise<boolean> => {
    const before = await flows();
    expect(await pair.world.inside("client", ...PROGRAM, "ask", source, SERVER, FIRST_PORT)).toBe("True\n");
    return (await flows()).flows_total > before.flows_total;
  };

  beforeAll(async () => {
    pair = await startPair(["--workers", "1"], undefined, FEW_DESCRIPTORS);
    await pair.world.start("server", ...PROGRAM, "serve", FIRST_PORT, String(HELD)).waitFor(/listening/);
    for (const last of [3, 4, 5])
      await pair.world.inside("client", "ip", "address", "add", `10.71.1.${last}/24`, "dev", "c0");
    await carry(false);
  });
  afterEach(async () => {
    await busyClient?.end("SIGKILL");
    await expect.poll(async () => (await flows()).flows_open).toBe(0);
  });
  afterAll(() => pair?.destroy());

  test("its further connections work, its neighbour keeps the proxy, and so does the client once it closes them", async () => {
    const holder = await hold("10.71.1.2", SERVER);
    expect(await countWorking(holder, "all")).toBe(HELD);
    expect((await flows()).flows_open).toBeLessThan(CAPACITY);
    expect(await isProxied(NEIGHBOUR)).toBe(true);
    expect(await namedClients("a")).toMatch(/^the client 10\.71\.1\.2 has exceeded its quota of open[^\n]*$/);
    await holder.end("SIGKILL");
    await expect.poll(() => isProxied("10.71.1.2"), { interval: 1000 }).toBe(true);
  });

  test("its connections in the tunnel outlast a restart of both data planes, with IPv6 and its own address", async () => {
    await carry(true);
    const holder = await hold("fd71:1::2", "fd71:3::2");
    // The entry gets more descriptors than the exit, for the tests that follow.
    await restart("a", []);
    await restart("b", FEW_DESCRIPTORS);
    expect(await countWorking(holder, "restarted")).toBe(HELD);
  });

  test("an exit that runs short makes the entry divert it", async () => {
    const holder = await hold("10.71.1.4", SERVER);
    expect(await countWorking(holder, "all")).toBe(HELD);
    expect(await isProxied(NEIGHBOUR)).toBe(true);
    expect(await namedClients("b")).toContain("the client 10.71.1.4 ");
  });

  test("its scan reaches the server through the tunnel, while its neighbour uses the proxy", async () => {
    await restart("b", []);
    const wall = "table inet wall { chain in { type filter hook input priority 0; tcp dport >= 20000 drop; }; }";
    await pair.world.inside("server", "nft", wall);
    const tunnelled = async () => (await pair.service("b", SERVICE_ROUTED)).tempest.packets_in;
    const before = await tunnelled();
    busyClient = pair.world.start("client", ...PROGRAM, "scan", "10.71.1.5", SERVER);
    await expect.poll(() => namedClients("a")).toMatch(/the client 10\.71\.1\.5 .* which looks like a port scan/);
    await expect.poll(tunnelled).toBeGreaterThan(before + 1000);
    expect(await isProxied(NEIGHBOUR)).toBe(true);
    expect(await namedClients("a")).not.toContain(NEIGHBOUR);
  });
});
