import type { Server, Socket } from "node:net";
import { createLineReader } from "../../base/line-reader.ts";
import type { LinkAlert, PegasusPlan } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import type { WorkerCounts } from "../metrics/worker-counts.ts";
import { NO_COUNTS } from "../metrics/worker-totals.ts";

/**
 * A worker's end of the socket through which the next data plane of this host controls it. The parent creates the
 * socket in its private folder, and the worker inherits it.
 */

/**
 * A line of JSON to a worker of a former data plane. Later releases send it to this release's workers, so the format
 * may only be extended.
 */
export type ToFormerWorker =
  /** The sender's workers are listening. Leave new flows to them, and continue the open flows under this plan. */
  | { readonly type: "plan"; readonly plan: PegasusPlan }
  | { readonly type: "alert"; readonly alert: LinkAlert }
  /** Reset all flows and exit. */
  | { readonly type: "end" };

export interface SuccessorOptions {
  readonly onMessage: (message: ToFormerWorker) => void;
  /** Called when the worker has had no data plane for half a minute in total since its last plan. */
  readonly onAbandoned: () => void;
  /** Undefined if the worker could not count. */
  readonly counts: () => WorkerCounts | undefined;
}

/** Serves the data planes that follow the worker's parent. */
export class Successors {
  readonly #options: SuccessorOptions;
  /**
   * The number of connected data planes: the parent and its successors. A successor counts once it connects, because on
   * a slow host its first message follows much later.
   */
  #dataplanes = 1;
  #timer: NodeJS.Timeout | undefined;
  /**
   * The time without a data plane. It accumulates, so that a data plane that fails at each start does not keep an
   * outdated plan in force.
   */
  #aloneMs = 0;
  #aloneSince = 0;
  /** The data plane that has sent the last plan. */
  #controller: Socket | undefined;
  /** The lost connections that wait for the next data plane. Other alerts would be outdated by then. */
  readonly #unsent: LinkAlert[] = [];

  /** @param server listens on the worker's socket. */
  constructor(server: Server, options: SuccessorOptions) {
    this.#options = options;
    server.on("connection", (socket) => this.#serve(socket));
  }

  /** Call it when the parent has disconnected. */
  countGone(): void {
    this.#dataplanes -= 1;
    if (this.#dataplanes > 0) return;
    this.#aloneSince = performance.now();
    this.#timer = setTimeout(this.#options.onAbandoned, Math.max(0, TIMERS.successorWaitMs - this.#aloneMs));
  }

  /** Passes an alert to the workers of the current data plane. */
  alert(alert: LinkAlert): void {
    if (this.#controller?.writable === true) this.#controller.write(`${JSON.stringify({ alert })}\n`);
    else if (alert.cause === "connections_lost") this.#unsent.push(alert);
  }

  #serve(socket: Socket): void {
    const { onMessage, counts } = this.#options;
    if (this.#dataplanes === 0) this.#aloneMs += performance.now() - this.#aloneSince;
    this.#dataplanes += 1;
    clearTimeout(this.#timer);
    const read = createLineReader((line) => {
      const message = JSON.parse(line) as ToFormerWorker;
      if (message.type === "plan") {
        this.#aloneMs = 0;
        this.#controller = socket;
        for (const alert of this.#unsent.splice(0)) this.alert(alert);
      }
      onMessage(message);
    });
    const sendCounts = () => socket.write(`${JSON.stringify(counts() ?? NO_COUNTS)}\n`);
    const timer = setInterval(sendCounts, TIMERS.workerCountsEveryMs).unref();
    sendCounts();
    socket.on("data", read);
    socket.on("error", () => {});
    socket.on("close", () => {
      clearInterval(timer);
      this.countGone();
    });
  }
}
