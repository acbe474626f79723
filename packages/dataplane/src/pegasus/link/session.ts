import { ProtocolError } from "../flows/frame.ts";
import { type Deferral, Mux, type MuxOptions } from "../flows/mux.ts";
import { Channel } from "./channel.ts";
import type { PegasusLink, Receiver } from "./link.ts";
import { MAX_CHANNELS } from "./preface.ts";

/**
 * The state that two workers of different hosts share: flows, and the channels that carry them. It survives the loss of
 * its links, so an outage pauses the flows and does not end them.
 */

export interface SessionOptions extends Pick<MuxOptions, "memory" | "onOpen" | "onGoaway" | "lostServiceIds"> {
  /** Random id that the side that dials has chosen. */
  readonly id: string;
  readonly onClosed: (reason: string) => void;
}

/** A session ends after this time without a link. */
export const RESUME_TIMEOUT_MS = 10 * 60_000;
const WRITE_DELAY_MS = 2;
const MEASURE_EVERY_MS = 1000;

export class Session {
  readonly id: string;
  readonly mux: Mux;
  readonly #options: SessionOptions;
  readonly #channels: readonly Channel[];
  #endTimer: NodeJS.Timeout | undefined;
  #roundTripMs = 0;
  #measuredAt = Number.NEGATIVE_INFINITY;
  #receivedAt = Number.NEGATIVE_INFINITY;
  #lostServiceIds: readonly string[] = [];
  #isClosed = false;

  constructor(options: SessionOptions) {
    this.id = options.id;
    this.#options = options;
    this.mux = new Mux({
      ...options,
      defer: deferUntil,
      nowMs: () => performance.now(),
      roundTripMs: () => this.roundTripMs,
      onStuck: () => this.close("the other side does not read its control frames"),
      onPong: (serviceIds) => {
        this.#lostServiceIds = serviceIds;
      },
    });
    this.#channels = Array.from({ length: MAX_CHANNELS }, () => this.#newChannel());
    this.#startResumeTimeout();
  }

  /** Round-trip time of the path, measured at most once a second; 0 before the first link. */
  get roundTripMs(): number {
    const now = performance.now();
    const link = this.#channels.find(({ isUp }) => isUp)?.link;
    if (link !== undefined && now - this.#measuredAt > MEASURE_EVERY_MS) {
      this.#measuredAt = now;
      this.#roundTripMs = link.roundTripMs;
    }
    return this.#roundTripMs;
  }

  /** When the last bytes arrived, as `performance.now()`. */
  get receivedAt(): number {
    return this.#receivedAt;
  }

  /** The services whose networks the other side cannot reach, from its last PONG. */
  get lostServiceIds(): readonly string[] {
    return this.#lostServiceIds;
  }

  /** Whether flows can send at once, because the first channel has a link. */
  get isUp(): boolean {
    return this.#channels[0]?.isUp === true;
  }

  get hasLink(): boolean {
    return this.#channels.some(({ isUp }) => isUp);
  }

  /** Closes the channel's link, if it has one. Returns how many bytes have arrived: the next link continues there. */
  leave(at: number): number {
    const channel = this.#channel(at);
    channel.leave("another link takes its place");
    this.#startResumeTimeout();
    return channel.received;
  }

  /**
   * Connects a channel to a link. Returns the function that receives the link's bytes. @throws ProtocolError if the
   * other side cannot have received that many bytes, or that few.
   */
  join(at: number, link: PegasusLink, received: number): Receiver {
    const channel = this.#channel(at);
    try {
      channel.join(link, received);
    } catch (error) {
      if (error instanceof ProtocolError) this.close(error.message);
      throw error;
    }
    clearTimeout(this.#endTimer);
    this.#endTimer = undefined;
    this.#receivedAt = performance.now();
    if (at > 0) link.carryBulk();
    return (chunk) => this.#receive(channel, chunk);
  }

  /** Disconnects a lost link from its channel, which then waits for the next one. */
  lose(link: PegasusLink): void {
    const channel = this.#channels.find((one) => one.link === link);
    channel?.leave("it was lost");
    if (channel !== undefined) this.#startResumeTimeout();
  }

  /** Resets all flows and closes all links. */
  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#endTimer);
    this.mux.close();
    for (const channel of this.#channels) channel.close(reason);
    this.#options.onClosed(reason);
  }

  #startResumeTimeout(): void {
    if (this.#isClosed || this.hasLink) return;
    this.#endTimer ??= setTimeout(
      () => this.close(`there was no link for ${RESUME_TIMEOUT_MS / 60_000} minutes`),
      RESUME_TIMEOUT_MS,
    ).unref();
  }

  #receive(channel: Channel, chunk: Buffer): void {
    if (this.#isClosed) return;
    this.#receivedAt = performance.now();
    try {
      channel.receive(chunk);
    } catch (error) {
      // The position of the next frame is unknown now, so the session cannot continue.
      if (error instanceof ProtocolError) this.close(`the other side broke the protocol: ${error.message}`);
      throw error;
    }
  }

  #newChannel(): Channel {
    const channel: Channel = new Channel({
      memory: this.#options.memory,
      onFrame: (frame) => this.mux.receive(frame),
      onReady: () => this.mux.resume(channel),
    });
    this.mux.add(channel);
    return channel;
  }

  #channel(at: number): Channel {
    const channel = this.#channels[at];
    if (channel === undefined) throw new RangeError(`there is no channel ${at}`);
    return channel;
  }
}

function deferUntil(task: () => void, until: Deferral): void {
  switch (until) {
    case "turn":
      setImmediate(task);
      return;
    case "next_turn":
      setImmediate(() => setImmediate(task));
      return;
    case "delayed":
      setTimeout(task, WRITE_DELAY_MS);
      return;
  }
}
