import { connect, createServer } from "node:net";
import { report } from "./stream.ts";

/**
 * `port-forward.ts SOCKET HOST PORT`: forwards connections from a unix socket to a TCP port in this network namespace.
 */
const [path = "", host = "", port = ""] = process.argv.slice(2);

const server = createServer({ allowHalfOpen: true }, (near) => {
  const far = connect({ host, port: Number(port), allowHalfOpen: true });
  near.on("error", () => far.destroy()).pipe(far);
  far.on("error", () => near.destroy()).pipe(near);
});
server.listen(path, () => report({ event: "ready" }));
