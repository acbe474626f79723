import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { createLog } from "../../../src/base/linux/log.ts";
import { type LinkAlert, NO_PLAN, type PegasusService } from "../../../src/pegasus/contract.ts";
import { zeroCounts } from "../../../src/pegasus/metrics/flow-metrics.ts";
import { NO_COUNTS } from "../../../src/pegasus/metrics/worker-totals.ts";
import { FormerWorkers, newSocketPath } from "../../../src/pegasus/workers/former-workers.ts";

/** Returns the former workers of a host, and the socket of the only worker. */
async function findWorker(): Promise<{ former: FormerWorkers; socket: Socket }> {
  const folder = mkdtempSync(join(tmpdir(), "arctic-former-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const server = createServer({ pauseOnConnect: true });
  await once(server.listen(newSocketPath(folder, true)), "listening");
  const accepted = once(server, "connection");
  const former = await FormerWorkers.find(folder, createLog({ format: "json", level: "error" }));
  const [socket] = await accepted;
  server.close();
  return { former, socket };
}

it("a former worker that exits before it has read the order to end has ended, too", async () => {
  const { former, socket } = await findWorker();
  const ended = former.end();
  // The kernel resets a connection that is closed with unread bytes.
  socket.destroy();
  await ended;
  expect(former.isServing).toBe(false);
});

it("a former worker gets alerts", async () => {
  const { former, socket } = await findWorker();
  socket.write(`${JSON.stringify(NO_COUNTS)}\n`);
  await expect.poll(() => former.totals).toHaveLength(1);
  former.alert({ fingerprint: "peer", cause: "link_failed" });
  const ended = former.end();
  const lines = (await text(socket.end())).trim().split("\n");
  await ended;
  expect(lines.map((line) => JSON.parse(line).type)).toEqual(["alert", "end"]);
});

it.each([
  [1, [{ fingerprint: "certificate", cause: "worker_died" }]],
  [0, []],
])("a former worker that exits with %i open connections raises %j", async (flowsOpen, expected) => {
  const { former, socket } = await findWorker();
  const alerts: LinkAlert[] = [];
  former.onAlert = (alert) => alerts.push(alert);
  const service = { serviceId: "service", role: "entry", peerId: "exit" } as PegasusService;
  const peers = [{ peerId: "exit", tlsFingerprint: "certificate", addresses: [], port: 1 }];
  former.apply({ ...NO_PLAN, services: [service], peers });
  socket.resume().end(`${JSON.stringify({ ...NO_COUNTS, services: [{ ...zeroCounts(service), flowsOpen }] })}\n`);
  await expect.poll(() => former.isServing).toBe(false);
  expect(alerts).toEqual(expected);
});
