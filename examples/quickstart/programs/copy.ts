import { connect } from "node:net";
import { report, sha256 } from "./stream.ts";

/**
 * `copy.ts HOST PORT SEED BYTES`: downloads seeded bytes from the server. Reports the received bytes ten times a
 * second, and their hash at the end.
 */
const [host = "", port = "", seed = "", bytes = ""] = process.argv.slice(2);

const hash = sha256();
let received = 0;
const startedAt = performance.now();
const reportProgress = (end: { sha256?: string; error?: string } = {}) =>
  report({ event: "copied", bytes: received, elapsed_ms: performance.now() - startedAt, ...end });
const timer = setInterval(() => reportProgress(), 100);

const socket = connect({ host, port: Number(port) });
socket.on("connect", () => socket.write(`${JSON.stringify({ seed, bytes: Number(bytes) })}\n`));
socket.on("data", (piece) => {
  received += piece.length;
  hash.update(piece);
});
socket.on("error", (error) => reportProgress({ error: error.message }));
socket.on("end", () => reportProgress({ sha256: hash.digest("hex") }));
socket.on("close", () => clearInterval(timer));
