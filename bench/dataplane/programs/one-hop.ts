import { parseAddress } from "../../../packages/dataplane/src/base/addresses/cidr.ts";
import {
  acceptedEndpoints,
  bindTransparent,
  listenTransparent,
} from "../../../packages/dataplane/src/pegasus/link/socket.ts";
import { prepareLanSocket, resetSocket } from "../../../packages/dataplane/src/pegasus/splice/lan-socket.ts";
import { Limiter } from "../../../packages/dataplane/src/pegasus/splice/limiter.ts";
import { Listener } from "../../../packages/dataplane/src/pegasus/splice/listener.ts";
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
  new Listener(await listenTransparent({ address, port: PORT }, 1024, prepareLanSocket), relay, console.error);
}
process.stdin.on("data", () => process.stdout.write(`carried ${carried}\n`));
process.stdout.write("listening\n");

function relay(fd: number): void {
  const endpoints = acceptedEndpoints(fd);
  if (endpoints === undefined) {
    resetSocket(fd);
    return;
  }
  const { source, destination } = endpoints;
  const [near, far] = crossedFlows({ serviceId: "", source, destination, transparent: true, byInterface: false });
  const watcher = { connected: () => {}, fromSocket: () => {}, toSocket: count, finished: () => {} };
  new Splice({
    end: {
      type: "dial",
      server: destination,
      timeoutMs: 5_000,
      sources: [source, { ...source, port: 0 }].map((from) => (take) => bindTransparent(from, 0, take)),
    },
    flow: far,
    limit,
    watcher,
  });
  new Splice({ end: { type: "accepted", fd }, flow: near, limit, watcher });
}
