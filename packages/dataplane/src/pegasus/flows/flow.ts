import type { End, EndpointReport, FlowRequest, ResetCode } from "../frames/frame.ts";

/** One proxied TCP connection within a session. Each direction ends separately; a reset ends both. */
export interface Flow<R extends FlowRequest = FlowRequest> {
  readonly request: R;
  /** The maximum number of bytes to read for one `write`. It is small while the worker is short of memory. */
  readonly readBytes?: number;
  /** The rate that this flow can expect of its path. 0 if the path has carried little yet, infinite if it cannot be measured. */
  readonly bytesPerMs?: number;
  /** The memory of the bytes that wait for the reader or for a link. */
  readonly waitingBytes?: number;
  /** Sets the event handler. Call it once, in the turn of the event loop that created the flow. */
  attach(handler: FlowHandler): void;
  /** Tells the entry that the exit has connected to the destination. */
  accept(): void;
  /**
   * Queues bytes. Returns false if the caller must wait for `writable` before it writes more.
   * @param giveBack called when the flow no longer needs the bytes, which must not change until then. That may be at
   * once. Omit it if their memory is not pooled.
   */
  write(bytes: Buffer, giveBack?: () => void): boolean;
  /**
   * Ends this side's direction after the queued bytes.
   * @param isBroken whether the TCP connection was reset. The other side then resets its own connection after these
   * bytes.
   */
  end(isBroken?: boolean): void;
  /**
   * Tells the other side at once how this side's client or server has ended, ahead of the queued bytes. A reset may
   * follow a FIN. {@link end} must still be called.
   */
  announce(end: End): void;
  /** Ends both directions at once and drops the queued bytes. The handler receives no more events. */
  reset(code: ResetCode): void;
  /** Reports that `bytes` of the received data were passed on, so that the sender may send as many more. */
  consume(bytes: number): void;
  /** Reports how much more memory than their length the received bytes hold while they wait for the reader. */
  reportOverhead(bytes: number): void;
  /** The other gateway's last report on its client or server. */
  farEndpoint(): EndpointReport;
  /** Tells the other gateway about this side's client or server. */
  reportEndpoint(report: EndpointReport): void;
  /**
   * Returns false while the other gateway is silent. Pings that gateway if its last sign of life is older than
   * `withinMs`.
   */
  checkPath(nowMs: number, withinMs: number): boolean;
  /** Whether the path is metered and has little traffic, so that idle connections must send nothing over it. */
  isPathResting(): boolean;
}

export interface FlowHandler {
  accepted(): void;
  /** @param giveBack call it when the bytes are no longer needed. Without it, the garbage collector frees their memory. */
  data(bytes: Buffer, giveBack?: () => void): void;
  /**
   * The other side's client or server has ended, and data may still follow. After a reset, the flow drops all that is
   * written to it. `reset` is reported once, and always before `ended(true)`.
   */
  ending?(end: End): void;
  /** The other side ended its direction, or its TCP connection was reset. All its data has already been delivered. */
  ended(isBroken: boolean): void;
  /** The other side or the mux reset the flow, or the session was lost. No more events follow. */
  reset(code: ResetCode): void;
  /** The queue has room again after `write` returned false. */
  writable(): void;
  /** {@link Flow.farEndpoint} has changed. */
  reported?(): void;
}
