import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { poll } from "@arctic/testkit/base/poll.ts";
import { programArguments } from "@arctic/testkit/base/programs.ts";
import { ADDRESSES, type Gateway } from "@arctic/testkit/hosts/backbone.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { seededHash } from "@arctic/testkit/traffic/seeded-downloads.ts";
import { afterAll, beforeAll, expect, onTestFailed, test } from "vitest";
import {
  killAgent,
  type RunningCluster,
  startPing,
  startRunningCluster,
  waitForAgent,
} from "../chaos/running-cluster.ts";

const SEED = "running-cluster";
const BYTES = 100_000_000;
/** The set-up can take minutes on a busy machine. */
const SETUP_MS = 600_000;

let cluster: RunningCluster;

describeUnlessMissing(await missingForWorld(), "a running cluster", () => {
  beforeAll(async () => {
    cluster = await startRunningCluster();
  }, SETUP_MS);
  afterAll(() => cluster?.world.destroy());

  test("a download, UDP and ICMP lose nothing while agents are killed and restarted", async () => {
    const reached = recordSteps();
    const endPing = await startPing(cluster);
    const datagrams = cluster.world.start("client", ...DATAGRAMS);
    await expect.poll(datagrams.output).toContain("sending");
    const download = cluster.world.start("client", ...SLOW_DOWNLOAD);
    await poll(60_000, async () => ((await flowsOpen()) > 0 ? undefined : "alpha counts no open flow"));
    reached("the traffic flows");
    for (const host of ["alpha", "gamma"] as const) {
      await restartAgent(host);
      reached(`${host} has restarted`);
    }
    // The download must outlast the restarts to prove anything.
    expect(download.process.exitCode).toBeNull();

    await download.end("SIGTERM");
    expect(JSON.parse(download.output())).toEqual({ sha256: seededHash(SEED, BYTES) });
    reached("the download has ended");
    expect(await endPing()).toBe(0);
    reached("ping has ended");
    await datagrams.end("SIGTERM");
    const udp = JSON.parse(datagrams.output().replace("sending", "")) as {
      sent: number;
      answered: number;
    };
    expect(udp.sent).toBeGreaterThan(100);
    expect(udp.answered).toBe(udp.sent);
  });

  test("gamma installs alpha's next tunnel key while the current key carries traffic", async () => {
    const rotate = ["rotate-tunnel-key", "--control-socket", `${cluster.world.folder}/alpha.sock`];
    const rotated = await cluster.world.inside(
      "alpha",
      process.execPath,
      ...programArguments("arctic-dataplane"),
      ...rotate,
    );
    const [announced = ""] = rotated.split(" ");
    await poll(60_000, async () => {
      const peers = await wireguardPeersOf("gamma");
      const found = peers.find(({ key }) => key === announced);
      if (found === undefined) return "gamma's WireGuard does not know alpha's next key";
      expect(found.allowedIps).toBe("(none)");
      expect(peers).toHaveLength(2);
      return undefined;
    });
    const echoed = await cluster.world.inside("client", "ping", "-n", "-c", "3", ADDRESSES.server);
    expect(echoed).toContain("3 received");
  });
});

/**
 * Returns a function that records a step. A test that fails prints its steps, because a timeout does not
 * say where it waited.
 */
function recordSteps(): (step: string) => void {
  const startedAt = performance.now();
  const steps: string[] = [];
  onTestFailed(() => void process.stderr.write(`Completed steps: ${steps.join(", ") || "none"}\n`));
  return (step) => void steps.push(`${step} (${Math.round(performance.now() - startedAt)} ms)`);
}

/** The WireGuard peers of a host, with keys in base64url as in the plan. */
async function wireguardPeersOf(host: Gateway): Promise<{ key: string; allowedIps: string }[]> {
  const { pid } = cluster.programs.process(host, "arctic-dataplane").process;
  // The socket of wireguard-go is in the data plane's own mount namespace.
  const dump = await cluster.world.inside(host, "nsenter", "-t", String(pid), "-m", "wg", "show", "tempest0", "dump");
  const lines = dump.trim().split("\n").slice(1);
  return lines.map((line) => {
    const [key = "", , , allowedIps = ""] = line.split("\t");
    return { key: Buffer.from(key, "base64").toString("base64url"), allowedIps };
  });
}

async function restartAgent(host: Gateway): Promise<void> {
  await killAgent(cluster, host);
  await sleep(700);
  cluster.programs.launch(host, "arctic-agent");
  await waitForAgent(cluster, host);
}

/** The number of open flows to the server's LAN at alpha, where they enter the cluster. */
async function flowsOpen(): Promise<number> {
  const print = 'fetch("http://127.0.0.1:8080/metrics").then((reply) => reply.text()).then(console.log)';
  const metrics = await cluster.world.inside("alpha", process.execPath, "-e", print);
  const [, id] = /^arctic_service_info\{.*service_id="(\w+)".*name="network server-lan"/m.exec(metrics) ?? [];
  const samples = metrics.matchAll(new RegExp(`^arctic_service_flows_open\\{.*"${id}".* (\\d+)$`, "gm"));
  return [...samples].reduce((sum, [, value]) => sum + Number(value), 0);
}

/**
 * Reads about 1 MB a second, which takes longer than the restarts. SIGTERM makes it read the rest at full speed. It
 * gives up after 30 s without a byte.
 */
const SLOW_DOWNLOAD = [
  process.execPath,
  "-e",
  `const socket = require("node:net").connect(9000, ${JSON.stringify(ADDRESSES.server)});
   const hash = require("node:crypto").createHash("sha256");
   let isSlow = true;
   process.on("SIGTERM", () => { isSlow = false; socket.resume(); });
   socket.write(${JSON.stringify(`${JSON.stringify({ seed: SEED, bytes: BYTES })}\n`)});
   socket.on("data", (piece) => {
     hash.update(piece);
     if (!isSlow) return;
     socket.pause();
     setTimeout(() => socket.resume(), 60);
   });
   socket.setTimeout(30_000, () => { console.log(JSON.stringify({ stalledAt: socket.bytesRead })); process.exit(); });
   socket.on("end", () => { console.log(JSON.stringify({ sha256: hash.digest("hex") })); process.exit(); });`,
];

/** Sends a datagram every 10 ms. On SIGTERM it stops, waits for the missing answers and reports. */
const DATAGRAMS = [
  process.execPath,
  "-e",
  `const socket = require("node:dgram").createSocket("udp4");
   let sent = 0, answered = 0;
   socket.on("message", () => { if (++answered === 101) console.log("sending"); });
   const timer = setInterval(() => { sent += 1; socket.send(String(sent), 9001, ${JSON.stringify(ADDRESSES.server)}); }, 10);
   const conclude = () => { console.log(JSON.stringify({ sent, answered })); process.exit(); };
   process.on("SIGTERM", () => {
     clearInterval(timer);
     setInterval(() => { if (answered === sent) conclude(); }, 10);
     setTimeout(conclude, 20_000);
   });`,
];
