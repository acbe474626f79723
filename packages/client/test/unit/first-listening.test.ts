import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { type Endpoint, parseEndpoint } from "../../src/http/endpoint.ts";
import { firstListening } from "../../src/http/opening.ts";

/** Exceeds the test's timeout, so the test fails if the search waits for an unresponsive host. */
const TIMEOUT_MS = 600_000;

/** Starts a server that never sends data, so it counts as answering only for an `http` endpoint. */
async function listening(scheme: "http" | "https", isClosed = false): Promise<Endpoint> {
  const server = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const endpoint = parseEndpoint(`${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`);
  if (isClosed) server.close();
  else onTestFinished(() => void server.close());
  return endpoint;
}

/** Simulates a dead host with a port whose accept queue is full, so that the kernel drops every SYN. */
async function silent(): Promise<Endpoint> {
  const program = `net.createServer().listen({ port: 0, host: "127.0.0.1", backlog: 1 }, function () {
    fs.writeSync(1, String(this.address().port));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120000);
  })`;
  const child = spawn(process.execPath, ["-e", program]);
  const endpoint = parseEndpoint(`127.0.0.1:${await once(child.stdout, "data")}`);
  const queue = [connect(endpoint.port, endpoint.host), connect(endpoint.port, endpoint.host)];
  onTestFinished(() => {
    for (const socket of queue) socket.destroy();
    child.kill("SIGKILL");
  });
  await Promise.all(queue.map((socket) => once(socket, "connect")));
  return endpoint;
}

it("the first endpoint that listens is found, behind hosts that refuse, hang or stay silent", async () => {
  const [refusing, hung, dead, alive] = await Promise.all([
    listening("https", true),
    listening("https"),
    silent(),
    listening("http"),
  ]);
  expect(await firstListening([refusing, hung, dead, { ...dead }, alive], TIMEOUT_MS)).toBe(alive);
  expect(await firstListening([dead, refusing], TIMEOUT_MS, 10)).toMatchObject([
    { endpoint: dead.text },
    { endpoint: refusing.text },
  ]);
});
