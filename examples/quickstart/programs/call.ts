import { createSocket } from "node:dgram";
import { setTimeout as sleep } from "node:timers/promises";
import type { Call } from "../lines/call.ts";
import { report } from "./stream.ts";

/**
 * `call.ts HOST PORT SECONDS [CALLS [AFTER_SECONDS [PACKET_BYTES]]]` sends the packets of CALLS phone calls (G.711 in
 * RTP, RFC 3551) to a UDP echo server, and reports a {@link Call}. `call.ts echo PORT` runs the echo server.
 */
const [host = "", port = "", seconds = "", calls = "1", after = "0", packetBytes = "172"] = process.argv.slice(2);

const PACKET_EVERY_MS = 20;
/** An echo that has not arrived this long after the last packet is lost. */
const LAST_ECHO_MS = 1_500;

const socket = createSocket("udp4");
// An ICMP error shows as a missing echo.
socket.on("error", () => {});

if (host === "echo") {
  socket.on("message", (packet, from) => socket.send(packet, from.port, from.address));
  socket.bind(Number(port), () => report({ event: "listening" }));
} else {
  await sleep(Number(after) * 1000);
  report(await call(PACKET_EVERY_MS / Number(calls)));
  socket.close();
}

async function call(everyMs: number): Promise<Call> {
  const packets: { sent_at: number; round_trip_ms?: number }[] = [];
  const now = () => performance.timeOrigin + performance.now();
  socket.on("message", (echo) => {
    const packet = packets[echo.readUInt32BE()];
    if (packet !== undefined) packet.round_trip_ms ??= now() - packet.sent_at;
  });
  const startedAt = now();
  while (packets.length * everyMs < Number(seconds) * 1000) {
    await sleep(Math.max(0, startedAt + packets.length * everyMs - now()));
    const bytes = Buffer.alloc(Number(packetBytes));
    bytes.writeUInt32BE(packets.length);
    packets.push({ sent_at: now() });
    socket.send(bytes, Number(port), host);
  }
  const endedAt = now();
  while (now() < endedAt + LAST_ECHO_MS && packets.some(({ round_trip_ms }) => round_trip_ms === undefined))
    await sleep(PACKET_EVERY_MS);
  return { packets };
}
