import { type Flow, type FlowMux, MuxFlow } from "./flow.ts";
import {
  encodeAccept,
  encodeCredit,
  encodeDataHeader,
  encodeFin,
  encodeGoaway,
  encodeOpen,
  encodePing,
  encodePong,
  encodeReset,
  type FlowRequest,
  type Frame,
  ProtocolError,
  SENT_DATA_BYTES,
} from "./frame.ts";
import type { MemoryBudget } from "./memory-budget.ts";

/**
 * Multiplexes flows over the channels of a session. Only the side that dialled opens flows, with increasing ids. The
 * first channel carries control frames and small flows, so a lost packet of bulk data does not delay them. A bulk flow
 * is striped over the other channels: each takes the next frame when it is ready, and the receiver restores the order.
 *
 * A side forgets a flow when it has sent and received FIN, or sent and received RESET. It answers a RESET with a RESET.
 * It ignores late frames of forgotten flows. A frame of a flow that was never opened is a {@link ProtocolError}.
 */

/** A byte stream under a mux. */
export interface MuxChannel {
  /** Whether the channel has a link. */
  readonly isUp: boolean;
  /** Whether the channel accepts a write now. When it becomes ready again, its owner calls {@link Mux.resume}. */
  readonly isReady: boolean;
  /** The most data to write at once. */
  readonly writeBytes: number;
  /** Copies the pieces and sends them in order. `bytes` is their total length. */
  write(pieces: readonly Buffer[], bytes: number): void;
}

/**
 * When a deferred write runs: after all socket events of this turn of the event loop (so that their data leaves
 * together), after those of the next turn, or a few milliseconds later.
 */
export type Deferral = "turn" | "next_turn" | "delayed";

export interface MuxOptions {
  readonly defer: (task: () => void, until: Deferral) => void;
  readonly nowMs: () => number;
  /** Round-trip time of the path to the other side; 0 if it is not known yet. */
  readonly roundTripMs: () => number;
  /** Shared by all sessions of the worker. */
  readonly memory: MemoryBudget;
  /**
   * Called for each flow that the other side opens. It must attach a handler or reset the flow at once. Absent on the
   * side that dialled.
   */
  readonly onOpen?: (flow: Flow) => void;
  /** Called when the other side is being replaced and asks for a new session. */
  readonly onGoaway?: () => void;
  /** The services that end here, and whose networks this host cannot reach. */
  readonly lostServiceIds?: () => readonly string[];
  /** Called with the other side's lost services when it answers {@link Mux.ping}. */
  readonly onPong?: (lostServiceIds: readonly string[]) => void;
  /** Called if too many control frames wait because the other side does not read them. The caller closes the session. */
  readonly onStuck: () => void;
}

/** A frame of a flow that is already open. */
type FlowFrame = Exclude<Frame, { type: "open" | "ack" | "goaway" | "ping" | "pong" }>;

export const MAX_FLOWS = 32_768;
/** The most control frames that may wait to be sent: several for each flow. */
export const MAX_CONTROL_FRAMES = 8 * MAX_FLOWS;
/** If more bytes are queued, each flow may queue only the data of one read. */
const QUEUED_HIGH_BYTES = 32 * 1024 * 1024;
/** If more received bytes wait for readers, receive windows do not grow. */
const BUFFERED_HIGH_BYTES = 32 * 1024 * 1024;
/**
 * If more received bytes wait for readers, the mux resets the flow with the most. Otherwise, stalled readers could use
 * up the host's memory.
 */
const MAX_BUFFERED_BYTES = 128 * 1024 * 1024;
/** The least round-trip time to assume, because two busy processes delay the data between them. */
const MIN_ROUND_TRIP_MS = 2;

export class Mux {
  readonly #options: MuxOptions;
  readonly #flowMux: FlowMux = this.#createFlowMux();
  readonly #flowsById = new Map<number, MuxFlow>();
  /** Carries control frames and small flows. */
  #first: MuxChannel | undefined;
  /** The least recently used one first. */
  readonly #bulkChannels = new Set<MuxChannel>();
  /** The flows that may have data to send on the first channel, and those for the bulk channels. */
  readonly #smallFlows = new Set<MuxFlow>();
  readonly #bulkFlows = new Set<MuxFlow>();
  /** Channels with a scheduled write. */
  readonly #deferred = new Set<MuxChannel>();
  /** Control frames that wait to be sent, and whether the receiver waits for any of them. */
  #control: Buffer[] = [];
  #isControlUrgent = false;
  #isDelayedWriteDue = false;
  #highestId = 0;
  #queuedBytes = 0;
  #bufferedBytes = 0;
  #isClosed = false;

  constructor(options: MuxOptions) {
    this.#options = options;
    options.memory.users.add(this);
  }

  get waitingBytes(): number {
    return this.#bufferedBytes + this.#queuedBytes;
  }

  get flowCount(): number {
    return this.#flowsById.size;
  }

  /** Bytes of all flows that wait to be sent. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Adds a channel. The first one carries everything but bulk data. */
  add(channel: MuxChannel): void {
    if (this.#first === undefined) this.#first = channel;
    else this.#bulkChannels.add(channel);
  }

  /** Opens a flow. Its data may follow at once, up to the initial window. */
  open<R extends FlowRequest>(request: R): Flow<R> {
    this.#highestId += 1;
    const flow = new MuxFlow(this.#highestId, request, this.#flowMux, false);
    this.#flowsById.set(flow.id, flow);
    // The client's first data has often arrived by the next turn. It then leaves in the same write.
    if (this.#queueControl(encodeOpen(flow.id, request), "urgent")) this.#schedule(this.#first, "next_turn");
    return flow;
  }

  /** Asks the other side to open further flows in a new session. Flows of this session continue. */
  goAway(): void {
    this.#sendControl(encodeGoaway());
  }

  /** Asks the other side to answer. */
  ping(): void {
    this.#sendControl(encodePing());
  }

  /** @throws ProtocolError if the other side broke the protocol. The caller closes the session. */
  receive(frame: Frame): void {
    if (this.#isClosed || frame.type === "ack") return;
    if (frame.type === "goaway") this.#options.onGoaway?.();
    else if (frame.type === "ping") this.#sendControl(encodePong(this.#options.lostServiceIds?.() ?? []));
    else if (frame.type === "pong") this.#options.onPong?.(frame.lostServiceIds);
    else if (frame.type === "open") this.#receiveOpen(frame.flowId, frame.request);
    else this.#receiveFlowFrame(frame);
  }

  /** Sends the data that waits for a channel that has become ready again. */
  resume(channel: MuxChannel): void {
    const hasData = this.#queueOf(channel).size > 0;
    if (hasData || (channel === this.#first && this.#isControlUrgent)) this.#pump(channel);
    else if (channel === this.#first && this.#control.length > 0) this.#scheduleDelayed();
  }

  /** Resets every flow, because the session has ended. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.memory.users.delete(this);
    const flows = [...this.#flowsById.values()];
    this.#flowsById.clear();
    this.#smallFlows.clear();
    this.#bulkFlows.clear();
    for (const flow of flows) flow.receiveReset("link_lost");
  }

  #receiveOpen(flowId: number, request: FlowRequest): void {
    const { onOpen } = this.#options;
    if (onOpen === undefined) throw new ProtocolError("the side that was dialled opens a flow");
    if (flowId <= this.#highestId) throw new ProtocolError(`flow ${flowId} is opened a second time`);
    this.#highestId = flowId;
    if (this.#flowsById.size >= 2 * MAX_FLOWS) throw new ProtocolError("too many flows are left half ended");
    const flow = new MuxFlow(flowId, request, this.#flowMux, true);
    this.#flowsById.set(flowId, flow);
    if (this.#flowsById.size > MAX_FLOWS) flow.reset("overloaded");
    else onOpen(flow);
  }

  #receiveFlowFrame(frame: FlowFrame): void {
    const flow = this.#flowsById.get(frame.flowId);
    if (flow === undefined) {
      if (frame.flowId <= this.#highestId) return;
      throw new ProtocolError(`a frame names flow ${frame.flowId}, which was never opened`);
    }
    switch (frame.type) {
      case "accept":
        if (this.#options.onOpen !== undefined) throw new ProtocolError("the side that dialled accepts a flow");
        flow.receiveAccept();
        return;
      case "data":
        flow.receiveData(frame.offset, frame);
        if (flow.isOver) this.#forget(flow);
        return;
      case "credit":
        flow.sendWindow.grant(frame.bytes);
        if (!flow.isReset) this.#wake(flow);
        return;
      case "fin":
        flow.receiveFin(frame.offset, frame.isBroken);
        if (flow.isOver) this.#forget(flow);
        return;
      case "reset":
        if (!flow.isReset) {
          flow.receiveReset(frame.code);
          this.#sendDelayed(encodeReset(flow.id, "cancelled"));
        }
        this.#forget(flow);
        return;
    }
  }

  #forget(flow: MuxFlow): void {
    this.#flowsById.delete(flow.id);
    this.#dequeue(flow);
  }

  #createFlowMux(): FlowMux {
    return {
      wake: (flow) => this.#wake(flow),
      accept: (flow) => this.#sendDelayed(encodeAccept(flow.id)),
      credit: (flow, bytes) => this.#sendControl(encodeCredit(flow.id, bytes)),
      reset: (flow, code) => {
        this.#dequeue(flow);
        if (code === "cancelled") this.#sendDelayed(encodeReset(flow.id, code));
        else this.#sendControl(encodeReset(flow.id, code));
      },
      queued: (bytes) => {
        this.#queuedBytes += bytes;
        this.#options.memory.addQueued(bytes);
      },
      buffered: (bytes) => {
        this.#bufferedBytes += bytes;
        this.#options.memory.addReceived(bytes);
        if (this.#bufferedBytes > MAX_BUFFERED_BYTES) this.resetLargestFlow(({ bufferedBytes }) => bufferedBytes);
        else this.#options.memory.enforce();
      },
      bufferedBytes: () => this.#bufferedBytes,
      nowMs: () => this.#options.nowMs(),
      isBacklogged: () => this.#queuedBytes > QUEUED_HIGH_BYTES,
      roundTripMs: () => {
        const hasMemory = this.#bufferedBytes < BUFFERED_HIGH_BYTES && !this.#options.memory.isReceivingShort;
        return hasMemory ? Math.max(MIN_ROUND_TRIP_MS, this.#options.roundTripMs()) : 0;
      },
    };
  }

  resetLargestFlow(sizeOf = (flow: MuxFlow): number => flow.waitingBytes): void {
    let largest: MuxFlow | undefined;
    for (const flow of this.#flowsById.values()) {
      if (!flow.isReset && sizeOf(flow) > (largest === undefined ? 0 : sizeOf(largest))) largest = flow;
    }
    if (largest === undefined) return;
    largest.receiveReset("overloaded");
    this.#dequeue(largest);
    this.#sendControl(encodeReset(largest.id, "overloaded"));
  }

  #wake(flow: MuxFlow): void {
    if (flow.sendableBytes === 0 && !flow.isFinDue) return;
    if (this.#enqueue(flow) === this.#bulkFlows) this.#scheduleBulk();
    else this.#schedule(this.#first);
  }

  /** Queues the flow for the channels that may carry it now. Returns that queue. */
  #enqueue(flow: MuxFlow): Set<MuxFlow> {
    const isBulk = flow.isBulk && [...this.#bulkChannels].some(({ isUp }) => isUp);
    const [queue, other] = isBulk ? [this.#bulkFlows, this.#smallFlows] : [this.#smallFlows, this.#bulkFlows];
    other.delete(flow);
    return queue.add(flow);
  }

  #dequeue(flow: MuxFlow): void {
    this.#smallFlows.delete(flow);
    this.#bulkFlows.delete(flow);
  }

  /** Schedules a write on one bulk channel. If that leaves data, the next channel follows. */
  #scheduleBulk(): void {
    if (this.#bulkFlows.size === 0) return;
    const channels = [...this.#bulkChannels];
    if (channels.some((channel) => this.#deferred.has(channel))) return;
    this.#schedule(channels.find(({ isReady }) => isReady));
  }

  #sendControl(frame: Buffer): void {
    if (this.#queueControl(frame, "urgent")) this.#schedule(this.#first);
  }

  /** Sends a frame that may be batched: with the next write, or alone a few milliseconds later. */
  #sendDelayed(frame: Buffer): void {
    if (this.#queueControl(frame, "delayed")) this.#scheduleDelayed();
  }

  #queueControl(frame: Buffer, priority: "urgent" | "delayed"): boolean {
    if (this.#isClosed) return false;
    this.#control.push(frame);
    if (priority === "urgent") this.#isControlUrgent = true;
    if (this.#control.length <= MAX_CONTROL_FRAMES) return true;
    this.#options.onStuck();
    return false;
  }

  #takeControl(): Buffer[] {
    const frames = this.#control;
    this.#control = [];
    this.#isControlUrgent = false;
    return frames;
  }

  #schedule(channel: MuxChannel | undefined, until: Deferral = "turn"): void {
    if (channel?.isReady !== true || this.#deferred.has(channel)) return;
    this.#deferred.add(channel);
    this.#options.defer(() => {
      this.#deferred.delete(channel);
      this.#pump(channel);
    }, until);
  }

  #scheduleDelayed(): void {
    const first = this.#first;
    if (this.#isDelayedWriteDue || first?.isReady !== true || this.#deferred.has(first)) return;
    this.#isDelayedWriteDue = true;
    this.#options.defer(() => {
      this.#isDelayedWriteDue = false;
      if (this.#control.length > 0) this.#pump(first);
    }, "delayed");
  }

  /**
   * Writes once: on the first channel the control frames, then one DATA frame of each flow in turn until the write is
   * full.
   */
  #pump(channel: MuxChannel): void {
    if (this.#isClosed || !channel.isReady) return;
    const pieces = channel === this.#first ? this.#takeControl() : [];
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    const served = new Set<MuxFlow>();
    const borrowed: (() => void)[] = [];
    const flows = this.#queueOf(channel);
    const most = channel.writeBytes;
    // The loop also visits flows that are added meanwhile, so a flow with more data gets its next turn after the
    // others.
    for (const flow of flows) {
      if (bytes >= most) break;
      flows.delete(flow);
      bytes += this.#takeTurn(flow, most - bytes, pieces, borrowed);
      served.add(flow);
    }
    if (bytes === 0) return;
    // Moves the channel behind the others.
    if (this.#bulkChannels.delete(channel)) this.#bulkChannels.add(channel);
    channel.write(pieces, bytes);
    for (const giveBack of borrowed) giveBack();
    for (const flow of served) flow.notifyWritable();
    this.#scheduleBulk();
  }

  #queueOf(channel: MuxChannel): Set<MuxFlow> {
    return channel === this.#first ? this.#smallFlows : this.#bulkFlows;
  }

  #takeTurn(flow: MuxFlow, most: number, pieces: Buffer[], borrowed: (() => void)[]): number {
    const bytes = Math.min(flow.sendableBytes, SENT_DATA_BYTES, most);
    let framed = 0;
    if (bytes > 0) {
      const header = encodeDataHeader(flow.id, flow.sentBytes, bytes);
      pieces.push(header);
      flow.takeQueued(bytes, (piece) => {
        pieces.push(piece.bytes);
        borrowed.push(piece.giveBack);
      });
      framed = header.length + bytes;
    }
    if (flow.isFinDue) {
      const fin = encodeFin(flow.id, flow.sentBytes, flow.isBroken);
      pieces.push(fin);
      framed += fin.length;
      flow.finSent();
      if (flow.isOver) this.#forget(flow);
    } else if (flow.sendableBytes > 0) this.#enqueue(flow);
    return framed;
  }
}
