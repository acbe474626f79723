/** A path with one bottleneck, on virtual time that advances in steps of 1 ms. */
import { createRandom } from "@arctic/testkit/base/random.ts";
import { Jitter, varyingTrace } from "@arctic/testkit/doubles/path-models.ts";

export const SEGMENT_BYTES = 1448;
export const segmentsPerMsOf = (mbit: number) => (mbit * 125) / SEGMENT_BYTES;

export const queueOf = (mbit: number, queueMs: number) => Math.round(segmentsPerMsOf(mbit) * queueMs);

export interface Path {
  readonly mbit: number | ((nowMs: number) => number);
  readonly roundTripMs: number | ((nowMs: number) => number);
  readonly queueSegments: number;
  /** In each direction. */
  readonly jitterMs?: number;
  readonly loss?: number;
  readonly seed?: number;
}

export interface Packet {
  readonly sentAtMs: number;
  /** Called when the sender learns of the packet's fate. */
  settle(isLost: boolean, nowMs: number): void;
}

/** The rate of the emulator's mobile uplink. */
export function mobileRate(seed: number, meanMbit: number, hasOutages = false) {
  const trace = varyingTrace({ seed, hasOutages }, meanMbit, "down");
  const countByMs = new Uint8Array(trace.at(-1) ?? 1);
  for (const ms of trace) countByMs[ms] = (countByMs[ms] ?? 0) + 1;
  return (nowMs: number) => (countByMs[nowMs % countByMs.length] ?? 0) / segmentsPerMsOf(1);
}

const at = (value: Path["mbit"], nowMs: number) => (typeof value === "number" ? value : value(nowMs));

export class Bottleneck {
  /** The queueing delay of a packet that enters the queue, for each step. */
  readonly waitsMs: number[] = [];
  dropped = 0;
  readonly #path: Path;
  readonly #random;
  readonly #jitters;
  readonly #queue: { packet?: Packet; isLost: boolean; atMs: number }[] = [];
  readonly #returning: { packet: Packet; isLost: boolean; dueMs: number }[] = [];
  #queued = 0;
  #credit = 0;

  constructor(path: Path) {
    this.#path = path;
    this.#random = createRandom(path.seed ?? 1);
    const disorder = { jitterMs: path.jitterMs ?? 0, reorderPercent: 0 };
    this.#jitters = [1, 2].map(() => new Jitter(disorder, this.#random.next));
  }

  send(packet: Packet): void {
    const isFull = this.#queued >= this.#path.queueSegments;
    const isLost = isFull || this.#random.next() < (this.#path.loss ?? 0);
    if (isFull) this.dropped += 1;
    if (!isLost) this.#queued += 1;
    this.#queue.push({ packet, isLost, atMs: packet.sentAtMs });
  }

  step(nowMs: number): void {
    this.#queue.push({ isLost: true, atMs: nowMs });
    this.#credit = (this.#credit % 1) + segmentsPerMsOf(at(this.#path.mbit, nowMs)) + 1e-9;
    for (let next = this.#queue[0]; next !== undefined && (next.isLost || this.#credit >= 1); next = this.#queue[0]) {
      this.#queue.shift();
      const { packet, isLost } = next;
      if (packet === undefined) {
        this.waitsMs[next.atMs] = nowMs - next.atMs;
        continue;
      }
      const halfMs = at(this.#path.roundTripMs, nowMs) / 2;
      const dueMs = this.#jitters.reduce((ms, jitter) => jitter.delay(ms + halfMs), nowMs);
      this.#returning.push({ packet, isLost, dueMs });
      if (isLost) continue;
      this.#credit -= 1;
      this.#queued -= 1;
    }
    for (let next = this.#returning[0]; next !== undefined && next.dueMs <= nowMs; next = this.#returning[0]) {
      this.#returning.shift();
      next.packet.settle(next.isLost, nowMs);
    }
  }
}

export interface Sender {
  step(bottleneck: Bottleneck, nowMs: number): void;
}

/** Returns the median queueing delay from `fromMs` onwards, and the number of packets that the queue has dropped. */
export function run(path: Path, senders: readonly Sender[], { untilMs = 30_000, fromMs = 2000 } = {}) {
  const bottleneck = new Bottleneck(path);
  for (let nowMs = 0; nowMs < untilMs; nowMs += 1) {
    for (const sender of senders) sender.step(bottleneck, nowMs);
    bottleneck.step(nowMs);
  }
  const waitsMs = bottleneck.waitsMs.slice(fromMs).sort((a, b) => a - b);
  return { queueMs: waitsMs[waitsMs.length >> 1] ?? 0, dropped: bottleneck.dropped };
}
