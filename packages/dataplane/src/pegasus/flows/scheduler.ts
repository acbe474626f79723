import { SHORTEST_PATH_MS } from "../../base/timing/pegasus.ts";
import { keep, type PooledBuffer } from "../buffers/buffer-pool.ts";
import { ByteQueue } from "../buffers/byte-queue.ts";
import { encodeDataHeader, encodeFin, SENT_DATA_BYTES } from "../frames/frame.ts";
import type { Clock, Deferral } from "./clock.ts";
import type { CreditPool } from "./credit-pool.ts";
import type { MuxFlow } from "./mux-flow.ts";

/**
 * Decides what each channel of a session sends next. The first channel carries control frames and small flows, so that
 * bulk data does not delay them. A bulk channel takes the next frame of a bulk flow when it is ready. Flows that send
 * short messages are spread over the message channels, so that a lost packet stalls only a few flows. Flows are served
 * round-robin.
 */

export type ChannelRole = "first" | "bulk" | "messages";

/** A byte stream under a mux. */
export interface MuxChannel {
  readonly role: ChannelRole;
  /** Whether the channel's link takes new data. */
  readonly isUp: boolean;
  /** Whether the channel accepts a write now. When it becomes ready again, its owner calls {@link Scheduler.resume}. */
  readonly isReady: boolean;
  readonly roundTripMs?: number;
  /** The maximum number of bytes to write at once. */
  readonly writeBytes: number;
  /** The bytes that can leave without waiting for an acknowledgement. Reading it takes a system call. */
  readonly roomBytes?: number;
  /** Copies the pieces and sends them in order. `bytes` is their total length. */
  write(pieces: readonly Buffer[], bytes: number): void;
  /** Called after a write with data of flows. `isInteractive`: one of the flows is interactive. */
  noteData?(bytes: number, isInteractive: boolean, isTunnelOnly: boolean): void;
}

export interface SchedulerOptions {
  readonly defer: Clock["defer"];
  readonly pool: CreditPool;
  /** Called when a flow has sent its FIN after receiving the other side's FIN. */
  readonly onOver: (flow: MuxFlow) => void;
  readonly onStuck: () => void;
}

/** The maximum number of control frames that may wait to be sent: several for each flow. */
export const MAX_CONTROL_FRAMES = 262_144;
const MOST_COUNTED_SENDERS = 64;
/** On a slow path, a transfer is read in pieces little larger than this, so its queue never shows its size. */
const MOST_WAITING_BYTES = 12 * 1024;

export class Scheduler {
  readonly #options: SchedulerOptions;
  #first: MuxChannel | undefined;
  readonly #bulkChannels: MuxChannel[] = [];
  /** The message channels that are up. */
  #messageChannels: MuxChannel[] = [];
  /** The flows that may have data to send on each channel. The bulk channels share one queue. */
  readonly #queueByChannel = new Map<MuxChannel, Set<MuxFlow>>();
  readonly #bulkFlows = new Set<MuxFlow>();
  readonly #messageSenders = new Set<number>();
  /** Channels with a scheduled write. */
  readonly #deferred = new Set<MuxChannel>();
  /** Control frames that wait to be sent, their number, and whether the receiver waits for any of them. */
  readonly #control = new ByteQueue();
  #controlFrames = 0;
  #isControlUrgent = false;
  #isDelayedWriteDue = false;
  #isClosed = false;

  constructor(options: SchedulerOptions) {
    this.#options = options;
  }

  add(channel: MuxChannel): void {
    if (channel.role === "first") this.#first = channel;
    if (channel.role === "bulk") this.#bulkChannels.push(channel);
    this.#queueByChannel.set(channel, channel.role === "bulk" ? this.#bulkFlows : new Set());
  }

  /** The number of flows that wait for a bulk channel. */
  get waitingTransfers(): number {
    return this.#bulkFlows.size;
  }

  /** The number of flows that have sent a short message since the last call. */
  takeMessageSenders(): number {
    const { size } = this.#messageSenders;
    this.#messageSenders.clear();
    return size;
  }

  /** Sends the data that waits for a channel that has become ready again. */
  resume(channel: MuxChannel): void {
    const hasData = this.#queueOf(channel).size > 0;
    if (hasData || (channel === this.#first && this.#isControlUrgent)) this.#pump(channel);
    else if (channel === this.#first && this.#control.length > 0) this.#scheduleDelayed();
  }

  /** Reschedules all waiting flows, because there is more credit or the channels have changed. */
  wakeAll(): void {
    this.#messageChannels = [...this.#queueByChannel.keys()].filter(({ role, isUp }) => role === "messages" && isUp);
    for (const flow of [...new Set(this.#queueByChannel.values())].flatMap((queue) => [...queue])) this.wake(flow);
  }

  close(): void {
    this.#isClosed = true;
    for (const queue of this.#queueByChannel.values()) queue.clear();
  }

  /**
   * Sends an OPEN in the next turn of the event loop. The client's first data has often arrived by then, and leaves in
   * the same write.
   */
  sendOpen(frame: Buffer): void {
    if (this.#queueControl(frame, "urgent")) this.#schedule(this.#first, "next_turn");
  }

  wake(flow: MuxFlow): void {
    if (flow.sendableBytes === 0 && !flow.isFinDue) return;
    const channel = this.#enqueue(flow);
    if (channel === "bulk") this.#scheduleBulk();
    else this.#schedule(channel);
  }

  /** Queues the flow for the channel that should carry it now, and returns that channel. */
  #enqueue(flow: MuxFlow): MuxChannel | "bulk" | undefined {
    const channel = this.#channelFor(flow);
    const queue = channel === "bulk" ? this.#bulkFlows : channel && this.#queueOf(channel);
    if (queue !== flow.waitsIn) this.dequeue(flow);
    flow.waitsIn = queue?.add(flow);
    return channel;
  }

  #channelFor(flow: MuxFlow): MuxChannel | "bulk" | undefined {
    if (flow.isBulk && this.#bulkChannels.some(({ isUp }) => isUp)) return "bulk";
    if (!flow.hasShortMessage) return this.#first;
    if (this.#messageSenders.size < MOST_COUNTED_SENDERS) this.#messageSenders.add(flow.id);
    // Keep a flow on the same channel, so that its next packet reveals the loss of its previous packet.
    const channels = this.#messageChannels;
    return channels.length === 0 ? this.#first : channels[flow.id % channels.length];
  }

  /** The bytes that the first channel can send without waiting for its congestion window, if that wait matters. */
  #firstRoomBytes(): number {
    const first = this.#first;
    const hasChoice = (first?.roundTripMs ?? 0) >= SHORTEST_PATH_MS && this.#bulkChannels.some(({ isUp }) => isUp);
    return (hasChoice ? first?.roomBytes : undefined) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Whether bytes that do not fit into the first channel's congestion window are better off on a bulk channel: because one
   * is free, or because they would hold up the small flows.
   */
  #isBulkSooner(bytes: number): boolean {
    if (bytes > MOST_WAITING_BYTES) return true;
    const isFree = (channel: MuxChannel): boolean => channel.isReady && (channel.roomBytes ?? bytes) >= bytes;
    return this.#bulkFlows.size === 0 && this.#bulkChannels.some(isFree);
  }

  dequeue(flow: MuxFlow): void {
    flow.waitsIn?.delete(flow);
    flow.waitsIn = undefined;
  }

  /**
   * Schedules a write on the ready bulk channel with the shortest round trip. If data remains after that write, the
   * next channel follows.
   */
  #scheduleBulk(): void {
    if (this.#bulkFlows.size === 0) return;
    let best: MuxChannel | undefined;
    for (const channel of this.#bulkChannels) {
      if (this.#deferred.has(channel)) return;
      if (channel.isReady && (best === undefined || (channel.roundTripMs ?? 0) < (best.roundTripMs ?? 0)))
        best = channel;
    }
    this.#schedule(best);
  }

  sendControl(frame: Buffer): void {
    if (this.#queueControl(frame, "urgent")) this.#schedule(this.#first);
  }

  /** Sends a frame that may be batched: with the next write, or alone a few milliseconds later. */
  sendDelayed(frame: Buffer): void {
    if (this.#queueControl(frame, "delayed")) this.#scheduleDelayed();
  }

  /** Sends a frame that only has to precede later control frames. It causes no write of its own. */
  sendWithNext(frame: Buffer): void {
    this.#queueControl(frame, "delayed");
  }

  #queueControl(frame: Buffer, priority: "urgent" | "delayed"): boolean {
    if (this.#isClosed) return false;
    this.#control.push({ bytes: frame, giveBack: keep });
    this.#controlFrames += 1;
    if (priority === "urgent") this.#isControlUrgent = true;
    if (this.#controlFrames <= MAX_CONTROL_FRAMES) return true;
    this.#options.onStuck();
    return false;
  }

  /** Returns the number of bytes taken. */
  #takeControl(take: (piece: PooledBuffer) => void): number {
    const { length } = this.#control;
    this.#control.shift(length, take);
    this.#controlFrames = 0;
    this.#isControlUrgent = false;
    return length;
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
    const pieces: Buffer[] = [];
    const borrowed: (() => void)[] = [];
    const take = (piece: PooledBuffer): void => {
      pieces.push(piece.bytes);
      borrowed.push(piece.giveBack);
    };
    const controlBytes = channel === this.#first ? this.#takeControl(take) : 0;
    let bytes = controlBytes;
    const served = new Set<MuxFlow>();
    const flows = this.#queueOf(channel);
    const most = channel.writeBytes;
    let roomBytes: number | undefined;
    // The loop also visits flows that are added meanwhile, so a flow with more data gets its next turn after the
    // others.
    for (const flow of flows) {
      if (bytes >= most) break;
      const credit = this.#options.pool.available(channel.role === "bulk");
      if (credit === 0 && !flow.isFinDue) continue;
      this.dequeue(flow);
      let turnBytes = Math.min(credit, most - bytes);
      // A flow fills the window before it overflows, so that the window grows until the small flows fit.
      if (channel === this.#first && flow.mayUseBulk) {
        roomBytes ??= this.#firstRoomBytes();
        if (bytes < roomBytes) turnBytes = Math.min(turnBytes, roomBytes - bytes);
        else if (this.#isBulkSooner(flow.sendableBytes)) {
          flow.waitsIn = this.#bulkFlows.add(flow);
          continue;
        }
      }
      bytes += this.#takeTurn(flow, turnBytes, pieces, take);
      served.add(flow);
    }
    if (bytes === 0) {
      if (channel === this.#first) this.#scheduleBulk();
      return;
    }
    channel.write(pieces, bytes);
    for (const giveBack of borrowed) giveBack();
    let isInteractive = false;
    let isTunnelOnly = true;
    for (const flow of served) {
      // The first bytes of a file are not bulk data yet. If they counted, a series of files would yield to itself.
      isInteractive ||= flow.isInteractive && flow.waitsIn === undefined && channel.role !== "bulk";
      isTunnelOnly &&= flow.carriesTunnel;
      flow.notifyWritable();
      if (flow.waitsIn !== undefined && flow.waitsIn !== flows) this.wake(flow);
    }
    if (bytes > controlBytes) channel.noteData?.(bytes - controlBytes, isInteractive, isTunnelOnly);
    this.#scheduleBulk();
  }

  #queueOf(channel: MuxChannel): Set<MuxFlow> {
    return this.#queueByChannel.get(channel) ?? this.#bulkFlows;
  }

  #takeTurn(flow: MuxFlow, most: number, pieces: Buffer[], take: (piece: PooledBuffer) => void): number {
    const bytes = Math.min(flow.sendableBytes, SENT_DATA_BYTES, most);
    let framed = 0;
    if (bytes > 0) {
      const header = encodeDataHeader(flow.id, flow.sentBytes, bytes);
      pieces.push(header);
      this.#options.pool.spend(bytes);
      flow.takeQueued(bytes, take);
      framed = header.length + bytes;
    }
    if (flow.isFinDue) {
      const fin = encodeFin(flow.id, flow.sentBytes, flow.isBroken);
      pieces.push(fin);
      framed += fin.length;
      flow.finSent();
      if (flow.isOver) this.#options.onOver(flow);
    } else if (flow.sendableBytes > 0) this.#enqueue(flow);
    return framed;
  }
}
