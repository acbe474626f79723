import { PATH_PROFILES, type PathProfile, type PathState } from "../../base/path-profiles.ts";
import type { LinkTraffic } from "../../base/path-reports.ts";
import { PATH_ACTIVITY_TIMING } from "../../base/timing/activity.ts";
import type { InterfaceCounters } from "./interface-counters.ts";
import { LossCounter } from "./loss-counter.ts";
import { type Earnings, ProbeBudget } from "./probe-budget.ts";

/**
 * The model of the path to one peer: the users' traffic, the state that follows from it, and the loss.
 * Links and probes submit their samples here, and take their intervals from the state's profile. known-rates.ts has the
 * rate and the round trip, which differ between the addresses of a peer. Arctic's own probes and keepalives are not traffic. Pure: the
 * caller supplies the time.
 */

/** The headers that a frame of the tunnel's interface gets, and that a report of proxied data stands for at least. */
const HEADER_BYTES = { tunnel: 100, links: 60 } as const;
/** A path is interactive if this host has sent this many packets or messages within this time. A ping is enough. */
const INTERACTIVE = { events: 3, withinMs: 5_000 } as const;
/**
 * The close watch of a metered path costs about one byte per millisecond. It starts at twice that allowance, so that
 * it does not start and end with every request.
 */
const WATCH_BYTES_PER_MS = { start: 2, end: 1 } as const;
/** A check sends a keepalive on each link, a probe through the tunnel and a ping between the agents, from both ends. */
const CHECK_BYTES = 3_000;
/**
 * A lone exchange of up to this size leaves a path idle. The resolver's probes pass through the tunnel like users' packets, and
 * would otherwise keep the path active forever.
 */
const LONE_EXCHANGE_BYTES = 4_000;

export class PathModel {
  readonly budget = new ProbeBudget();
  readonly loss = new LossCounter();
  /** Whether either end pays for the bytes on this path. */
  isMetered = false;
  /** The bytes that users have sent through the tunnel, with their headers. */
  tunnelBytesSent = 0;
  readonly #sentAt = { links: Number.NEGATIVE_INFINITY, tunnel: Number.NEGATIVE_INFINITY };
  #receivedAt = Number.NEGATIVE_INFINITY;
  /** The times of the latest interactive events, at most `INTERACTIVE.events` of them. */
  #eventsAt: readonly number[] = [];
  #tunnel: InterfaceCounters | undefined;
  #isWatched = false;
  /** Since when traffic from the peer has been expected and has not arrived. */
  #silentSince: number | undefined;

  #state: PathState | undefined;
  #usedAt: number | undefined;
  /** The traffic since the last long pause. */
  #exchange = { bytes: 0, firstAt: Number.NEGATIVE_INFINITY, lastAt: Number.NEGATIVE_INFINITY };

  /** The state at the last call of {@link review}. */
  get state(): PathState {
    return this.#state ?? (this.isMetered ? "resting" : "active");
  }

  get profile(): PathProfile {
    return PATH_PROFILES[this.state];
  }

  /** Updates the state. A new path counts as used, because its links and its tunnel have yet to settle. */
  review(now: number): PathState {
    this.#usedAt ??= now;
    if (this.isMetered) this.#state = this.isResting(now) ? "resting" : "metered";
    else this.#state = now - this.#usedAt < PATH_ACTIVITY_TIMING.idleMs ? "active" : "idle";
    return this.#state;
  }

  /** Takes the counters of the tunnel's interface, or undefined if it does not exist. The counters may start anew. */
  noteTunnel(counters: InterfaceCounters | undefined, now: number): void {
    const before = this.#tunnel ?? counters;
    this.#tunnel = counters;
    if (counters === undefined || before === undefined) return;
    const growth = (key: keyof InterfaceCounters): number => Math.max(0, counters[key] - before[key]);
    const sent = growth("bytesOut") + growth("packetsOut") * HEADER_BYTES.tunnel;
    const received = growth("bytesIn") + growth("packetsIn") * HEADER_BYTES.tunnel;
    this.tunnelBytesSent += sent;
    if (sent + received > 0 && !this.#extendExchange(sent + received, now)) this.#usedAt = now;
    this.#note({ carrier: "tunnel", sent, received }, growth("packetsOut"), now);
  }

  noteProxied({ sent, received, isInteractive, isTunnelOnly }: Omit<LinkTraffic, "fingerprint">, now: number): void {
    // The tunnel's packets include its keepalives and probes. Its interface counts the users' packets among them.
    if (sent + received > 0 && isTunnelOnly !== true) this.#usedAt = now;
    const onWire = (bytes: number): number => (bytes === 0 ? 0 : bytes + HEADER_BYTES.links);
    this.#note({ carrier: "links", sent: onWire(sent), received: onWire(received) }, isInteractive ? 1 : 0, now);
  }

  /** Whether this host has sent users' traffic over the links, or through the tunnel, in the last few seconds. */
  isBusy(carrier: Earnings["carrier"], now: number): boolean {
    return now - this.#sentAt[carrier] < PATH_ACTIVITY_TIMING.busyMs;
  }

  /** Whether this host sends the peer a call or an interactive flow. */
  isInteractive(now: number): boolean {
    return this.#eventsAt.filter((at) => now - at <= INTERACTIVE.withinMs).length >= INTERACTIVE.events;
  }

  /** Whether the path is metered, and its traffic does not pay for the probes that detect a failure within a second. */
  isResting(now: number): boolean {
    this.#isWatched = this.budget.watchAllowance(now) >= WATCH_BYTES_PER_MS[this.#isWatched ? "end" : "start"];
    return this.isMetered && !this.#isWatched;
  }

  /**
   * Traffic-based dead peer detection (RFC 3706) for a metered path, which is seldom probed. Returns true, and charges
   * the budget, if only this host sends, or if the traffic of a path that does not rest has stopped.
   */
  takeCheck(now: number): boolean {
    if (this.#silentSince === undefined || now - this.#silentSince < PATH_ACTIVITY_TIMING.silenceMs) return false;
    this.#silentSince = undefined;
    if (!this.isMetered || !this.budget.hasCheck) return false;
    this.budget.spendOnCheck(CHECK_BYTES);
    return true;
  }

  /** Returns true while the traffic since the last long pause is a lone exchange. */
  #extendExchange(bytes: number, now: number): boolean {
    const { afterMs, withinMs } = PATH_ACTIVITY_TIMING.loneExchange;
    const before = now - this.#exchange.lastAt >= afterMs ? { bytes: 0, firstAt: now } : this.#exchange;
    this.#exchange = { bytes: before.bytes + bytes, firstAt: before.firstAt, lastAt: now };
    return this.#exchange.bytes <= LONE_EXCHANGE_BYTES && now - before.firstAt <= withinMs;
  }

  #note(earnings: Earnings, events: number, now: number): void {
    const { carrier, sent, received } = earnings;
    if (sent + received === 0) return;
    this.budget.earn(earnings, this.isMetered, now);
    if (sent > 0) this.#sentAt[carrier] = now;
    const added = Array.from({ length: Math.min(events, INTERACTIVE.events) }, () => now);
    this.#eventsAt = [...this.#eventsAt, ...added].slice(-INTERACTIVE.events);
    if (received > 0) {
      this.#receivedAt = now;
      this.#silentSince = this.isResting(now) ? undefined : now;
    } else if (now - this.#receivedAt > PATH_ACTIVITY_TIMING.silenceMs) this.#silentSince ??= now;
  }
}
