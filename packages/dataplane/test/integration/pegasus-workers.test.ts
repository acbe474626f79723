import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterAll, expect, test } from "vitest";
import { DroppedValues } from "../../src/base/linux/plausible.ts";
import { FormerWorkers } from "../../src/pegasus/workers/former-workers.ts";
import { workerCommand } from "../../src/pegasus/workers/worker-command.ts";
import { WorkerPool, type WorkerPoolOptions } from "../../src/pegasus/workers/worker-pool.ts";

const folder = mkdtempSync(join(tmpdir(), "arctic-workers-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** A worker that cannot listen while the file `fault` exists, and that rejects any plan other than its first. */
const worker = `import { existsSync } from "node:fs";
const isFaulty = () => existsSync(new URL("fault", import.meta.url));
const answers = {
  start: () => (isFaulty() ? { type: "failed", reason: "the card is gone" } : { type: "ready" }),
  apply: ({ request }) => ({ type: "applied", request, error: "no" }),
  count: ({ request }) => ({ type: "counts", request, counts: { services: [], links: [], servedLinks: [], excessClients: [], unmatched: { flows: 0 } } }),
  stop: () => process.exit(),
};
process.on("message", (message) => process.send(answers[message.type]?.(message) ?? { type: "use", use: [] }));
process.on("disconnect", () => process.exit());
process.send({ type: "hello", engine: "none" });
`;

async function startPool(name: string, source: string, options: Partial<WorkerPoolOptions> = {}) {
  const log = pino({ level: "silent" });
  const workerPath = join(folder, name);
  writeFileSync(workerPath, source);
  chmodSync(folder, 0o755);
  return WorkerPool.start({
    workers: 1,
    command: workerCommand(process.execPath, workerPath, undefined),
    log,
    dropped: new DroppedValues(() => {}),
    folder,
    packetLog: undefined,
    onExits: () => {},
    onLinks: () => {},
    onFlow: () => {},
    onDoubt: () => {},
    former: await FormerWorkers.find(folder, log),
    settings: {} as WorkerPoolOptions["settings"],
    ...options,
  });
}

test("Pegasus reports why its workers do not start, until one does", async () => {
  const pool = await startPool("worker.mjs", worker);
  const fault = () =>
    pool.counters().then(
      () => "none",
      (error) => error.message,
    );
  expect(await fault()).toBe("none");

  writeFileSync(join(folder, "fault"), "");
  // A worker that fails to apply a plan is replaced.
  await expect(pool.apply({ peers: [], services: [], clusterPorts: [] })).rejects.toThrow("no");
  await expect.poll(fault).toBe("none of its workers runs: the card is gone");
  rmSync(join(folder, "fault"));
  await expect.poll(fault).toBe("none");
  await pool.stop(0);
});

/** A worker that sends odd reports before it confirms a plan. It counts its plans as unmatched flows. */
const oddWorker = `const sample = {
  fingerprint: "f", address: "192.0.2.1", carriesSmallFlows: true, bytes: 1, resent: 0, segmentBytes: 1448,
  roundTripMs: 1, baseMs: 1, isBacklogged: false,
};
let plans = 0;
process.on("message", ({ type, request }) => {
  if (type === "start") process.send({ type: "ready" });
  if (type === "stop") process.exit();
  if (type === "count") {
    const links = [{ peerId: "p", open: 2, lastError: "x".repeat(5000), path: { roundTripMs: NaN, sent: 1, resent: 0 } }];
    process.send({ type: "counts", request, counts: { services: [], links, servedLinks: [], excessClients: [], unmatched: { flows: plans } } });
  }
  if (type !== "apply") return;
  plans += 1;
  process.send({ type: "links", samples: [{ ...sample, segmentBytes: 36 }, sample, { ...sample, bytes: -1 }], traffic: [] });
  process.send({ type: "exits", reports: [] });
  process.send({ type: "from_the_future" });
  process.send(null);
  process.send({ type: "applied", request });
});
process.on("disconnect", () => process.exit());
process.send({ type: "hello", engine: "none" });
`;

test("no report ends a worker: its implausible parts are dropped and counted, and the rest is used", async () => {
  const places: string[] = [];
  const segmentSizes: number[] = [];
  const pool = await startPool("odd-worker.mjs", oddWorker, {
    dropped: new DroppedValues((place) => places.push(place)),
    onLinks: (samples) => segmentSizes.push(...samples.map(({ segmentBytes }) => segmentBytes)),
    onExits: () => {
      throw new Error("a reader failed");
    },
  });
  await pool.apply({ peers: [], services: [], clusterPorts: [] });
  await pool.apply({ peers: [], services: [], clusterPorts: [] });
  const { unmatched, links } = await pool.counters();
  await pool.stop(0);

  expect(unmatched).toEqual({ flows: 2 });
  expect(segmentSizes).toEqual([1448, 1448]);
  expect(links).toEqual([{ peerId: "p", open: 2, lastError: "x".repeat(1000) }]);
  expect(places.sort()).toEqual([
    "worker",
    "worker: counts.links.path.roundTripMs",
    "worker: exits: a reader failed",
    "worker: samples.bytes",
    "worker: samples.segmentBytes",
    "worker: type",
  ]);
});
