import { MemoryBudget } from "../../../src/pegasus/flows/memory-budget.ts";
import { LinkServer, type LinkServerOptions } from "../../../src/pegasus/link/link-server.ts";
import { systemClock } from "../../../src/pegasus/link/system-network.ts";
import { ServedLinks, type ServedLinksOptions } from "../../../src/pegasus/peers/served-links.ts";

type Options = Pick<LinkServerOptions, "identity" | "port"> & Partial<LinkServerOptions & ServedLinksOptions>;

/**
 * The accepting side of a link, on a real port. By default it is the only worker, recognises every peer and refuses
 * every flow.
 */
export async function serveLinks(options: Options) {
  const server = new ServedLinks({
    clock: systemClock,
    worker: 0,
    workers: 1,
    memory: new MemoryBudget(),
    isKnown: () => true,
    hasFormerWorkers: () => false,
    onLost: () => {},
    onOpen: (flow) => flow.reset("not_admitted"),
    onReverse: (connection) => connection.close(),
    ...options,
  });
  const listener = await LinkServer.listen({
    isPeerAddress: () => true,
    onConnection: (connection) => server.accept(connection),
    ...options,
  });
  const stop = () => {
    server.close("the test is over");
    listener.stopListening();
  };
  return { server, stop };
}
