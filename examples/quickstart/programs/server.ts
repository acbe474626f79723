import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer as createWebServer } from "node:http";
import { createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { setImmediate } from "node:timers/promises";
import { report, seededBytes, sha256 } from "./stream.ts";

/**
 * The server behind gamma. TCP port 9000 answers `{"seed": …, "bytes": …}` with that many seeded bytes.
 * It reports their hash and the client's address. UDP port 9001 echoes every datagram. TCP port 5432
 * serves like 9000, but no rule opens it. Port 80 serves a web page.
 */
const tcpPort = 9000;
const udpPort = 9001;
const closedPort = 5432;

function accept(socket: Socket): void {
  socket.on("error", (error) => report({ event: "failed", message: error.message }));
  serve(socket).catch((error: Error) => report({ event: "failed", message: error.message }));
}

async function serve(socket: Socket): Promise<void> {
  const remoteAddress = plain(socket.remoteAddress);
  const localAddress = plain(socket.localAddress);
  const lines = createInterface(socket);
  // The line reader repeats the socket's errors, which are already reported.
  lines.on("error", () => {});
  const [line] = (await once(lines, "line")) as [string];
  const { seed, bytes } = JSON.parse(line) as { seed: string; bytes: number };
  const hash = sha256();
  for (const piece of seededBytes(seed, bytes)) {
    hash.update(piece);
    if (!socket.write(piece)) await once(socket, "drain");
    // While the kernel accepts every write, "drain" comes without a turn of the event loop, and no datagram is read.
    await setImmediate();
  }
  socket.end();
  report({
    event: "served",
    seed,
    bytes,
    sha256: hash.digest("hex"),
    remote_address: remoteAddress,
    local_address: localAddress,
  });
}

const udp = createSocket("udp6");
udp.on("message", (datagram, { address, port }) => udp.send(datagram, port, address));

/** The sockets also accept IPv4, and show its addresses as ::ffff:a.b.c.d. */
function plain(address = ""): string {
  return address.replace(/^::ffff:/, "");
}

const listeners = [tcpPort, closedPort].map((port) => createServer(accept).listen(port, "::"));
const web = createWebServer((_, response) => response.end("Hello from the far site\n")).listen(80, "::");
udp.bind(udpPort, "::");
await Promise.all([...listeners, web, udp].map((socket) => once(socket, "listening")));
report({ event: "ready" });
