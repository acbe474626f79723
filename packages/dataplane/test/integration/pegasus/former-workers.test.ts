import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createLog } from "../../../src/base/linux/log.ts";
import { FormerWorkers, newSocketPath } from "../../../src/pegasus/workers/former-workers.ts";

it("a former worker that exits before it has read the order to end has ended, too", async () => {
  const folder = mkdtempSync(join(tmpdir(), "arctic-former-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const server = createServer({ pauseOnConnect: true });
  await once(server.listen(newSocketPath(folder, true)), "listening");
  const accepted = once(server, "connection");
  const former = await FormerWorkers.find(folder, createLog({ format: "json", level: "error" }));
  const [socket] = await accepted;
  server.close();

  const ended = former.end();
  // The kernel resets a connection that is closed with unread bytes.
  socket.destroy();
  await ended;
  expect(former.isServing).toBe(false);
});
