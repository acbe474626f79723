import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * `serve PORT` echoes what it receives. `hold HOST PORT COUNT` keeps COUNT connections busy and checks every echoed
 * byte. After a line on standard input, it stops sending, waits for the remaining echoes, and prints a {@link Totals}.
 */

export interface Totals {
  readonly ended: number;
  readonly wrong: number;
  /** Connections whose last bytes did not return in time. */
  readonly incomplete: number;
}

const PIECE_BYTES = 10_000;
const PAUSE_MS = 200;
/** The interval between two pieces, across all connections. */
const PIECE_EVERY_MS = 1;
const LAST_BYTES_MS = 60_000;
/** The period is prime, so that shifted data does not match the pattern. */
const PERIOD = Buffer.from(Array.from({ length: 65_521 }, (_, at) => (at * 31 + (at >> 8)) % 256));
const PERIODS = Buffer.concat([PERIOD, PERIOD, PERIOD]);

interface SteadyFlow {
  readonly socket: Socket;
  sent: number;
  returned: number;
  isWrong: boolean;
  isEnded: boolean;
}

const [role, ...rest] = process.argv.slice(2);
if (role === "serve") serve(Number(rest[0]));
else if (role === "hold") await hold(rest[0] ?? "", Number(rest[1]), Number(rest[2]));

function serve(port: number): void {
  const server = createServer({ noDelay: true }, (socket) => socket.on("error", () => {}).pipe(socket));
  server.listen(port, () => process.stdout.write("listening\n"));
}

async function hold(host: string, port: number, count: number): Promise<void> {
  const all = await Promise.all(Array.from({ length: count }, () => open(host, port)));
  process.stdout.write("holding\n");
  let isOver = false;
  process.stdin.once("data", () => {
    isOver = true;
  });
  while (!isOver) {
    for (const flow of all) sendPiece(flow);
    await sleep(Math.max(PAUSE_MS, count * PIECE_EVERY_MS));
  }
  const isComplete = ({ sent, returned }: SteadyFlow) => returned === sent;
  for (let waited = 0; waited < LAST_BYTES_MS && !all.every(isComplete); waited += PAUSE_MS) await sleep(PAUSE_MS);
  const totals: Totals = {
    ended: all.filter(({ isEnded }) => isEnded).length,
    wrong: all.filter(({ isWrong }) => isWrong).length,
    incomplete: all.filter((flow) => !isComplete(flow)).length,
  };
  process.stdout.write(`totals ${JSON.stringify(totals)}\n`, () => process.exit(0));
}

async function open(host: string, port: number): Promise<SteadyFlow> {
  const socket = connect({ host, port, noDelay: true });
  const flow: SteadyFlow = { socket, sent: 0, returned: 0, isWrong: false, isEnded: false };
  socket.on("error", () => {});
  socket.on("close", () => {
    flow.isEnded = true;
    process.stdout.write("a connection has ended\n");
  });
  socket.on("data", (bytes: Buffer) => {
    if (!bytes.equals(pattern(flow.returned, bytes.length))) flow.isWrong = true;
    flow.returned += bytes.length;
  });
  await once(socket, "connect");
  return flow;
}

/** Sends a piece, unless the previous piece is still buffered in this process. */
function sendPiece(flow: SteadyFlow): void {
  if (flow.isEnded || flow.socket.writableLength > 0) return;
  flow.socket.write(pattern(flow.sent, PIECE_BYTES));
  flow.sent += PIECE_BYTES;
}

/** The bytes of a stream from `offset` on. */
function pattern(offset: number, length: number): Buffer {
  const start = offset % PERIOD.length;
  return PERIODS.subarray(start, start + length);
}
