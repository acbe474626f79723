import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * `serve PORT` sends as many bytes as it is asked for, again and again on one connection. `bulk HOST PORT STREAMS SECONDS`
 * prints how many Mbit/s all streams together received; `fetch HOST PORT BYTES COUNT` the median time in ms of a request by
 * a new connection; `ask HOST PORT BYTES COUNT` the same on one open connection.
 */

const [role = "", host = "", portText = "0", amount = "0", more = "0"] = process.argv.slice(2);
const port = Number(portText);
const PIECE = Buffer.alloc(256 * 1024, 7);
const PAUSE_MS = 200;

switch (role) {
  case "serve":
    createServer({ noDelay: true }, (socket) => {
      socket.on("error", () => {});
      socket.on("data", (request) => void send(socket, Number(request.toString())));
    }).listen(Number(host), () => process.stdout.write("listening\n"));
    break;
  case "bulk":
    print(await bulk(Number(amount), Number(more)));
    break;
  case "fetch":
    print(
      await median(Number(more), async () => {
        const socket = await open();
        await ask(socket, Number(amount));
        socket.destroy();
      }),
    );
    break;
  case "ask": {
    const socket = await open();
    await ask(socket, Number(amount));
    print(await median(Number(more), () => ask(socket, Number(amount))));
    break;
  }
}

async function send(socket: Socket, bytes: number): Promise<void> {
  for (let left = bytes; left > 0 && !socket.destroyed; left -= PIECE.length) {
    await new Promise<unknown>((resolve) => socket.write(PIECE.subarray(0, left), resolve));
  }
}

async function bulk(streams: number, seconds: number): Promise<number> {
  let received = 0;
  const sockets = Array.from({ length: streams }, () => {
    const socket = connect({ host, port });
    socket.on("error", () => {});
    socket.on("data", (piece) => {
      received += piece.length;
    });
    socket.write(String(Number.MAX_SAFE_INTEGER));
    return socket;
  });
  await sleep(seconds * 1000);
  const mbits = (received * 8) / seconds / 1e6;
  for (const socket of sockets) socket.resetAndDestroy();
  return mbits;
}

async function median(count: number, work: () => Promise<void>): Promise<number> {
  const times: number[] = [];
  while (times.length < count) {
    const startedAt = performance.now();
    await work();
    times.push(performance.now() - startedAt);
    await sleep(PAUSE_MS);
  }
  return times.sort((a, b) => a - b)[Math.floor(count / 2)] ?? Number.NaN;
}

async function open(): Promise<Socket> {
  const socket = connect({ host, port, noDelay: true });
  await once(socket, "connect");
  return socket;
}

function ask(socket: Socket, bytes: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let left = bytes;
    const read = (piece: Buffer): void => {
      left -= piece.length;
      if (left > 0) return;
      socket.off("data", read);
      resolve();
    };
    socket.on("data", read);
    socket.once("close", () => reject(new Error("cut off")));
    socket.write(String(bytes));
  });
}

function print(value: number): void {
  process.stdout.write(`${value}\n`, () => process.exit(0));
}
