import { formatEndpoint, type OpenRequest, type ResetCode } from "../frames/frame.ts";
import type { SpliceWatcher } from "../splice/splice.ts";
import type { LoggedFlow } from "./worker-counts.ts";

/** If more connections end between two messages to the parent, the excess connections are only counted. */
const MAX_FLOWS_PER_MESSAGE = 5_000;

/** Records the connections of one worker as they end, until they are taken. */
export class FlowLog {
  #ended: LoggedFlow[] = [];
  #missed = 0;

  /** Wraps the watcher of a flow. */
  watched(request: OpenRequest, watcher: SpliceWatcher): SpliceWatcher {
    const startedAt = performance.now();
    const bytes = { in: 0, out: 0 };
    return {
      connected: () => watcher.connected(),
      fromSocket: (more) => {
        bytes.in += more;
        watcher.fromSocket(more);
      },
      toSocket: (more) => {
        bytes.out += more;
        watcher.toSocket(more);
      },
      finished: (reason) => {
        this.#keep(request, bytes, performance.now() - startedAt, reason);
        watcher.finished(reason);
      },
    };
  }

  /** Adds a connection that failed before the client was accepted. */
  addRefused(request: OpenRequest, reason: ResetCode, afterMs: number): void {
    this.#keep(request, { in: 0, out: 0 }, afterMs, reason);
  }

  /** Returns the connections that have ended since the last call, and the number that exceeded the limit. */
  take(): { readonly flows: readonly LoggedFlow[]; readonly missed: number } {
    const taken = { flows: this.#ended, missed: this.#missed };
    this.#ended = [];
    this.#missed = 0;
    return taken;
  }

  #keep(
    { serviceId, source, destination }: OpenRequest,
    bytes: { readonly in: number; readonly out: number },
    durationMs: number,
    reason: ResetCode | undefined,
  ): void {
    if (this.#ended.length >= MAX_FLOWS_PER_MESSAGE) {
      this.#missed += 1;
      return;
    }
    this.#ended.push({
      service_id: serviceId,
      source: formatEndpoint(source),
      destination: formatEndpoint(destination),
      bytes_in: bytes.in,
      bytes_out: bytes.out,
      duration_ms: Math.round(durationMs),
      ...(reason === undefined ? {} : { reset: reason }),
    });
  }
}
