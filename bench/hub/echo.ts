import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { HUB } from "./site-plan.ts";

/** The TCP and UDP echo server at headquarters. */

const udp = createSocket("udp4", (bytes, { address, port }) => udp.send(bytes, port, address, () => {}));
udp.bind(HUB.echoPort, () =>
  createServer({ noDelay: true }, (socket) => void socket.on("error", () => {}).pipe(socket)).listen(HUB.echoPort, () =>
    process.stdout.write("listening\n"),
  ),
);
