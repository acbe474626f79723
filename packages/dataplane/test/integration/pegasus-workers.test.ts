import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterAll, expect, test } from "vitest";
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
  count: ({ request }) => ({ type: "counts", request, counts: { services: [], links: [], unmatched: { flows: 0 } } }),
  stop: () => process.exit(),
};
process.on("message", (message) => process.send(answers[message.type]?.(message) ?? { type: "use", use: [] }));
process.on("disconnect", () => process.exit());
process.send({ type: "hello", engine: "none" });
`;

test("Pegasus reports why its workers do not start, until one does", async () => {
  const log = pino({ level: "silent" });
  const workerPath = join(folder, "worker.mjs");
  writeFileSync(workerPath, worker);
  chmodSync(folder, 0o755);
  const pool = await WorkerPool.start({
    workers: 1,
    command: workerCommand(process.execPath, workerPath, undefined),
    log,
    folder,
    packetLog: undefined,
    onExits: () => {},
    onLinks: () => {},
    onFlow: () => {},
    former: await FormerWorkers.find(folder, log),
    settings: {} as WorkerPoolOptions["settings"],
  });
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
