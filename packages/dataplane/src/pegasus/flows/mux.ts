/** Multiplexes the proxied connections between two workers, with flow control for each of them. */

import {
  type End,
  encodeAbort,
  encodeAccept,
  encodeCredit,
  encodeEnding,
  encodeEndpoint,
  encodeGoaway,
  encodeHold,
  encodeOpen,
  encodePing,
  encodePong,
  encodeReset,
  type FlowRequest,
  type Frame,
  INITIAL_WINDOW_BYTES,
  type OpenRequest,
  ProtocolError,
} from "../frames/frame.ts";
import type { Clock } from "./clock.ts";
import { CreditPool } from "./credit-pool.ts";
import type { Flow } from "./flow.ts";
import type { MemoryBudget } from "./memory-budget.ts";
import { type FlowMux, MuxFlow } from "./mux-flow.ts";
import { PathShare } from "./path-share.ts";
import { type MuxChannel, Scheduler } from "./scheduler.ts";

/**
 * Multiplexes flows over the channels of a session. Only the side that dialled opens flows, with increasing ids.
 *
 * A side forgets a flow when it has sent and received FIN, or sent and received RESET. It answers a RESET with a RESET.
 * It ignores late frames of forgotten flows. A frame of a flow that was never opened is a {@link ProtocolError}.
 */

export interface MuxOptions extends Pick<Clock, "nowMs" | "defer"> {
  /** Round-trip time of the path to the other side; 0 if it is not known yet. */
  readonly roundTripMs: () => number;
  /** The rate of the paths to the other side. Default: unknown, which counts as infinite. */
  readonly bytesPerMs?: () => number;
  /** Shared by all sessions of the worker. */
  readonly memory: MemoryBudget;
  /**
   * Called for each flow that the other side opens. It must attach a handler or reset the flow at once. Absent on the
   * side that dialled.
   */
  readonly onOpen?: (flow: Flow) => void;
  /**
   * Called when the other side is being replaced and asks for a new session, or when it is the dialling side and has no
   * more flows to open.
   */
  readonly onGoaway?: () => void;
  /** The services that end here, and whose networks this host cannot reach. */
  readonly lostServiceIds?: () => readonly string[];
  /** Called with the other side's lost services when it answers {@link Mux.ping}. */
  readonly onPong?: (lostServiceIds: readonly string[]) => void;
  /** Called for each connection that the other side has lost with an earlier session. */
  readonly onAbort?: (request: OpenRequest) => void;
  /** See {@link Flow.checkPath}. Default: the path counts as alive. */
  readonly checkPath?: Flow["checkPath"];
  /** See {@link Flow.isPathResting}. */
  readonly isResting?: () => boolean;
  /** Called if too many control frames wait because the other side does not read them. The caller closes the session. */
  readonly onStuck: () => void;
}

/** A frame of a flow that is already open. */
type FlowFrame = Exclude<Extract<Frame, { flowId: number }>, { type: "open" }>;

export const MAX_FLOWS = 32_768;
/** The minimum round-trip time to assume, because two busy processes delay the data between them. */
const MIN_ROUND_TRIP_MS = 2;

export class Mux {
  readonly #options: MuxOptions;
  readonly #flowMux: FlowMux;
  readonly #share = new PathShare();
  readonly #flowsById = new Map<number, MuxFlow>();
  readonly #pool: CreditPool;
  readonly #scheduler: Scheduler;
  #highestId = 0;
  #queuedBytes = 0;
  #bufferedBytes = 0;
  #isClosed = false;

  constructor(options: MuxOptions) {
    const { memory, nowMs, defer, onStuck } = options;
    this.#options = options;
    this.#pool = new CreditPool({
      memory,
      nowMs,
      roundTripMs: () => this.#roundTripMs,
      hasFlows: () => this.#flowsById.size > 0,
      send: (frame) => this.#scheduler.sendControl(frame),
    });
    this.#scheduler = new Scheduler({ defer, onStuck, pool: this.#pool, onOver: (flow) => this.#forget(flow) });
    this.#flowMux = this.#createFlowMux();
  }

  /** The memory of the bytes that wait for readers or for a link. */
  get waitingBytes(): number {
    return this.#bufferedBytes + this.#queuedBytes;
  }

  get flowCount(): number {
    return this.#flowsById.size;
  }

  /** Whether a flow is open, or a client's RESET is unanswered. The other side may leave without answering other RESETs. */
  get needsLink(): boolean {
    return this.#flowsById.values().some(({ isReset, request }) => !isReset || !("type" in request));
  }

  /** The memory of the bytes that wait to be sent. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  add(channel: MuxChannel): void {
    this.#scheduler.add(channel);
  }

  /** The number of flows that have sent a short message since the last call. */
  takeMessageSenders(): number {
    return this.#scheduler.takeMessageSenders();
  }

  /** Sets memory aside for the other side's data, and grants it as credit. Call it once, before the first flow. */
  begin(): void {
    this.#pool.start();
  }

  /**
   * The connections that the other side may still have, including connections whose RESET that side has not answered.
   */
  get connections(): OpenRequest[] {
    return [...this.#flowsById.values()].flatMap(({ request }) =>
      "type" in request || request.isHandshakeOnly ? [] : [request],
    );
  }

  /** Reports a connection that was lost with an earlier session. */
  abort(request: OpenRequest): void {
    this.#scheduler.sendControl(encodeAbort(request));
  }

  /** Returns the pool's unused credit to the other side. Call it every few seconds. */
  returnUnusedCredit(): void {
    this.#pool.returnUnused();
  }

  /** Asks the other side for the windows that a path with this bandwidth-delay product needs. */
  announceNeed(productBytes: number): void {
    this.#pool.announceNeed(productBytes);
  }

  /** Opens a flow. Its data may follow at once, up to its initial window. */
  open<R extends FlowRequest>(request: R): Flow<R> {
    this.#highestId += 1;
    const { windows } = this.#pool;
    const flow = new MuxFlow(this.#highestId, request, this.#flowMux, false, windows);
    this.#scheduler.sendOpen(encodeOpen(flow.id, request, windows));
    this.#add(flow);
    return flow;
  }

  carriesTunnel(flowId: number): boolean {
    return this.#flowsById.get(flowId)?.carriesTunnel === true;
  }

  /** Asks the other side to open further flows in a new session. Flows of this session continue. */
  goAway(): void {
    this.#scheduler.sendControl(encodeGoaway());
  }

  /** Asks the other side to answer. */
  ping(): void {
    this.#scheduler.sendControl(encodePing());
  }

  /** @throws ProtocolError if the other side broke the protocol. The caller closes the session. */
  receive(frame: Frame): void {
    if (this.#isClosed) return;
    switch (frame.type) {
      case "ack":
      case "padding":
        return;
      case "goaway":
        this.#options.onGoaway?.();
        return;
      case "ping":
        this.#scheduler.sendControl(encodePong(this.#options.lostServiceIds?.() ?? []));
        return;
      case "pong":
        this.#options.onPong?.(frame.lostServiceIds);
        return;
      case "abort":
        this.#options.onAbort?.(frame.request);
        return;
      case "pool":
        this.#pool.grant(frame);
        this.#scheduler.wakeAll();
        return;
      case "return":
        this.#pool.takeBack(frame.bytes);
        return;
      case "need":
        this.#pool.receiveNeed(frame.bytes);
        return;
      case "extra":
        this.#pool.peerExtraWindow = frame.bytes;
        return;
      case "open":
        this.#receiveOpen(frame);
        return;
      case "data":
        this.#pool.receive(frame.bytes.length);
        this.#receiveFlowFrame(frame);
        this.#pool.refill();
        return;
      default:
        this.#receiveFlowFrame(frame);
    }
  }

  /** Sends the data that waits for a channel that has become ready again. */
  resume(channel: MuxChannel): void {
    this.#scheduler.resume(channel);
  }

  /** Moves waiting flows to other channels after a channel has gained or lost its link. */
  reschedule(): void {
    this.#scheduler.wakeAll();
  }

  /** Resets every flow, because the session has ended. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#scheduler.close();
    this.#pool.close();
    for (const flow of [...this.#flowsById.values()]) {
      this.#forget(flow);
      flow.receiveReset("link_lost");
    }
  }

  get #roundTripMs(): number {
    return Math.max(MIN_ROUND_TRIP_MS, this.#options.roundTripMs());
  }

  #receiveOpen({ flowId, request, windows }: Extract<Frame, { type: "open" }>): void {
    const { onOpen } = this.#options;
    if (onOpen === undefined) throw new ProtocolError("the side that was dialled opens a flow");
    if (flowId <= this.#highestId) throw new ProtocolError(`flow ${flowId} is opened a second time`);
    this.#highestId = flowId;
    if (this.#flowsById.size >= 2 * MAX_FLOWS) throw new ProtocolError("too many flows are half-closed");
    const flow = new MuxFlow(flowId, request, this.#flowMux, true, windows);
    this.#add(flow);
    if (this.#flowsById.size > MAX_FLOWS) flow.reset("overloaded");
    else onOpen(flow);
  }

  #receiveFlowFrame(frame: FlowFrame): void {
    const flow = this.#flowsById.get(frame.flowId);
    if (flow === undefined) {
      if (frame.flowId <= this.#highestId) return;
      throw new ProtocolError(`a frame refers to flow ${frame.flowId}, which was never opened`);
    }
    switch (frame.type) {
      case "accept":
        if (this.#options.onOpen !== undefined) throw new ProtocolError("the side that dialled accepts a flow");
        flow.receiveAccept();
        return;
      case "data":
        flow.receiveData(frame.offset, frame);
        if (flow.isOver) this.#forget(flow);
        else this.#holdIfStalled(flow);
        return;
      case "endpoint":
        flow.receiveReport(frame);
        return;
      case "ending":
        flow.receiveEnding(frame.end);
        return;
      case "hold":
        flow.sendWindow.isHeld = true;
        return;
      case "credit":
        flow.sendWindow.grant(frame.bytes);
        if (!flow.isReset) this.#scheduler.wake(flow);
        return;
      case "fin":
        flow.receiveFin(frame.offset, frame.isBroken);
        if (flow.isOver) this.#forget(flow);
        return;
      case "reset":
        if (!flow.isReset) {
          flow.receiveReset(frame.code);
          this.#scheduler.sendDelayed(encodeReset(flow.id, "cancelled"));
        }
        this.#forget(flow);
        return;
    }
  }

  /**
   * Sends HOLD for a flow whose reader has stalled while memory is short. Credit cannot be revoked, so the windows of
   * many stalled readers would otherwise use up the pool.
   */
  #holdIfStalled({ id, isReset, receiveWindow, unreadBytes }: MuxFlow): void {
    const { startWindow } = this.#options.memory;
    if (startWindow === INITIAL_WINDOW_BYTES || unreadBytes < startWindow) return;
    if (isReset || receiveWindow.isHeld) return;
    receiveWindow.isHeld = true;
    this.#scheduler.sendControl(encodeHold(id));
  }

  #announce(flow: MuxFlow, end: End): void {
    if (end === "reset") this.#scheduler.sendControl(encodeEnding(flow.id, end));
    // An ordinary end matters only to the flows that this side opens later.
    else if (this.#options.onOpen === undefined) this.#scheduler.sendWithNext(encodeEnding(flow.id, end));
  }

  #add(flow: MuxFlow): void {
    this.#flowsById.set(flow.id, flow);
    if (this.#pool.isNeeded) this.#pool.refill();
  }

  #forget(flow: MuxFlow): void {
    this.#flowsById.delete(flow.id);
    this.#scheduler.dequeue(flow);
    this.#options.memory.forget(flow.receiveWindow);
  }

  #createFlowMux(): FlowMux {
    const { bytesPerMs = () => Number.POSITIVE_INFINITY, nowMs } = this.#options;
    return {
      pool: this.#pool,
      bytesPerMs: () => this.#share.of(bytesPerMs(), this.#scheduler.waitingTransfers, nowMs()),
      wake: (flow) => this.#scheduler.wake(flow),
      accept: (flow) => this.#scheduler.sendDelayed(encodeAccept(flow.id)),
      credit: ({ id, receiveWindow: window }, outOfOrderBytes) => {
        const { memory } = this.#options;
        const now = nowMs();
        const bytes = window.credit(outOfOrderBytes, now, this.#roundTripMs, memory.largestWindow(window, now));
        if (bytes === 0) return;
        memory.count(window, now);
        this.#scheduler.sendControl(encodeCredit(id, bytes));
      },
      announce: (flow, end) => this.#announce(flow, end),
      reset: (flow, code) => {
        this.#scheduler.dequeue(flow);
        // The protocol has no code for `link_lost`.
        if (code === "cancelled" || code === "link_lost")
          this.#scheduler.sendDelayed(encodeReset(flow.id, "cancelled"));
        else this.#scheduler.sendControl(encodeReset(flow.id, code));
      },
      report: (flow, report) => this.#scheduler.sendControl(encodeEndpoint(flow.id, report)),
      checkPath: (nowMs, withinMs) => this.#options.checkPath?.(nowMs, withinMs) ?? true,
      isResting: () => this.#options.isResting?.() === true,
      queued: (bytes) => {
        this.#queuedBytes += bytes;
        this.#options.memory.addQueued(bytes);
      },
      buffered: (bytes) => {
        this.#bufferedBytes += bytes;
        this.#options.memory.addReceived(bytes);
      },
      nowMs,
      roundTripMs: () => this.#roundTripMs,
      isBacklogged: () => this.#options.memory.isBacklogged,
    };
  }
}
