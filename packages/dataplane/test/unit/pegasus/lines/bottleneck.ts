/** Simulates a bottleneck with a queue, and the senders that share it. Virtual time advances in 1 ms steps. */
import { DelayWindow } from "../../../../src/pegasus/link/congestion/delay-window.ts";
import { randomFrom } from "./simulated-network.ts";

const SEGMENT_BYTES = 1448;
const POLL_MS = 4;

export interface Bottleneck {
  readonly roundTripMs: number;
  readonly queueSegments: number;
  readonly segmentsPerMs: (nowMs: number) => number;
}

/** A rate between 1 and 12 Mbit/s that changes twice a second. */
export function wanderingRate(seed: number): Bottleneck["segmentsPerMs"] {
  const random = randomFrom(seed);
  const rates = [0.6];
  return (nowMs) => {
    while (rates.length <= nowMs / 500)
      rates.push(Math.min(1, Math.max(0.1, (rates.at(-1) ?? 0) * 1.5 ** (random(5) - 2))));
    return rates[Math.floor(nowMs / 500)] ?? 0;
  };
}

/** A sender that always has data. A lost segment counts as acknowledged a round trip later, and is not sent again. */
export abstract class Sender {
  sent = 0;
  settled = 0;
  delivered = 0;
  roundTripMs = Number.POSITIVE_INFINITY;
  leastRoundTripMs = Number.POSITIVE_INFINITY;

  /** The unit is segments. */
  abstract window(nowMs: number): number;

  settle(roundTripMs: number, isLost: boolean, _nowMs: number): void {
    this.settled += 1;
    if (isLost) return;
    this.delivered += 1;
    this.roundTripMs = this.delivered === 1 ? roundTripMs : this.roundTripMs + (roundTripMs - this.roundTripMs) / 8;
    this.leastRoundTripMs = Math.min(this.leastRoundTripMs, roundTripMs);
  }
}

/**
 * Models BBR with an estimate from when the path was at its best: after slow start, it keeps a fixed amount in flight.
 */
export class FixedSender extends Sender {
  readonly #segments: number;

  constructor(segments: number) {
    super();
    this.#segments = segments;
  }

  window(_nowMs: number): number {
    return Math.min(this.#segments, 10 + this.delivered);
  }
}

/** The same sender behind a {@link DelayWindow}. */
export class YieldingSender extends FixedSender {
  readonly #window = new DelayWindow();
  limitBytes: number | undefined;
  clockOffsetMs = 1_000_000;

  override window(nowMs: number): number {
    if (this.delivered > 0 && nowMs % POLL_MS === 0) {
      const sample = {
        roundTripMs: this.roundTripMs,
        leastRoundTripMs: this.leastRoundTripMs,
        segmentBytes: SEGMENT_BYTES,
        inFlightBytes: (this.sent - this.settled) * SEGMENT_BYTES,
        sentBytes: this.sent * SEGMENT_BYTES,
        acknowledgedBytes: this.settled * SEGMENT_BYTES,
        // The kernel's counter wraps early in each run.
        deliveredSegments: (2 ** 32 - 500 + this.delivered) % 2 ** 32,
      };
      this.limitBytes = this.#window.next(sample, nowMs + this.clockOffsetMs);
    }
    return Math.min(super.window(nowMs), Math.floor((this.limitBytes ?? Number.POSITIVE_INFINITY) / SEGMENT_BYTES));
  }
}

/**
 * A competing sender that fills the queue: its window grows by one segment per round trip, and it backs off like
 * CUBIC.
 */
export class LossBasedSender extends Sender {
  readonly #untilMs: number;
  #segments = 10;
  #lostAtMs: number | undefined;

  constructor(untilMs = Number.POSITIVE_INFINITY) {
    super();
    this.#untilMs = untilMs;
  }

  window(nowMs: number): number {
    return nowMs < this.#untilMs ? this.#segments : 0;
  }

  override settle(roundTripMs: number, isLost: boolean, nowMs: number): void {
    super.settle(roundTripMs, isLost, nowMs);
    if (!isLost) this.#segments += this.#lostAtMs === undefined ? 1 : 1 / this.#segments;
    else if (this.#lostAtMs === undefined || nowMs - this.#lostAtMs > this.roundTripMs) {
      this.#segments = Math.max(2, 0.7 * this.#segments);
      this.#lostAtMs = nowMs;
    }
  }
}

interface Segment {
  readonly sender: Sender;
  readonly sentAtMs: number;
  readonly isLost: boolean;
}

/** Returns the median queueing delay from `fromMs` onwards. The senders count what they have delivered. */
export function run(
  { roundTripMs, queueSegments, segmentsPerMs }: Bottleneck,
  senders: readonly Sender[],
  { untilMs = 30_000, fromMs = 2000, onStep = (_nowMs: number) => {} } = {},
): number {
  const queue: Segment[] = [];
  const returning: (Segment & { readonly dueMs: number })[] = [];
  const waitsMs: number[] = [];
  let queued = 0;
  let credit = 0;
  for (let nowMs = 0; nowMs < untilMs; nowMs++) {
    onStep(nowMs);
    for (const sender of senders) {
      const window = sender.window(nowMs);
      for (; sender.sent - sender.settled < window; sender.sent++) {
        const isLost = queued >= queueSegments;
        queue.push({ sender, sentAtMs: nowMs, isLost });
        if (!isLost) queued += 1;
      }
    }
    credit = Math.min(credit, 1) + segmentsPerMs(nowMs);
    for (let next = queue[0]; next !== undefined && (next.isLost || credit >= 1); next = queue[0]) {
      queue.shift();
      returning.push({ ...next, dueMs: nowMs + roundTripMs });
      if (next.isLost) continue;
      credit -= 1;
      queued -= 1;
    }
    if (nowMs >= fromMs) waitsMs.push(nowMs - (queue[0]?.sentAtMs ?? nowMs));
    for (let next = returning[0]; next !== undefined && next.dueMs <= nowMs; next = returning[0]) {
      returning.shift();
      next.sender.settle(nowMs - next.sentAtMs, next.isLost, nowMs);
    }
  }
  return waitsMs.sort((a, b) => a - b)[Math.floor(waitsMs.length / 2)] ?? 0;
}
