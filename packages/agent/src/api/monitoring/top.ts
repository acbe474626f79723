/** Answers `arctic top` for this gateway. The data plane measures, and the agent adds the names. */
import { rfc3339FromMs } from "@arctic/core";
import { type Handlers, reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";
import { addressBookOf } from "./address-book.ts";
import { hasLocalClient, hasLocalServer, portText } from "./meter.ts";

const WINDOW_MS = 1_000;

export const topHandlers: Pick<Handlers, "getTop"> = {
  getTop: async ({ context, peer, query: { limit = 10 } }) => {
    const top = await askDataplane({ context }, (dataplane) => dataplane.top({ window_ms: WINDOW_MS, limit }));
    const book = addressBookOf(peer());
    const now = context.clock.now();
    return reply({
      ...top,
      started_at: rfc3339FromMs(top.started_at),
      clients: top.clients.map((row) => ({ ...row, ...book.machineAt(row.address, hasLocalClient(row.side), now) })),
      servers: top.servers.map((row) => ({ ...row, ...book.machineAt(row.address, hasLocalServer(row.side), now) })),
      ports: top.ports.map(({ protocol, port, ...usage }) => ({ ...usage, port: portText(protocol, port) })),
    });
  },
};
