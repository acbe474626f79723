import { createSocket } from "node:dgram";
import { connect } from "node:net";

/**
 * Usage: `DESTINATION CLIENT…`. Queries the test server over TCP and UDP from each client address, and prints as JSON
 * the source address that the server saw.
 */

const [destination = "", ...clients] = process.argv.slice(2);
const LIMIT_MS = 2_000;

const seen = clients.map(async (client) => [client, await Promise.all([overTcp(client), overUdp(client)])] as const);
process.stdout.write(JSON.stringify(Object.fromEntries(await Promise.all(seen))), () => process.exit(0));

function overTcp(client: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host: destination, port: 9000, localAddress: client });
    socket.setTimeout(LIMIT_MS, () => socket.destroy());
    socket.on("connect", () => socket.write("0\n"));
    socket.on("data", (answer) => resolve(answer.toString("utf8").split(" ")[0]?.replace("::ffff:", "") ?? ""));
    socket.on("error", () => {});
    socket.on("close", () => resolve(""));
  });
}

function overUdp(client: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4");
    socket.on("message", (answer) => resolve(answer.toString("utf8").split(" ")[0] ?? ""));
    socket.on("error", () => resolve(""));
    socket.bind(0, client, () => socket.send("seen", 9001, destination));
    setTimeout(() => resolve(""), LIMIT_MS);
  });
}
