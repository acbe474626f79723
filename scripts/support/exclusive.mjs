import { createHash } from "node:crypto";
import { connect, createServer } from "node:net";
import { root } from "./pinned-node.mjs";
import { Failure, note } from "./progress.mjs";

const timeoutMs = 15 * 60_000;

/**
 * Runs `work` under a lock for this checkout. The lock is an abstract socket, which the kernel frees when its owner
 * ends. So no stale lock can remain.
 */
export async function exclusively(work) {
  const server = await take();
  try {
    return await work();
  } finally {
    server?.close();
  }
}

async function take() {
  if (process.platform !== "linux") return undefined;
  const name = `\0arctic-setup-${createHash("sha256").update(root).digest("hex").slice(0, 16)}`;
  const deadlineAt = Date.now() + timeoutMs;
  for (let tries = 0; Date.now() < deadlineAt; tries += 1) {
    const server = await listen(name);
    if (server) return server;
    const owner = await waitForOwner(name, tries === 0);
    if (owner === "absent") await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Failure("Another setup of this checkout did not end within 15 minutes. End it and start again.");
}

function listen(name) {
  return new Promise((resolve, reject) => {
    const waiting = new Set();
    const server = createServer((socket) => {
      waiting.add(socket);
      socket.on("error", () => {}).on("close", () => waiting.delete(socket));
      socket.write(`${process.pid}\n`);
    });
    const close = server.close.bind(server);
    server.close = () => {
      for (const socket of waiting) socket.destroy();
      return close();
    };
    server.on("error", (error) => (error.code === "EADDRINUSE" ? resolve(undefined) : reject(error)));
    server.listen(name, () => resolve(server));
  });
}

/** Resolves when the owner has released the lock. */
function waitForOwner(name, shouldLog) {
  return new Promise((resolve) => {
    const socket = connect(name);
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on(
      "data",
      (text) => shouldLog && note(`waiting for another setup of this checkout (pid ${String(text).trim()})`),
    );
    socket.on("error", () => resolve("absent"));
    socket.on("close", () => resolve("ended"));
  });
}
