import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { type LanReport, PORTS } from "./lans.ts";

/**
 * `lan-host.ts SERVER...`: the machine in a LAN. It tells each client which address it sees, over TCP and UDP. It
 * keeps sending to each SERVER: UDP between fixed ports, and TCP and UDP to the closed port. For each line `ID PORT`
 * on standard input, it connects to that port of each server, and prints `report ID` with a {@link LanReport}.
 */

const DATAGRAM_EVERY_MS = 100;
const CLOSED_PORT_EVERY_MS = 250;
const CONNECT_LIMIT_MS = 3_000;

const servers = process.argv.slice(2);
const udp: LanReport["udp"] = {};
const intruders = new Set<string>();
const answeredAtByServer = new Map<string, number>();

const listeners = [PORTS.open, PORTS.switched, PORTS.closed].map((port) =>
  createServer((socket) => {
    if (port === PORTS.closed) intruders.add(`TCP from ${socket.remoteAddress}`);
    socket.on("error", () => {}).end(socket.remoteAddress ?? "");
  }).listen(port, "0.0.0.0"),
);
const closed = createSocket("udp4", (_, { address }) => intruders.add(`UDP from ${address}`)).bind(PORTS.closed);
const phone = createSocket("udp4", (datagram, { address, port }) => {
  const text = datagram.toString();
  if (text === "?") phone.send(address, port, address, () => {});
  else countAnswer(address, text);
}).bind(PORTS.phone);
await Promise.all([...listeners, closed, phone].map((socket) => once(socket, "listening")));

for (const server of servers) {
  setInterval(() => phone.send("?", PORTS.phone, server, () => {}), DATAGRAM_EVERY_MS);
  setInterval(() => {
    closed.send("?", PORTS.closed, server, () => {});
    void ask(server, PORTS.closed);
  }, CLOSED_PORT_EVERY_MS);
}
process.stdout.write("listening\n");

for await (const line of createInterface(process.stdin)) {
  const [id, port] = line.split(" ");
  const answers = await Promise.all(servers.map(async (server) => [server, await ask(server, Number(port))]));
  const report: LanReport = { tcp: Object.fromEntries(answers), udp, intruders: [...intruders] };
  process.stdout.write(`report ${id} ${JSON.stringify(report)}\n`);
}
process.exit();

function countAnswer(server: string, seenAs: string): void {
  const now = performance.now();
  const before = udp[server] ?? { answers: 0, longest_gap_ms: 0, seen_as: [] };
  udp[server] = {
    answers: before.answers + 1,
    longest_gap_ms: Math.max(before.longest_gap_ms, now - (answeredAtByServer.get(server) ?? now)),
    seen_as: [...new Set([...before.seen_as, seenAs])],
  };
  answeredAtByServer.set(server, now);
}

/** Resolves with the server's answer, or with an empty text if there is none. */
function ask(host: string, port: number): Promise<string> {
  return new Promise((resolve) => {
    let answer = "";
    const socket = connect({ host, port, timeout: CONNECT_LIMIT_MS });
    socket.on("data", (part) => {
      answer += String(part);
    });
    socket.on("timeout", () => socket.destroy());
    socket.on("error", () => {});
    socket.on("close", () => resolve(answer));
  });
}
