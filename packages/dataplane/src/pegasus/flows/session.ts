/** Holds the flows and channels that two workers share, so that they outlast the links which carry them. */

import { PATH_PROFILES, type PathProfile } from "../../base/path-profiles.ts";
import { type OpenRequest, ProtocolError } from "../frames/frame.ts";
import { segmentReader } from "./channel.ts";
import type { Clock } from "./clock.ts";
import { FIRST_MESSAGE_CHANNEL, Lane, MAX_CHANNELS, type PeerLink, type Receiver } from "./lane.ts";
import { Mux, type MuxOptions } from "./mux.ts";
import * as TIMERS from "./timers.ts";

/**
 * The state that two workers of different hosts share: flows, and the channels that carry them. It survives the loss of
 * its links, so an outage pauses the flows and does not end them.
 *
 * The first channel is for small requests, and each bulk channel has an uplink of its own. If there are several
 * uplinks, a link that falls silent is closed at once, and another uplink carries its channel until the channel has a
 * link again.
 */

export interface SessionOptions
  extends Pick<MuxOptions, "memory" | "onOpen" | "onGoaway" | "onAbort" | "lostServiceIds"> {
  /** A random id, chosen by the dialling side. */
  readonly id: string;
  readonly clock: Clock;
  /** Whether the session is long-lived, so that warming up its links is worthwhile. */
  readonly isKept?: boolean;
  /** Default: the profile of an active path. */
  readonly profile?: () => PathProfile;
  /** Called if many flows send short messages over a lossy path, with the number of message channels that they need. */
  readonly onCrowded?: (channels: number) => void;
  /** @param lost the connections that were open, and have been reset on this side. */
  readonly onClosed: (reason: string, lost: readonly OpenRequest[]) => void;
}

/** Bulk data avoids an uplink whose round trip exceeds this time plus twice the best uplink's round trip. */
const SLOW_LINE_MS = 100;
/** A shorter path needs no message channels, because a loss is repaired before the next flow's message is sent. */
const SHORT_PATH_MS = 3;
const SENDERS_PER_CHANNEL = 3;

export class Session {
  readonly id: string;
  readonly mux: Mux;
  readonly #options: SessionOptions;
  /** The lanes by channel number. A channel gets its lane when it is first used. */
  readonly #laneByNumber = new Map<number, Lane>();
  #lanes: readonly Lane[] = [];
  readonly #first: Lane;
  /** The time from which silent links are closed. Undefined if the session has never had a second uplink. */
  #watchedFrom: number | undefined;
  #cancelEnd: (() => void) | undefined;
  #cancelWatch: (() => void) | undefined;
  #cancelReview: (() => void) | undefined;
  #roundTripMs = 0;
  #measuredAt = Number.NEGATIVE_INFINITY;
  #lostServiceIds: readonly string[] = [];
  #receivedAt = Number.NEGATIVE_INFINITY;
  #pingedAt = Number.NEGATIVE_INFINITY;
  #hasBegun = false;
  #isClosed = false;

  constructor(options: SessionOptions) {
    this.id = options.id;
    this.#options = options;
    this.mux = new Mux({
      ...options,
      defer: options.clock.defer,
      nowMs: options.clock.nowMs,
      roundTripMs: () => this.roundTripMs,
      bytesPerMs: () => this.#bytesPerMs,
      isResting: () => this.#isResting,
      checkPath: (nowMs, withinMs) => this.#checkPath(nowMs, withinMs),
      onStuck: () => this.close("the other side does not read its control frames"),
      onPong: (serviceIds) => {
        this.#lostServiceIds = serviceIds;
      },
    });
    this.#first = this.#lane(0);
    this.#startResumeTimeout();
  }

  /** Round-trip time of the longest path in use; 0 before the first link. */
  get roundTripMs(): number {
    if (this.#options.clock.nowMs() - this.#measuredAt > TIMERS.measureRoundTripEveryMs) {
      this.#measure();
      this.#reportCrowd();
    }
    return this.#roundTripMs;
  }

  /** When the last bytes arrived, by the session's clock. */
  get receivedAt(): number {
    return this.#receivedAt;
  }

  /** The services whose networks the other side cannot reach, from its last PONG. */
  get lostServiceIds(): readonly string[] {
    return this.#lostServiceIds;
  }

  /** Whether flows can send at once, because the first channel has a carrier. */
  get isUp(): boolean {
    return this.#first.isUp;
  }

  get hasLink(): boolean {
    return this.#lanes.some(({ link }) => link !== undefined);
  }

  /** Closes the channel's link, if it has one. Returns how many bytes have arrived: the next link continues there. */
  leave(at: number): number {
    const lane = this.#lane(at);
    if (lane.link !== undefined) this.#drop(lane, "another link takes its place");
    return lane.channel.received;
  }

  /**
   * Connects a channel to a link. Returns the function that receives the link's bytes.
   * @throws ProtocolError if the other side cannot have received that many bytes.
   */
  join(at: number, link: PeerLink, received: number): Receiver {
    if (!this.#hasBegun) this.#begin();
    const lane = this.#lane(at);
    this.leave(at);
    this.#guarded(() => lane.join(link, received));
    this.#receivedAt = lane.heardAt;
    this.#cancelEnd?.();
    this.#cancelEnd = undefined;
    if (at > 1 && lane.role === "bulk" && this.#watchedFrom === undefined) this.#beginWatching();
    this.#rearrange();
    this.#announceNeed();
    const receive = segmentReader((channel, offset, bytes) => this.#receiveSegment(lane, channel, offset, bytes));
    return (chunk) => {
      if (lane.link !== link) return;
      lane.heardAt = this.#options.clock.nowMs();
      this.#receivedAt = lane.heardAt;
      this.#guarded(() => receive(chunk));
    };
  }

  /** Disconnects a lost link from its channel, which then waits for the next link. */
  lose(link: PeerLink): void {
    const lane = this.#lanes.find((one) => one.link === link);
    if (lane !== undefined) this.#drop(lane, "it was lost");
  }

  /** Resets all flows and closes all links. */
  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const cancel of [this.#cancelEnd, this.#cancelWatch, this.#cancelReview]) cancel?.();
    const lost = this.mux.connections;
    this.mux.close();
    for (const lane of this.#lanes) {
      lane.leave(reason);
      lane.channel.close(reason);
    }
    this.#options.onClosed(reason, lost);
  }

  /**
   * Any received bytes count as the answer to the PING. One PING is enough, because the channel retransmits it over the
   * next link. A resting path gets no PING while it has a link, because TCP ends a link whose data goes unanswered.
   */
  #checkPath(nowMs: number, withinMs: number): boolean {
    if (this.#pingedAt > this.#receivedAt) return nowMs - this.#pingedAt < TIMERS.silenceMs + 3 * this.#roundTripMs;
    if (this.isUp && this.#isResting) return true;
    if (nowMs - this.#receivedAt >= (this.isUp ? withinMs : TIMERS.silenceMs)) {
      this.#pingedAt = nowMs;
      this.mux.ping();
    }
    return true;
  }

  /** Runs at the first link, so that a session with an absent peer holds no memory for credit. */
  #begin(): void {
    this.#hasBegun = true;
    this.mux.begin();
    this.#reviewCredit();
  }

  get #isResting(): boolean {
    return this.#options.profile?.() === PATH_PROFILES.resting;
  }

  /** The rate of the bulk channels together, or of the first channel while it carries the bulk data. */
  get #bytesPerMs(): number {
    let sum: number | undefined;
    for (const lane of this.#lanes) if (lane.role === "bulk" && lane.isUp) sum = (sum ?? 0) + lane.bytesPerMs;
    return sum ?? this.#first.bytesPerMs;
  }

  #reviewCredit(): void {
    this.#cancelReview = this.#options.clock.after(TIMERS.reviewCreditEveryMs, () => this.#reviewCredit());
    this.#announceNeed();
    this.mux.returnUnusedCredit();
  }

  #announceNeed(): void {
    const bulk = this.#lanes.filter(({ role, isUp }) => role === "bulk" && isUp);
    if (bulk.length > 0) this.mux.announceNeed(bulk.reduce((sum, lane) => sum + lane.productBytes, 0));
  }

  #beginWatching(): void {
    this.#watchedFrom = this.#options.clock.nowMs() + TIMERS.secondLineGraceMs;
    for (const { channel } of this.#lanes) channel.acknowledgeWithin(TIMERS.lineWatchMs);
    this.#watchSoon();
  }

  #watchSoon(): void {
    if (this.#watchedFrom === undefined || this.#cancelWatch !== undefined || this.#isClosed) return;
    const { clock } = this.#options;
    const dueAt = clock.nowMs() + TIMERS.lineWatchMs;
    this.#cancelWatch = clock.after(TIMERS.lineWatchMs, () => {
      this.#cancelWatch = undefined;
      // If this process runs late, acknowledgements may still be queued.
      if (clock.nowMs() - dueAt < SLOW_LINE_MS) this.#dropSilent();
      if (this.#lanes.some(({ channel }) => channel.link && channel.waitsSince !== undefined)) this.#watchSoon();
    });
  }

  #dropSilent(): void {
    const now = this.#options.clock.nowMs();
    if (now < (this.#watchedFrom ?? now)) return;
    const isSilent = (lane: Lane): boolean =>
      lane.isLate(now) ||
      (now - lane.heardAt > lane.patienceMs && this.#lanes.some((one) => one.carrier === lane && one.isLate(now)));
    for (const lane of this.#lanes) {
      if (lane.link === undefined || !isSilent(lane)) continue;
      lane.measure();
      const hasOther = this.#lanes.some((one) => one.role === "bulk" && one !== lane && one.link && !isSilent(one));
      if (hasOther && isSilent(lane)) this.#drop(lane, "its uplink stopped responding");
    }
  }

  #drop(lane: Lane, reason: string): void {
    lane.leave(reason);
    if (this.#isClosed) return;
    this.#rearrange();
    this.#startResumeTimeout();
  }

  /** Finds a carrier for each channel without a link, after the links have changed. */
  #rearrange(): void {
    const best = this.#measure();
    for (const lane of this.#watchedFrom === undefined ? [] : this.#lanes) {
      if (lane.link !== undefined || lane.carrier?.link !== undefined) continue;
      if (best?.link === undefined) lane.leave("no uplink is left");
      else lane.carryBy(best, best.link);
    }
    this.mux.reschedule();
  }

  /** Updates the round-trip times. Returns the bulk lane with the shortest round trip. */
  #measure(): Lane | undefined {
    this.#measuredAt = this.#options.clock.nowMs();
    const linked = this.#lanes.filter(({ link }) => link !== undefined);
    for (const lane of linked) lane.measure();
    const bulk = linked.filter(({ role }) => role === "bulk").sort((a, b) => a.baseRoundTripMs - b.baseRoundTripMs);
    const [best] = bulk;
    for (const lane of bulk) lane.isSlow = lane.baseRoundTripMs > SLOW_LINE_MS + 2 * (best?.baseRoundTripMs ?? 0);
    const used = linked
      .filter(({ isUp }) => isUp)
      .map(({ baseRoundTripMs, roundTripMs }) => (baseRoundTripMs + roundTripMs) / 2);
    if (used.length > 0) this.#roundTripMs = Math.max(...used);
    return best;
  }

  #reportCrowd(): void {
    const { onCrowded, clock } = this.#options;
    const wanted = Math.floor(this.mux.takeMessageSenders() / SENDERS_PER_CHANNEL);
    const had = this.#lanes.filter(({ role }) => role === "messages").length;
    const channels = Math.min(wanted, MAX_CHANNELS - FIRST_MESSAGE_CHANNEL);
    if (onCrowded === undefined || channels <= Math.max(1, had)) return;
    if (this.#first.baseRoundTripMs >= SHORT_PATH_MS && this.#first.link?.hasLostPackets === true)
      clock.after(0, () => this.#isClosed || onCrowded(channels));
  }

  #startResumeTimeout(): void {
    if (this.hasLink) return;
    this.#cancelEnd ??= this.#options.clock.after(TIMERS.sessionResumeMs, () =>
      this.close(`there was no link for ${TIMERS.sessionResumeMs / 60_000} minutes`),
    );
  }

  /** Closes the session on a protocol error, because the position of the next frame is then unknown. */
  #guarded<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (error instanceof ProtocolError) this.close(`the other side violated the protocol: ${error.message}`);
      throw error;
    }
  }

  #receiveSegment(by: Lane, channel: number, offset: number, bytes: Buffer): void {
    if (channel >= MAX_CHANNELS) throw new ProtocolError(`a segment refers to channel ${channel}`);
    const lane = this.#lane(channel);
    // The other side has abandoned the channel's own link, and its TCP reset was lost on the dead uplink.
    if (lane !== by && lane.link !== undefined && by.heardAt - lane.heardAt > lane.patienceMs)
      this.#drop(lane, "its uplink stopped responding");
    // Find a carrier for the channel, so that it can send its acknowledgements.
    if (lane.channel.link === undefined && this.#watchedFrom !== undefined) this.#rearrange();
    if (!this.#isClosed) lane.channel.receive(bytes, offset);
  }

  #newLane(at: number): Lane {
    const lane: Lane = new Lane(at, {
      clock: this.#options.clock,
      memory: this.#options.memory,
      onFrame: (frame) => {
        if (frame.type === "data") lane.noteReceivedData(frame.bytes.length, this.mux.carriesTunnel(frame.flowId));
        this.mux.receive(frame);
      },
      onReady: () => {
        this.mux.resume(lane);
        if (this.#options.isKept === true && this.#options.profile?.().hasSpareBytes !== false) lane.warmUp();
      },
      onWaiting: () => this.#watchSoon(),
    });
    if (this.#watchedFrom !== undefined) lane.channel.acknowledgeWithin(TIMERS.lineWatchMs);
    this.#laneByNumber.set(at, lane);
    this.#lanes = [...this.#lanes, lane];
    this.mux.add(lane);
    return lane;
  }

  #lane(at: number): Lane {
    if (at >= MAX_CHANNELS) throw new RangeError(`there is no channel ${at}`);
    return this.#laneByNumber.get(at) ?? this.#newLane(at);
  }
}
