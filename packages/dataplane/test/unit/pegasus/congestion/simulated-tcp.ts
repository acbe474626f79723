/** A model of a Linux TCP sender, with the congestion controls that matter to a link. All amounts are in segments. */
import { type Bottleneck, SEGMENT_BYTES } from "./simulated-path.ts";

interface Acknowledgement {
  readonly roundTripMs: number;
  readonly segmentsPerMs: number;
  readonly isAppLimited: boolean;
  /** The segments that had been delivered when this one was sent. */
  readonly priorDelivered: number;
}

export interface Algorithm {
  /** Segments per millisecond. */
  readonly pace: number;
  acknowledge(ack: Acknowledgement, nowMs: number): void;
  lose(sentAtMs: number, nowMs: number): void;
}

export class Tcp {
  algorithm: Algorithm = new Reno(this);
  window = 10;
  threshold = Number.POSITIVE_INFINITY;
  mostPace = Number.POSITIVE_INFINITY;
  unsent = 0;
  inFlight = 0;
  sent = 0;
  delivered = 0;
  lost = 0;
  /** When the latest recovery began. It ends when a later segment arrives. */
  recoveryAtMs = Number.NEGATIVE_INFINITY;
  roundTripMs: number;
  leastRoundTripMs: number;
  readonly #missing = new Set<number>();
  readonly #toResend: number[] = [];
  #sentAtMs = 0;
  #deliveredAtMs = 0;
  #appLimitedUntil = 0;
  #credit = 0;

  constructor(handshakeMs: number) {
    this.roundTripMs = handshakeMs;
    this.leastRoundTripMs = handshakeMs;
  }

  get acknowledged(): number {
    const [first = this.sent] = this.#missing;
    return first;
  }

  get isIdle(): boolean {
    return this.#missing.size === 0 && this.unsent === 0;
  }

  sample(nowMs: number) {
    return {
      roundTripMs: this.roundTripMs,
      leastRoundTripMs: this.leastRoundTripMs,
      segmentBytes: SEGMENT_BYTES,
      windowBytes: this.window * SEGMENT_BYTES,
      thresholdBytes: this.threshold * SEGMENT_BYTES,
      inFlightBytes: this.inFlight * SEGMENT_BYTES,
      unsentBytes: this.unsent * SEGMENT_BYTES,
      isIdle: this.isIdle,
      silentMs: nowMs - this.#sentAtMs,
      sentBytes: this.sent * SEGMENT_BYTES,
      acknowledgedBytes: this.acknowledged * SEGMENT_BYTES,
      // The kernel's counter wraps early in each run.
      deliveredSegments: (2 ** 32 - 500 + this.delivered) % 2 ** 32,
      lostSegments: this.lost,
    };
  }

  step(bottleneck: Bottleneck, nowMs: number): void {
    this.#credit = Math.min(this.#credit, 1) + Math.min(this.algorithm.pace, this.mostPace, 1000);
    if (this.inFlight === 0) this.#deliveredAtMs = nowMs;
    for (; this.#credit >= 1 && this.inFlight + 1 <= this.window; this.#credit -= 1) {
      const number = this.#toResend.shift() ?? this.#takeUnsent();
      if (number === undefined) {
        this.#appLimitedUntil = this.delivered + this.inFlight + 1;
        return;
      }
      this.#send(bottleneck, number, nowMs);
    }
  }

  #takeUnsent(): number | undefined {
    if (this.unsent === 0) return undefined;
    this.unsent -= 1;
    this.#missing.add(this.sent);
    return this.sent++;
  }

  #send(bottleneck: Bottleneck, number: number, sentAtMs: number): void {
    const prior = { delivered: this.delivered, atMs: this.#deliveredAtMs };
    const isAppLimited = this.delivered < this.#appLimitedUntil;
    this.inFlight += 1;
    this.#sentAtMs = sentAtMs;
    const settle = (isLost: boolean, nowMs: number) => {
      this.inFlight -= 1;
      if (isLost) {
        this.lost += 1;
        this.#toResend.push(number);
        this.algorithm.lose(sentAtMs, nowMs);
        return;
      }
      const roundTripMs = nowMs - sentAtMs;
      this.#missing.delete(number);
      this.delivered += 1;
      this.#deliveredAtMs = nowMs;
      // A receiver acknowledges every second segment.
      this.roundTripMs += (roundTripMs - this.roundTripMs) / 16;
      this.leastRoundTripMs = Math.min(this.leastRoundTripMs, roundTripMs);
      const segmentsPerMs = (this.delivered - prior.delivered) / (nowMs - prior.atMs);
      this.algorithm.acknowledge({ roundTripMs, segmentsPerMs, isAppLimited, priorDelivered: prior.delivered }, nowMs);
    };
    bottleneck.send({ sentAtMs, settle });
  }
}

export class Reno implements Algorithm {
  readonly pace = Number.POSITIVE_INFINITY;
  protected readonly tcp: Tcp;

  constructor(tcp: Tcp) {
    this.tcp = tcp;
  }

  /** A recovery lowers the window gradually (RFC 6937). */
  acknowledge({ roundTripMs }: Acknowledgement, nowMs: number): void {
    const { tcp } = this;
    if (nowMs - roundTripMs <= tcp.recoveryAtMs)
      tcp.window = Math.max(tcp.window - 0.5, Math.min(tcp.window, tcp.threshold));
    else if (tcp.window < 2 * (tcp.inFlight + 1)) tcp.window += tcp.window < tcp.threshold ? 1 : this.growth(nowMs);
  }

  lose(sentAtMs: number, nowMs: number): void {
    const { tcp } = this;
    if (sentAtMs > tcp.recoveryAtMs) {
      tcp.recoveryAtMs = nowMs;
      tcp.threshold = Math.max(2, this.reduced());
    }
    if (tcp.window > tcp.threshold) tcp.window = Math.max(tcp.threshold, tcp.window - 1);
  }

  protected growth(_nowMs: number): number {
    return 1 / this.tcp.window;
  }

  protected reduced(): number {
    return this.tcp.window / 2;
  }
}

/** RFC 9438, without HyStart. */
export class Cubic extends Reno {
  #peak = 0;

  protected override growth(nowMs: number): number {
    const seconds = (nowMs - this.tcp.recoveryAtMs) / 1000 - Math.cbrt((0.3 * this.#peak) / 0.4);
    const target = this.#peak + 0.4 * seconds ** 3;
    return Math.min(0.5, Math.max(0.53, target - this.tcp.window) / this.tcp.window);
  }

  protected override reduced(): number {
    this.#peak = this.tcp.window;
    return 0.7 * this.tcp.window;
  }
}

const STARTUP_GAIN = 2.89;
const CYCLE = [1.25, 0.75, 1, 1, 1, 1, 1, 1];

/** Version 1, without its estimates of policers and of aggregated acknowledgements. */
export class Bbr implements Algorithm {
  pace: number;
  readonly #tcp: Tcp;
  /** The highest rate of each of the last ten round trips. */
  #rates = [0];
  #roundEndsAt = 0;
  #startup: { rate: number; rounds: number } | undefined = { rate: 0, rounds: 0 };
  #phase = { index: 1, fromMs: 0 };
  #least: { ms: number; atMs: number };
  #measuresUntilMs = 0;
  #window: number;

  constructor(tcp: Tcp, nowMs: number) {
    this.#tcp = tcp;
    this.#window = tcp.window;
    this.#least = { ms: tcp.leastRoundTripMs, atMs: nowMs };
    this.pace = (STARTUP_GAIN * tcp.window) / tcp.roundTripMs;
    tcp.threshold = Number.POSITIVE_INFINITY;
  }

  get model() {
    return { bytesPerMs: Math.max(...this.#rates) * SEGMENT_BYTES, leastRoundTripMs: this.#least.ms, gain: this.#gain };
  }

  get #gain(): number {
    return this.#startup ? STARTUP_GAIN : (CYCLE[this.#phase.index] ?? 1);
  }

  lose(): void {}

  acknowledge(ack: Acknowledgement, nowMs: number): void {
    const tcp = this.#tcp;
    const rate = this.#updateRate(ack, nowMs < this.#measuresUntilMs + ack.roundTripMs);
    if (nowMs - this.#phase.fromMs > this.#least.ms)
      this.#phase = { index: (this.#phase.index + 1) % 8, fromMs: nowMs };
    const hasExpired = nowMs - this.#least.atMs > 10_000;
    if (hasExpired) this.#measuresUntilMs = nowMs + ack.roundTripMs + 200;
    if (hasExpired || ack.roundTripMs < this.#least.ms) this.#least = { ms: ack.roundTripMs, atMs: nowMs };
    const target = (this.#startup ? STARTUP_GAIN : 2) * rate * this.#least.ms + 6;
    this.#window = Math.min(this.#window + 1, this.#startup ? Math.max(this.#window, target) : target);
    tcp.window = nowMs < this.#measuresUntilMs ? 4 : this.#window;
    this.pace = Math.max(this.#startup ? this.pace : 0, 0.99 * this.#gain * rate);
  }

  #updateRate({ segmentsPerMs, isAppLimited, priorDelivered }: Acknowledgement, isMeasuring: boolean): number {
    const isUnlimited = !isAppLimited && !isMeasuring;
    const best = Math.max(...this.#rates);
    if (priorDelivered >= this.#roundEndsAt) {
      this.#roundEndsAt = this.#tcp.delivered;
      if (isUnlimited) this.#endRound(best);
    }
    if (isUnlimited || segmentsPerMs >= best) this.#rates[0] = Math.max(this.#rates[0] ?? 0, segmentsPerMs);
    return Math.max(...this.#rates);
  }

  #endRound(best: number): void {
    this.#rates = [0, ...this.#rates.slice(0, 9)];
    if (this.#startup === undefined) return;
    if (best >= 1.25 * this.#startup.rate) this.#startup = { rate: best, rounds: 0 };
    else if (++this.#startup.rounds >= 3) this.#startup = undefined;
  }
}
