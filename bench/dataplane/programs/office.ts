import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Requests } from "../../office/works.ts";

/**
 * `serve PORT` answers each request with the number of bytes that it asks for.
 * `ask HOST PORT WARM_UP_SECONDS SECONDS REQUESTS` sends {@link Requests}, given as JSON, and prints the response
 * times of the requests that complete after the warm-up, in ms.
 */

/** Requests a number of bytes, and resolves when they have arrived. Several requests may be in flight. */
type Ask = (bytes: number) => Promise<void>;
/** Measures how long its argument takes. */
type Timed = (wait: () => Promise<unknown>) => Promise<void>;

const [role = "", host = "", port = "0", warmUp = "0", seconds = "0", given = "{}"] = process.argv.slice(2);
const REQUEST_BYTES = 64;
/** The shared buffer from which all responses are sent, and into which they are received. */
const SCRATCH = Buffer.alloc(256 * 1024, 7);

if (role === "serve") {
  createServer({ noDelay: true }, answer).listen(Number(host), "0.0.0.0", () => process.stdout.write("listening\n"));
} else {
  const waitsMs = await measure(JSON.parse(given));
  process.stdout.write(`${JSON.stringify(waitsMs)}\n`, () => process.exit(0));
}

function answer(socket: Socket): void {
  let unread = Buffer.alloc(0);
  socket.on("error", () => {});
  socket.on("data", (piece: Buffer) => {
    unread = Buffer.concat([unread, piece]);
    for (; unread.length >= REQUEST_BYTES; unread = unread.subarray(REQUEST_BYTES))
      socket.write(SCRATCH.subarray(0, unread.readUInt32BE()));
  });
}

/**
 * A request that is still pending at the end counts with its elapsed time, if that time is above the mean. Otherwise a
 * final stall would go unnoticed.
 */
async function measure(requests: Requests): Promise<number[]> {
  const countsFrom = performance.now() + Number(warmUp) * 1000;
  const waitsMs: number[] = [];
  const pending = new Set<{ since: number }>();
  void work(requests, async (wait) => {
    const started = { since: performance.now() };
    pending.add(started);
    await wait();
    pending.delete(started);
    if (performance.now() >= countsFrom) waitsMs.push(performance.now() - started.since);
  });
  await sleep((Number(warmUp) + Number(seconds)) * 1000);
  const meanMs = waitsMs.reduce((sum, ms) => sum + ms, 0) / Math.max(1, waitsMs.length);
  return [...waitsMs, ...[...pending].map(({ since }) => performance.now() - since).filter((ms) => ms > meanMs)];
}

/** Runs forever. A failed connection terminates the program. */
async function work(requests: Requests, timed: Timed): Promise<unknown> {
  const { bytes } = requests;
  const onEach = (connections: number, use: () => Promise<void>) =>
    Promise.all(Array.from({ length: connections }, use));
  switch (requests.kind) {
    case "paced":
      return onEach(requests.connections, () => paced(bytes, requests.everyMs, timed));
    case "serial": {
      const { ask } = open();
      for (;;) await timed(() => ask(bytes));
    }
    case "fresh":
      for (;;) await Promise.all([timed(() => fetchObjects(1, bytes)), sleep(requests.everyMs)]);
    case "pages":
      for (;;) await timed(() => onEach(requests.connections, () => fetchObjects(requests.objects, bytes)));
  }
}

/** Sends requests on schedule even if a response is outstanding, so a stall counts for each request that it delays. */
async function paced(bytes: number, everyMs: number, timed: Timed): Promise<void> {
  const { ask } = open();
  for (let dueAt = performance.now() + Math.random() * everyMs; ; dueAt += everyMs) {
    await sleep(Math.max(0, dueAt - performance.now()));
    void timed(() => ask(bytes));
  }
}

async function fetchObjects(objects: number, bytes: number): Promise<void> {
  const { ask, socket } = open();
  for (let left = objects; left > 0; left -= 1) await ask(bytes);
  socket.end();
}

function open(): { ask: Ask; socket: Socket } {
  const awaited: { upTo: number; resolve: () => void }[] = [];
  let asked = 0;
  let received = 0;
  const callback = (length: number): boolean => {
    received += length;
    while (awaited[0] !== undefined && awaited[0].upTo <= received) awaited.shift()?.resolve();
    return true;
  };
  const socket = connect({ host, port: Number(port), noDelay: true, onread: { buffer: SCRATCH, callback } });
  const ask: Ask = (bytes) => {
    const request = Buffer.alloc(REQUEST_BYTES);
    request.writeUInt32BE(bytes);
    socket.write(request);
    asked += bytes;
    return new Promise((resolve) => awaited.push({ upTo: asked, resolve }));
  };
  return { ask, socket };
}
