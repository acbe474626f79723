import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Download } from "../traffic.ts";

/**
 * - `serve PORT` answers each request on a connection with as many bytes as the request names.
 * - `bulk HOST PORT SECONDS STREAMS` downloads from that server, and prints a {@link Download} of all streams
 *   together.
 * - `ask HOST PORT SECONDS BYTES` prints the times of requests on one connection, in ms.
 * - `send HOST PORT SECONDS` uploads as fast as it can.
 * - `receive HOST PORT SECONDS` accepts such an upload, and prints it as a {@link Download} when its standard
 *   input ends.
 */

const [role = "", host = "", port = "0", seconds = "0", amount = "0"] = process.argv.slice(2);
const PIECE = Buffer.alloc(256 * 1024, 7);
const STEP_MS = 10;
const PAUSE_MS = 100;

switch (role) {
  case "serve":
    createServer({ noDelay: true }, (socket) => {
      socket.on("error", () => {});
      socket.on("data", (request) => void send(socket, Number(request.toString())));
    }).listen(Number(host), "0.0.0.0", () => process.stdout.write("listening\n"));
    break;
  case "bulk":
    print(await bulk(Number(amount)));
    break;
  case "ask":
    print(await ask(Number(amount)));
    break;
  case "send":
    await upload();
    print({});
    break;
  case "receive":
    print(await receive());
    break;
}

async function send(socket: Socket, bytes: number): Promise<void> {
  for (let left = bytes; left > 0 && !socket.destroyed; left -= PIECE.length) {
    await new Promise<unknown>((resolve) => socket.write(PIECE.subarray(0, left), resolve));
  }
}

async function bulk(streams: number): Promise<Download> {
  const { download, count } = startCounting();
  const sockets = Array.from({ length: streams }, () => {
    const socket = connect({ host, port: Number(port), onread: { buffer: PIECE, callback: count } });
    socket.write(String(Number.MAX_SAFE_INTEGER));
    return socket;
  });
  await sleep(Number(seconds) * 1000);
  for (const socket of sockets) socket.resetAndDestroy();
  return download;
}

async function upload(): Promise<void> {
  const socket = connect({ host, port: Number(port) });
  void send(socket, Number.MAX_SAFE_INTEGER);
  await sleep(Number(seconds) * 1000);
  socket.resetAndDestroy();
}

/** Timing starts when the connection arrives. If no connection arrives, the result has no bytes. */
async function receive(): Promise<Download> {
  let counter = startCounting();
  createServer((socket) => {
    counter = startCounting();
    socket.on("error", () => {});
    socket.on("data", (piece) => counter.count(piece.length));
  }).listen(Number(port), host, () => process.stdout.write("listening\n"));
  await once(process.stdin.resume(), "end");
  return counter.download;
}

/** `count` adds bytes to the download's current time step. It returns true, so that a socket keeps reading. */
function startCounting(): { download: Download; count: (length: number) => true } {
  const bytes = new Array<number>(Math.ceil((Number(seconds) * 1000) / STEP_MS)).fill(0);
  const startedAt = performance.now();
  const count = (length: number): true => {
    const step = Math.floor((performance.now() - startedAt) / STEP_MS);
    if (step < bytes.length) bytes[step] = (bytes[step] ?? 0) + length;
    return true;
  };
  return { download: { step_ms: STEP_MS, bytes }, count };
}

/**
 * The first request also opens the connection, so it does not count. If no later request is answered, the result is
 * the time spent waiting.
 */
async function ask(bytes: number): Promise<number[]> {
  const socket = connect({ host, port: Number(port), noDelay: true });
  const times: number[] = [];
  let askedAt: number | undefined;
  let received = 0;
  const request = () => {
    askedAt = performance.now();
    socket.write(String(bytes));
  };
  socket.on("data", (piece) => {
    received += piece.length;
    if (received % bytes !== 0 || askedAt === undefined) return;
    if (received > bytes) times.push(performance.now() - askedAt);
    askedAt = undefined;
    setTimeout(request, PAUSE_MS);
  });
  request();
  await sleep(Number(seconds) * 1000);
  return times.length === 0 && askedAt !== undefined ? [performance.now() - askedAt] : times;
}

function print(value: unknown): void {
  process.stdout.write(`${JSON.stringify(value)}\n`, () => process.exit(0));
}
