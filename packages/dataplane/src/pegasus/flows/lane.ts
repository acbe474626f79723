import { encodePadding } from "../frames/frame.ts";
import { type ByteSink, Channel, type ChannelOptions } from "./channel.ts";
import type { Clock } from "./clock.ts";
import type { ChannelRole, MuxChannel } from "./scheduler.ts";
import * as TIMERS from "./timers.ts";

/** An open link to a worker of another host. */
export interface PeerLink extends ByteSink {
  /** The fingerprint of the certificate with which the other side authenticated. */
  readonly fingerprint: string;
  /** The addresses of both ends. Undefined if the link runs over a relay. */
  readonly localAddress: string | undefined;
  readonly remoteAddress: string | undefined;
  readonly isRelayed: boolean;
  /** True if the kernel sees only a part of the path. The round trip is then assumed, and not measured. */
  readonly isIndirect?: boolean;
  /** The segments that the link has sent, and the retransmissions among them. */
  readonly segments: { readonly sent: number; readonly resent: number };
  /** Whether the link has lost a packet in either direction. */
  readonly hasLostPackets?: boolean;
  readonly roundTripMs: number;
  /** The known rate of the link's path: 0 before the first measurement, and infinite if it cannot be measured. */
  readonly bytesPerMs?: number;
  /** The maximum number of bytes to write at once. */
  readonly writeBytes: number;
  /** The bytes that can leave without waiting for an acknowledgement. Default: infinite. */
  readonly roomBytes?: number;
  /** Called if the link belongs to a channel that is not for bulk data. */
  carrySmallFlows?(): void;
  /** Counts the data of flows, without control frames. */
  readonly traffic?: {
    addSent(bytes: number, isInteractive: boolean, isTunnelOnly: boolean): void;
    addReceived(bytes: number, isTunnelOnly: boolean): void;
  };
  write(bytes: Buffer, written?: () => void): void;
  /** Ends this side's direction after the written bytes. */
  end(): void;
}

/**
 * Receives bytes from a link, which reuses their memory after the call.
 * @throws ProtocolError if the other side broke the protocol.
 */
export type Receiver = (chunk: Buffer) => void;

/** The channels below this number are the first channel, and one bulk channel for each uplink. */
export const FIRST_MESSAGE_CHANNEL = 8;
export const MAX_CHANNELS = 16;

export const roleOf = (channel: number): ChannelRole =>
  channel === 0 ? "first" : channel < FIRST_MESSAGE_CHANNEL ? "bulk" : "messages";

/** Room for the header of a segment. */
const HEADER_ROOM_BYTES = 12;

/**
 * Slow start enlarges the congestion window by each acknowledged byte, and Linux lets no socket begin with a larger
 * window. So a new link on a long path sends padding until its window covers the path. If the path's rate is unknown,
 * the padding saves the first download five round trips.
 */
const WARM_UP = {
  known: { fromMs: 20, products: 1.5, mostBytes: 16 * 1024 * 1024 },
  unknown: { fromMs: 200, bytes: 512 * 1024 },
} as const;
const PADDING = encodePadding();

function warmUpBytes(baseRoundTripMs: number, productBytes: number): number {
  const { known, unknown } = WARM_UP;
  if (productBytes === 0) return baseRoundTripMs >= unknown.fromMs ? unknown.bytes : 0;
  return baseRoundTripMs >= known.fromMs ? Math.min(known.mostBytes, known.products * productBytes) : 0;
}

/** A channel and its current carrier: its own link, another lane, or nothing. */
export class Lane implements MuxChannel {
  readonly channel: Channel;
  readonly role: ChannelRole;
  readonly #clock: Clock;
  link: PeerLink | undefined;
  carrier: Lane | undefined;
  /** The link's latest and minimum round-trip times. */
  roundTripMs = 0;
  baseRoundTripMs = 0;
  /** Whether the link is so much slower than another link that it would delay bulk data. */
  isSlow = false;
  /** When the link opened or last delivered bytes. */
  heardAt = Number.NEGATIVE_INFINITY;

  /** The link gets padding until the channel has carried this many bytes. */
  #warmAtBytes = 0;
  #warmedAt = Number.NEGATIVE_INFINITY;

  constructor(number: number, options: ChannelOptions) {
    this.role = roleOf(number);
    this.#clock = options.clock;
    this.channel = new Channel(number, options);
  }

  /**
   * The first lane accepts new data even while another lane carries it, because control frames have no other channel.
   */
  get isUp(): boolean {
    return this.role === "first" ? this.channel.link !== undefined : this.link !== undefined && !this.isSlow;
  }

  get isReady(): boolean {
    return this.isUp && this.channel.isReady;
  }

  get writeBytes(): number {
    return ((this.carrier ?? this).link?.writeBytes ?? 0) - HEADER_ROOM_BYTES;
  }

  get roomBytes(): number {
    return (this.carrier ?? this).link?.roomBytes ?? Number.POSITIVE_INFINITY;
  }

  get bytesPerMs(): number {
    return (this.carrier ?? this).link?.bytesPerMs ?? Number.POSITIVE_INFINITY;
  }

  /** The bandwidth-delay product of the link's path. 0 if it is unknown. */
  get productBytes(): number {
    return Number.isFinite(this.bytesPerMs) ? this.bytesPerMs * this.baseRoundTripMs : 0;
  }

  get patienceMs(): number {
    return TIMERS.lineSilentMs + 3 * this.roundTripMs;
  }

  write(pieces: readonly Buffer[], bytes: number): void {
    this.channel.write(pieces, bytes);
  }

  noteData(bytes: number, isInteractive: boolean, isTunnelOnly: boolean): void {
    (this.carrier ?? this).link?.traffic?.addSent(bytes, isInteractive, isTunnelOnly);
  }

  noteReceivedData(bytes: number, isTunnelOnly: boolean): void {
    (this.carrier ?? this).link?.traffic?.addReceived(bytes, isTunnelOnly);
  }

  /** Writes padding if the channel is idle, and its new link has not carried enough yet. */
  warmUp(): void {
    const room = Math.min(this.writeBytes, this.#warmAtBytes - this.channel.written);
    if (room <= 0 || !this.isReady) return;
    const bytes = Math.ceil(room / PADDING.length) * PADDING.length;
    this.write([Buffer.alloc(bytes, PADDING)], bytes);
  }

  measure(): void {
    this.roundTripMs = this.link?.roundTripMs ?? 0;
    this.baseRoundTripMs = Math.min(this.baseRoundTripMs, this.roundTripMs);
  }

  /** Whether the channel's data has gone unacknowledged for too long. */
  isLate(nowMs: number): boolean {
    return nowMs - (this.channel.waitsSince ?? nowMs) > (this.carrier ?? this).patienceMs;
  }

  /** @throws ProtocolError if the other side cannot have received that many bytes. */
  join(link: PeerLink, received: number): void {
    this.leave("another link took its place");
    this.link = link;
    if (this.role !== "bulk") link.carrySmallFlows?.();
    this.baseRoundTripMs = Number.POSITIVE_INFINITY;
    this.measure();
    this.heardAt = this.#clock.nowMs();
    this.#planWarmUp();
    this.channel.join(link, received);
  }

  #planWarmUp(): void {
    const now = this.#clock.nowMs();
    const isDue = this.role === "bulk" && now - this.#warmedAt >= TIMERS.warmUpEveryMs;
    const bytes = isDue ? warmUpBytes(this.baseRoundTripMs, this.productBytes) : 0;
    this.#warmAtBytes = this.channel.written + bytes;
    if (bytes > 0) this.#warmedAt = now;
  }

  /** Sends the unacknowledged bytes, and all further bytes, over another lane's link. */
  carryBy(carrier: Lane, link: PeerLink): void {
    this.carrier = carrier;
    const shared: ByteSink = { write: (bytes, written) => link.write(bytes, written), close: () => {} };
    this.channel.join(shared, this.channel.acknowledged);
  }

  leave(reason: string): void {
    this.link = undefined;
    this.carrier = undefined;
    this.channel.leave(reason);
  }
}
