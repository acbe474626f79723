import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Download } from "../traffic.ts";

/**
 * - `serve PORT` answers each request on a connection with as many bytes as the request names.
 * - `bulk HOST PORT SECONDS STREAMS` downloads from that server, and prints a {@link Download} of all streams
 *   together.
 */

const [role = "", host = "", port = "0", seconds = "0", amount = "0"] = process.argv.slice(2);
const PIECE = Buffer.alloc(256 * 1024, 7);
const STEP_MS = 10;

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

function print(value: unknown): void {
  process.stdout.write(`${JSON.stringify(value)}\n`, () => process.exit(0));
}
