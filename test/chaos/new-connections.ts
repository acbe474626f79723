import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * `HOST PORT`: opens a new connection every 50 ms and asks the server for its source address. After a line on standard
 * input it prints all {@link Attempt}s.
 */

export interface Attempt {
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** How long the answer took. */
  readonly ms: number;
  /** The exit that the server saw. Undefined if the connection failed. */
  readonly exit?: string;
}

const PAUSE_MS = 50;
const LIMIT_MS = 5_000;

const [host = "", port = ""] = process.argv.slice(2);
const attempts: Promise<Attempt>[] = [];
let isOver = false;
process.stdin.once("data", () => {
  isOver = true;
});
process.stdout.write("connecting\n");
while (!isOver) {
  attempts.push(attempt());
  await sleep(PAUSE_MS);
}
process.stdout.write(`attempts ${JSON.stringify(await Promise.all(attempts))}\n`, () => process.exit(0));

function attempt(): Promise<Attempt> {
  const at = Date.now();
  return new Promise((resolve) => {
    const finish = (more: Pick<Attempt, "exit">) => resolve({ at, ms: Date.now() - at, ...more });
    const socket = connect({ host, port: Number(port) });
    socket.setTimeout(LIMIT_MS, () => socket.destroy());
    socket.on("connect", () => socket.write("0\n"));
    socket.on("data", (answer) =>
      finish({ exit: answer.toString("utf8").split(" ")[0]?.replace("::ffff:", "") ?? "" }),
    );
    socket.on("error", () => {});
    socket.on("close", () => finish({}));
  });
}
