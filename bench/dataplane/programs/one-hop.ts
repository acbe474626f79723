import { createServer } from "node:net";
import { formatAddress, parseAddress, parseSocketAddress } from "../../../packages/dataplane/src/addresses/cidr.ts";
import type { Endpoint } from "../../../packages/dataplane/src/pegasus/flows/frame.ts";
import { bindTransparent, listenTransparent } from "../../../packages/dataplane/src/pegasus/link/socket.ts";
import { prepareLanSocket } from "../../../packages/dataplane/src/pegasus/splice/lan-socket.ts";
import { Limiter } from "../../../packages/dataplane/src/pegasus/splice/limiter.ts";
import { Splice } from "../../../packages/dataplane/src/pegasus/splice/splice.ts";
import { crossedFlows } from "./crossed.ts";

/**
 * Runs two splices without the rest of the data plane. They accept connections from TPROXY and connect to the server
 * from the client's address. The command `count` returns the number of bytes relayed.
 */

const PORT = 8701;
const limit = new Limiter({ nowMs: () => 0, after: () => () => {} });
let carried = 0;
const count = (bytes: number): void => {
  carried += bytes;
};

for (const text of ["127.0.0.1", "::1"]) {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(`${text} is not an address`);
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true, noDelay: true });
  server.on("connection", (socket) => {
    socket.on("error", () => {});
    const source = endpointOf(socket.remoteAddress, socket.remotePort);
    const destination = endpointOf(socket.localAddress, socket.localPort);
    const request = { serviceId: "", source, destination, transparent: true, byInterface: false };
    const [near, far] = crossedFlows(request);
    const host = formatAddress(destination.address);
    new Splice({
      end: {
        type: "dial",
        host,
        port: destination.port,
        timeoutMs: 5_000,
        sources: [source, { ...source, port: 0 }].map((from) => (take) => bindTransparent(from, 0, take)),
      },
      flow: far,
      limit,
      watcher: { connected: () => {}, fromSocket: () => {}, toSocket: count, finished: () => {} },
    });
    new Splice({
      end: { type: "accepted", socket },
      flow: near,
      limit,
      watcher: { connected: () => {}, fromSocket: () => {}, toSocket: count, finished: () => {} },
    });
  });
  server.listen({ fd: await listenTransparent({ address, port: PORT }, 1024, prepareLanSocket) });
}
process.stdin.on("data", () => process.stdout.write(`carried ${carried}\n`));
process.stdout.write("listening\n");

function endpointOf(address: string | undefined, port: number | undefined): Endpoint {
  const parsed = parseSocketAddress(address ?? "");
  if (parsed === undefined || port === undefined) throw new Error("a captured connection has no address");
  return { address: parsed, port };
}
