import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describeSystem } from "@arctic/testkit/base/system.ts";
import { afterAll, beforeAll, expect, onTestFailed, test } from "vitest";
import { within } from "../../examples/quickstart/cluster.ts";
import { allCapabilities } from "../../examples/quickstart/host/capabilities.ts";
import { run } from "../../examples/quickstart/host/command.ts";
import { addresses } from "../../examples/quickstart/host/world.ts";
import { metricsAt } from "../../examples/quickstart/metrics.ts";
import { seededHash } from "../../examples/quickstart/programs/stream.ts";
import { checkout } from "../../examples/quickstart/run.ts";
import { poll } from "../../examples/quickstart/state.ts";
import { type HostName, type RunningCluster, startRunningCluster } from "../chaos/running-cluster.ts";

const SEED = "running-cluster";
const BYTES = 100_000_000;
/** The set-up runs the whole quickstart, which takes minutes on a busy machine. */
const SETUP_MS = 600_000;

let folder = "";
let cluster: RunningCluster;

describeSystem("a running cluster", allCapabilities, () => {
  beforeAll(async () => {
    folder = mkdtempSync("/tmp/arctic-running-cluster-");
    cluster = await startRunningCluster(join(folder, "run"));
  }, SETUP_MS);
  afterAll(async () => {
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  test("a download, UDP and ICMP lose nothing while agents are killed and restarted", async () => {
    const reached = recordSteps();
    const endPing = await cluster.startPing();
    const datagrams = cluster.startInClient(DATAGRAMS);
    await expect.poll(datagrams.output).toContain("sending");
    const download = cluster.startInClient(SLOW_DOWNLOAD);
    await poll(60_000, async () => ((await flowsOpen()) > 0 ? undefined : "alpha counts no open flow"));
    reached("the traffic flows");
    for (const host of ["alpha", "gamma"] as const) {
      await restartAgent(host);
      reached(`${host} has restarted`);
    }
    // The download must outlast the restarts to prove anything.
    expect(download.isRunning()).toBe(true);

    expect(JSON.parse(await download.end("SIGTERM"))).toEqual({ sha256: seededHash(SEED, BYTES) });
    reached("the download has ended");
    expect(await endPing()).toBe(0);
    reached("ping has ended");
    const udp = JSON.parse((await datagrams.end("SIGTERM")).replace("sending", "")) as {
      sent: number;
      answered: number;
    };
    expect(udp.sent).toBeGreaterThan(100);
    expect(udp.answered).toBe(udp.sent);
  });

  test("gamma installs alpha's next tunnel key while the current key carries traffic", async () => {
    const main = join(checkout, "packages/dataplane/dist/main.js");
    const socket = join(cluster.run.directory, "alpha/dataplane.sock");
    const rotated = await run([process.execPath, main, "rotate-tunnel-key", "--control-socket", socket]);
    const [announced = ""] = rotated.split(" ");
    await poll(60_000, async () => {
      const peers = await wireguardPeersOf("gamma");
      const found = peers.find(({ key }) => key === announced);
      if (found === undefined) return "gamma's WireGuard does not know alpha's next key";
      expect(found.allowedIps).toBe("(none)");
      expect(peers).toHaveLength(2);
      return undefined;
    });
    const echoed = await run(
      within(cluster.world.namespaceByPlace.client, ["ping", "-n", "-c", "3", addresses.server]),
    );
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
async function wireguardPeersOf(host: HostName): Promise<{ key: string; allowedIps: string }[]> {
  const pid = cluster.run.inventory.state.processes.find(({ name }) => name === `${host}-dataplane`)?.pid;
  // The socket of wireguard-go is in the data plane's own mount namespace.
  const dump = await run(["nsenter", "-t", String(pid), "-m", "-n", "wg", "show", "tempest0", "dump"]);
  const lines = dump.trim().split("\n").slice(1);
  return lines.map((line) => {
    const [key = "", , , allowedIps = ""] = line.split("\t");
    return { key: Buffer.from(key, "base64").toString("base64url"), allowedIps };
  });
}

async function restartAgent(host: HostName): Promise<void> {
  await cluster.killAgent(host);
  await sleep(700);
  cluster.startAgent(host);
  await cluster.agentAnswers(host);
  await cluster.agentApplied(host);
}

/** The number of open flows to the server's LAN at alpha, where they enter the cluster. */
async function flowsOpen(): Promise<number> {
  return (await metricsAt(cluster.world, "alpha")).sum("service_flows_open", { service: "network server-lan" });
}

/**
 * Reads about 1 MB a second, which takes longer than the restarts. SIGTERM makes it read the rest at full speed. It
 * gives up after 30 s without a byte.
 */
const SLOW_DOWNLOAD = [
  process.execPath,
  "-e",
  `const socket = require("node:net").connect(9000, ${JSON.stringify(addresses.server)});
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
   const timer = setInterval(() => { sent += 1; socket.send(String(sent), 9001, ${JSON.stringify(addresses.server)}); }, 10);
   const conclude = () => { console.log(JSON.stringify({ sent, answered })); process.exit(); };
   process.on("SIGTERM", () => {
     clearInterval(timer);
     setInterval(() => { if (answered === sent) conclude(); }, 10);
     setTimeout(conclude, 20_000);
   });`,
];
