import type { Pair } from "../dataplanes/pair.ts";

/** Sends bursts of numbered datagrams from the client to the server, which checks them. */

const PORT = 9_300;
export const COUNT = 3_000;
/** Runs of equal sizes, which GRO coalesces, and other sizes that end a run. */
const SIZES = [1_000, 1_000, 1_000, 1_000, 1_000, 400, 1_200, 1_200, 1_200, 9] as const;

/** Counts complete datagrams in order. Answers the datagram "report". */
const RECEIVER = `
  const sizes = ${JSON.stringify(SIZES)};
  const socket = require("node:dgram").createSocket({ type: "udp4", recvBufferSize: 8 << 20 });
  let whole = 0, broken = 0, disordered = 0, last = -1;
  socket.on("message", (message, from) => {
    const text = message.toString("latin1");
    if (text === "report") return socket.send(JSON.stringify({ whole, broken, disordered }), from.port, from.address);
    const at = Number(text.slice(0, 8));
    if (message.length === sizes[at % sizes.length] && text.slice(8) === "x".repeat(Math.max(0, message.length - 8))) whole += 1;
    else broken += 1;
    if (at <= last) disordered += 1;
    last = at;
  });
  socket.bind(${PORT}, () => console.log("listening"));
`;

/** Sends in bursts of fifty, so that the datagrams follow each other closely. */
const SENDER = `
  const sizes = ${JSON.stringify(SIZES)};
  const socket = require("node:dgram").createSocket("udp4");
  const send = (bytes) => new Promise((resolve) => socket.send(bytes, ${PORT}, "10.71.3.2", resolve));
  (async () => {
    for (let at = 0; at < ${COUNT}; at += 1) {
      const sent = send(String(at).padStart(8, "0").padEnd(sizes[at % sizes.length], "x"));
      if (at % 50 === 49) { await sent; await new Promise((resolve) => setTimeout(resolve, 4)); }
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
    socket.on("message", (answer) => { console.log(String(answer)); process.exit(); });
    setInterval(() => socket.send("report", ${PORT}, "10.71.3.2"), 200);
  })();
`;

export interface Received {
  readonly whole: number;
  readonly broken: number;
  /** Datagrams that arrived late or twice. */
  readonly disordered: number;
}

export async function sendBursts({ world }: Pair): Promise<Received> {
  await world.start("server", process.execPath, "-e", RECEIVER).waitFor(/listening/);
  return JSON.parse(await world.inside("client", process.execPath, "-e", SENDER));
}

/** Whether the exit's kernel holds datagrams back to coalesce them (GRO). */
export async function hasGro({ world }: Pair): Promise<boolean> {
  return Number(await world.behindVeth("b", "sh", "-c", "cat /sys/class/net/arx-*/gro_flush_timeout")) > 0;
}
