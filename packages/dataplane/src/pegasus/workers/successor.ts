import { createServer, type Socket } from "node:net";
import { createLineReader } from "../../control/control-protocol.ts";
import type { PegasusPlan } from "../contract.ts";
import type { WorkerCounts } from "../metrics/worker-counts.ts";

/**
 * A worker's end of the socket through which the next data plane of this host controls it. The parent creates the
 * socket in its private folder, and the worker inherits it.
 */

/** The descriptor of the inherited socket. */
const SUCCESSOR_FD = 4;

/** A line of JSON to a worker of a former data plane. The next version sends it too, so it may only be extended. */
export type ToFormerWorker =
  /** The sender's workers listen. Leave new flows to them, and continue the open ones under this plan. */
  | { readonly type: "plan"; readonly plan: PegasusPlan }
  /** Reset all flows and exit. */
  | { readonly type: "end" };

export interface SuccessorOptions {
  /** Called when the next data plane has connected. On a slow host, its first message follows much later. */
  readonly onFound: () => void;
  readonly onMessage: (message: ToFormerWorker) => void;
  /** Called when the next data plane has ended, too. */
  readonly onGone: () => void;
  readonly counts: () => WorkerCounts;
}

const COUNT_EVERY_MS = 1000;

export function listenForSuccessor(options: SuccessorOptions): void {
  createServer((socket) => serve(socket, options)).listen({ fd: SUCCESSOR_FD });
}

function serve(socket: Socket, { onFound, onMessage, onGone, counts }: SuccessorOptions): void {
  onFound();
  const read = createLineReader((line) => onMessage(JSON.parse(line) as ToFormerWorker));
  const sendCounts = () => socket.write(`${JSON.stringify(counts())}\n`);
  const timer = setInterval(sendCounts, COUNT_EVERY_MS).unref();
  sendCounts();
  socket.on("data", read);
  socket.on("error", () => {});
  socket.on("close", () => {
    clearInterval(timer);
    onGone();
  });
}
