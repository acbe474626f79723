import type net from "node:net";
import { CAREFUL_RESUME_TIMING } from "../../base/timing/pegasus.ts";
import { SMALL_FLOWS_PRIORITY, TRANSFER_START_PRIORITY } from "../../plan/desired/names.ts";
import * as TIMERS from "../flows/timers.ts";
import { CarefulResume } from "./congestion/careful-resume.ts";
import { DeliveryMeter } from "./congestion/delivery-meter.ts";
import type { PathRate } from "./congestion/path-rate.ts";
import { RateLimit } from "./congestion/rate-limit.ts";
import { StaleEstimate } from "./congestion/stale-estimate.ts";
import { limitRate, setPriority, withoutPacing } from "./socket.ts";
import { measurePath, modelOf, type PathMeasure } from "./tcp-info.ts";

/**
 * Measures the rate of a link's path, applies the corrections of congestion/ to the link's BBR, and sets the socket
 * priority by which loss repair selects the link's packets.
 */

/** A link with this much data in the kernel carries a transfer, and not just acknowledgements or requests. */
const TRANSFER_BYTES = 32 * 1024;

export class LinkPacing {
  /** A link counts as bulk during its handshake, before its channel is known. */
  #isBulk = true;
  readonly #socket: net.Socket;
  readonly #rate: PathRate;
  readonly #meter = new DeliveryMeter();
  readonly #resume: CarefulResume;
  readonly #rateLimit = new RateLimit();
  readonly #staleEstimate = new StaleEstimate();
  #limit: number | undefined;
  #priority = 0;
  /** The end of the first round trip of the latest transfer. */
  #startEndsAtMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(socket: net.Socket, rate: PathRate) {
    this.#socket = socket;
    this.#rate = rate;
    this.#resume = new CarefulResume(rate);
  }

  carrySmallFlows(): void {
    this.#isBulk = false;
    this.#setPriority(SMALL_FLOWS_PRIORITY);
  }

  /**
   * Call it every few milliseconds while the link writes.
   * @param writeBytes the size of the write that follows.
   */
  adapt(path: PathMeasure, nowMs: number, writeBytes = 0): void {
    const delivery = this.#meter.read(path, nowMs);
    if (delivery !== undefined) this.#rate.note(delivery);
    const hasRested = this.#isBulk && writeBytes > 0 && this.#resume.needsRestart(path, writeBytes, nowMs);
    if (hasRested) this.#resumeRate();
    if (this.#isBulk) this.#labelStart(hasRested, path.leastRoundTripMs, nowMs);
    const limit = this.#isBulk ? this.#bulkLimit(path, nowMs) : this.#smallFlowsLimit(path, nowMs);
    this.#setLimit(limit);
    clearTimeout(this.#timer);
    // A slow link writes too rarely to notice BBR's next probe, and acknowledgements follow a transfer's last write.
    const isTransferring = this.#isBulk && path.inFlightBytes + path.unsentBytes + writeBytes >= TRANSFER_BYTES;
    if (isTransferring || (limit !== undefined && path.unsentBytes > 0))
      this.#timer = setTimeout(() => this.#poll(), TIMERS.adaptLinkEveryMs).unref();
  }

  #setLimit(bytesPerMs: number | undefined): void {
    if (bytesPerMs !== this.#limit) limitRate(this.#socket, bytesPerMs);
    this.#limit = bytesPerMs;
  }

  /** BBR derives its first pacing rate from the limit in force, so the last transfer's limit is lifted first. */
  #resumeRate(): void {
    this.#meter.restart();
    this.#setLimit(undefined);
    this.#restartBbr();
  }

  /** Labels the first round trip of a transfer. On a lossy path, repair/transfer-replay.ts sends it again. */
  #labelStart(hasRested: boolean, roundTripMs: number, nowMs: number): void {
    if (hasRested && roundTripMs >= CAREFUL_RESUME_TIMING.replayFromMs) this.#startEndsAtMs = nowMs + roundTripMs;
    this.#setPriority(nowMs <= this.#startEndsAtMs ? TRANSFER_START_PRIORITY : 0);
  }

  #setPriority(priority: number): void {
    if (priority !== this.#priority) setPriority(this.#socket, priority);
    this.#priority = priority;
  }

  #poll(): void {
    const path = measurePath(this.#socket);
    if (path !== undefined) this.adapt(path, performance.now());
  }

  #bulkLimit(path: PathMeasure, nowMs: number): number | undefined {
    const model = modelOf(this.#socket);
    if (model === undefined) return undefined;
    const resumed = this.#resume.limit(model, path, this.#meter.isPathFull);
    if (resumed !== undefined || path.isIdle) return resumed;
    if (path.unsentBytes > 0 && this.#staleEstimate.needsRestart(model, path, nowMs)) this.#restartBbr();
    return this.#rateLimit.next(model, path, nowMs);
  }

  /**
   * Limits a link of small flows only if it has a backlog. BBR's rate for it only reflects the flows' demand, and a
   * queue that a download builds must not slow these flows.
   */
  #smallFlowsLimit(path: PathMeasure, nowMs: number): number | undefined {
    const model = path.unsentBytes >= TRANSFER_BYTES ? modelOf(this.#socket) : undefined;
    return model && this.#rateLimit.next(model, path, nowMs);
  }

  /** The switch to another algorithm and back restarts BBR, and keeps the congestion window. */
  #restartBbr(): void {
    withoutPacing(this.#socket, () => {});
  }
}
