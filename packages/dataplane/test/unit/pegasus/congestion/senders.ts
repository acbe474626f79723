/** Senders of files on a simulated path: behind routers, with stock BBR, and on a link with its controller. */
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";
import { CongestionController, type Decision } from "../../../../src/pegasus/link/congestion/controller.ts";
import { PathRate } from "../../../../src/pegasus/link/congestion/path-rate.ts";
import { type Bottleneck, SEGMENT_BYTES, type Sender } from "./simulated-path.ts";
import { Bbr, Cubic, Reno, Tcp } from "./simulated-tcp.ts";

export interface Workload {
  /** The round trip when the connection opens. */
  readonly handshakeMs: number;
  readonly fromMs?: number;
  readonly untilMs?: number;
  /** The sizes of the files. The last size repeats. Default: one endless file. */
  readonly fileBytes?: readonly number[];
  readonly pauseMs?: number;
}

export const mbitOf = (bytesPerMs: number) => bytesPerMs / 125;

/** A rate as the data plane restores it from its file. */
export function knownRate(mbit: number, baseMs: number, isLimit = true): PathRate {
  const ends = { fingerprint: "peer", localAddress: "192.0.2.1", address: "192.0.2.2" };
  return new PathRate({ ...ends, bytesPerMs: 125 * mbit, baseMs, isLimit });
}

/** The unsent segments that an application keeps in the kernel. */
const UNSENT_SEGMENTS = 32;

abstract class FileSender implements Sender {
  tcp: Tcp;
  /** The start and the duration of each finished file. */
  readonly files: { startMs: number; ms: number }[] = [];
  readonly #workload: Workload;
  #left = 0;
  #startMs: number;
  #isSending = false;

  constructor(workload: Workload) {
    this.#workload = workload;
    this.#startMs = workload.fromMs ?? 0;
    this.tcp = new Tcp(workload.handshakeMs);
  }

  step(bottleneck: Bottleneck, nowMs: number): void {
    const { fileBytes = [Number.POSITIVE_INFINITY], pauseMs = 2000, untilMs } = this.#workload;
    if (nowMs === this.#startMs) {
      this.#left = Math.ceil((fileBytes[this.files.length] ?? fileBytes.at(-1) ?? 0) / SEGMENT_BYTES);
      this.#isSending = true;
      this.beginFile(nowMs);
    }
    if (nowMs === untilMs) this.#left = 0;
    if (!this.#isSending) return;
    const written = Math.min(this.#left, UNSENT_SEGMENTS - this.tcp.unsent, this.room(nowMs));
    this.tcp.unsent += written;
    this.#left -= written;
    this.tcp.step(bottleneck, nowMs);
    if (this.#left > 0 || !this.tcp.isIdle) return;
    this.endFile(nowMs);
    this.files.push({ startMs: this.#startMs, ms: nowMs - this.#startMs });
    this.#isSending = false;
    if (untilMs === undefined) this.#startMs = nowMs + pauseMs;
  }

  protected beginFile(_nowMs: number): void {}

  protected endFile(_nowMs: number): void {}

  protected room(_nowMs: number): number {
    return Number.POSITIVE_INFINITY;
  }
}

/** Opens a connection for each file. */
export class CubicSender extends FileSender {
  protected override beginFile(): void {
    this.tcp = new Tcp(this.tcp.leastRoundTripMs);
    this.tcp.algorithm = new Cubic(this.tcp);
  }
}

export class BbrSender extends FileSender {
  constructor(workload: Workload) {
    super(workload);
    this.tcp.algorithm = new Bbr(this.tcp, workload.fromMs ?? 0);
  }
}

/** Applies the controller's decisions as link-control.ts does. */
export class LinkSender extends BbrSender {
  readonly rate: PathRate;
  readonly decisions: Decision[] = [];
  clockOffsetMs = (_nowMs: number) => 1_000_000;
  readonly #controller: CongestionController;
  readonly #isYielding: boolean;
  #pollsAtMs = 0;

  constructor(workload: Workload, { isYielding = false, rate = new PathRate() } = {}) {
    super(workload);
    this.rate = rate;
    this.#controller = new CongestionController(rate);
    this.#isYielding = isYielding;
  }

  protected override beginFile(nowMs: number): void {
    this.#adapt(nowMs, 16_000);
  }

  protected override endFile(nowMs: number): void {
    this.#adapt(nowMs, 0);
  }

  protected override room(nowMs: number): number {
    const isPoll = nowMs >= this.#pollsAtMs || this.tcp.isIdle;
    if (isPoll) this.#adapt(nowMs, this.tcp.isIdle || this.tcp.unsent > 0 ? 16_000 : 0);
    const windowBytes = this.decisions.at(-1)?.windowBytes;
    if (windowBytes === undefined) return Number.POSITIVE_INFINITY;
    const segments = Math.floor(windowBytes / SEGMENT_BYTES) - this.tcp.inFlight - this.tcp.unsent;
    return isPoll && segments >= 2 ? segments : 0;
  }

  #adapt(nowMs: number, writeBytes: number): void {
    const { tcp } = this;
    const decision = this.#controller.next({
      sample: tcp.sample(nowMs),
      model: tcp.algorithm instanceof Bbr ? tcp.algorithm.model : undefined,
      writeBytes,
      isYielding: this.#isYielding,
      nowMs,
      wallClockMs: nowMs + this.clockOffsetMs(nowMs),
    });
    if (decision.action !== undefined) tcp.algorithm = new Bbr(tcp, nowMs);
    if (decision.action === "slow-start") tcp.algorithm = new Reno(tcp);
    tcp.mostPace = (decision.bytesPerMs ?? Number.POSITIVE_INFINITY) / SEGMENT_BYTES;
    this.decisions.push(decision);
    this.#pollsAtMs = nowMs + (decision.windowBytes === undefined ? TIMERS.adaptLinkEveryMs : TIMERS.pollFlightEveryMs);
  }
}
