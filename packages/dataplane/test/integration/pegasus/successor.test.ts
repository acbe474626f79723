import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { NO_COUNTS } from "../../../src/pegasus/metrics/worker-totals.ts";
import { holdFormerWorkers, newSocketPath } from "../../../src/pegasus/workers/former-workers.ts";
import { Successors } from "../../../src/pegasus/workers/successor.ts";
import { listen } from "./splice-world.ts";

const HOUR_MS = 3_600_000;
let server: net.Server;
let successors: Successors;
let port: number;
const onAbandoned = vi.fn();

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onAbandoned.mockClear();
  server = net.createServer();
  successors = new Successors(server, { onAbandoned, onMessage: () => {}, counts: () => NO_COUNTS });
  port = await listen(server);
});
afterEach(() => {
  vi.useRealTimers();
  server.close();
});

/** Connects as a data plane that sends nothing. Returns a function that ends the connection. */
async function connectSuccessor(): Promise<() => Promise<unknown>> {
  const socket = net.connect(port, "127.0.0.1").resume();
  const [served] = (await once(server, "connection")) as [net.Socket];
  return () => {
    socket.end();
    return once(served, "close");
  };
}

test("a worker gives up half a minute after its parent has left", () => {
  vi.advanceTimersByTime(HOUR_MS);
  successors.countGone();
  vi.advanceTimersByTime(29_999);
  expect(onAbandoned).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(onAbandoned).toHaveBeenCalledOnce();
});

test("a worker waits for a successor that has connected, however late its plan is, until that has left, too", async () => {
  successors.countGone();
  const leave = await connectSuccessor();
  vi.advanceTimersByTime(HOUR_MS);
  expect(onAbandoned).not.toHaveBeenCalled();
  await leave();
  vi.advanceTimersByTime(30_000);
  expect(onAbandoned).toHaveBeenCalledOnce();
});

test("a worker stays if it learns only after a successor's arrival that earlier data planes have left", async () => {
  const leaveFirst = await connectSuccessor();
  const leaveSecond = await connectSuccessor();
  successors.countGone();
  await leaveFirst();
  vi.advanceTimersByTime(HOUR_MS);
  expect(onAbandoned).not.toHaveBeenCalled();
  await leaveSecond();
});

test("successors that fail before their first plan do not keep a worker for ever", async () => {
  successors.countGone();
  for (let start = 0; start < 29; start += 1) {
    vi.advanceTimersByTime(1000);
    await (await connectSuccessor())();
  }
  expect(onAbandoned).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1000);
  expect(onAbandoned).toHaveBeenCalledOnce();
});

test("a data plane that is still starting holds a worker", async () => {
  const folder = mkdtempSync(join(tmpdir(), "workers-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const own = net.createServer().listen(newSocketPath(folder, true));
  const worker = new Successors(own, { onAbandoned, onMessage: () => {}, counts: () => NO_COUNTS });
  worker.countGone();
  const [[served]] = await Promise.all([once(own, "connection"), holdFormerWorkers(folder)]);
  vi.advanceTimersByTime(HOUR_MS);
  expect(onAbandoned).not.toHaveBeenCalled();
  await once(served.destroy(), "close");
  own.close();
});
