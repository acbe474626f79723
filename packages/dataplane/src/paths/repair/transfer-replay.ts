import { TRANSFER_REPLAY_TIMING } from "../../base/timing/repair.ts";

/**
 * Sends a short transfer a second time, while its link waits for the first acknowledgements. TCP would need a further
 * round trip for each lost packet. The packets keep their spacing, so the replay loads the path as the transfer did. A
 * transfer that lasts for most of a round trip gets no replay, because retransmissions would arrive as soon. Pure.
 */

const LONGEST_SHARE_OF_ROUND_TRIP = 0.8;
/**
 * TCP takes each replay for reordering, and then waits a quarter of a round trip longer before it retransmits (RFC 8985,
 * section 6.2). Linux stops doing so once it has seen more duplicates than it has retransmitted, which a large replay
 * achieves at once.
 */
const LEAST_BYTES = 256 * 1024;
const SILENCE_SHARE_OF_ROUND_TRIP = 0.05;

export interface Held {
  readonly packet: Buffer;
  /** False if the link had more to send. A silence after such a packet is a wait for the congestion window. */
  readonly mayBeLast: boolean;
  readonly atMs: number;
}

export class TransferReplay {
  #held: Held[] = [];
  #bytes = 0;
  #hasEnded = false;
  #firstAtMs = 0;
  #lastAtMs = Number.NEGATIVE_INFINITY;
  #silenceMs = 0;

  /** When to call {@link take}. Infinite if no packet is held. */
  get dueAt(): number {
    const [next] = this.#held;
    return next === undefined ? Number.POSITIVE_INFINITY : this.#replayAt(next);
  }

  /** Keeps a packet that the link has just sent. A packet during a replay postpones the rest of that replay. */
  hold(held: Held, roundTripMs: number): void {
    const { packet, mayBeLast, atMs: nowMs } = held;
    this.#hasEnded = mayBeLast;
    this.#silenceMs = Math.max(TRANSFER_REPLAY_TIMING.leastSilenceMs, SILENCE_SHARE_OF_ROUND_TRIP * roundTripMs);
    if (this.isOver(nowMs)) {
      this.#firstAtMs = nowMs;
      this.#bytes = 0;
    }
    this.#bytes += packet.length;
    this.#lastAtMs = nowMs;
    if (nowMs - this.#firstAtMs > LONGEST_SHARE_OF_ROUND_TRIP * roundTripMs) this.#held = [];
    else this.#held.push(held);
  }

  /** Returns the packets to send now. */
  take(nowMs: number): Buffer[] {
    const waiting = this.#held.findIndex((held) => this.#replayAt(held) > nowMs);
    const due = this.#held.splice(0, waiting < 0 ? this.#held.length : waiting);
    return this.#hasEnded && this.#bytes >= LEAST_BYTES ? due.map(({ packet }) => packet) : [];
  }

  /** Whether the transfer has ended, and nothing of it is left to send. */
  isOver(nowMs: number): boolean {
    return this.#held.length === 0 && nowMs - this.#lastAtMs > this.#silenceMs;
  }

  #replayAt({ atMs }: Held): number {
    return this.#lastAtMs + this.#silenceMs + (atMs - this.#firstAtMs);
  }
}
