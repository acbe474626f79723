import { backoffMs } from "@arctic/core/internal/base";
import { profileOf } from "../../base/path-profiles.ts";
import type { PegasusPeer, PegasusUplink } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import { dialPeer } from "./dial.ts";
import { betterLinkDelayMs } from "./link-slot.ts";
import { type AuthenticatedSocket, isDialError, type Network } from "./network.ts";
import type { Preface } from "./preface.ts";
import type { ServedState } from "./served-links.ts";

/**
 * Dials reverse links to a peer that opens flows to this host, because that peer may not be able to dial this host. The
 * peer keeps one reverse link in reserve. When the peer starts using that link, this host dials the next link.
 *
 * Each link reaches a random worker of the peer, and the number of workers is unknown. So this host offers links until
 * the peer has left so many unused that each worker has very probably seen a link. The dialer then rests as long as no
 * known session lacks a link, because each offer costs a TLS handshake.
 */

export interface ReverseDialerOptions {
  readonly network: Network;
  /** If set, the dialer offers the peer links on this uplink, in addition to the other links. */
  readonly uplink?: PegasusUplink;
  /**
   * Whether the peer has a direct link that it dialled itself, or a link on `uplink`. The peer then needs no reverse
   * link.
   */
  isDialledBy(peer: PegasusPeer): boolean;
  /** Whether this worker is retired, and has no flows of the peer left. It would refuse a new session. */
  isDoneWith?(peer: PegasusPeer): boolean;
  /** The state of the peer's sessions at this worker. Default: `incomplete`. */
  stateOf?(peer: PegasusPeer): ServedState;
  /** Whether the peer may have no use for this worker, because the peer has fewer workers. */
  readonly isOptional?: boolean;
  /** Serves a connection as if the peer had dialled it. Calls `used` when the peer begins to use it. */
  serve(connection: AuthenticatedSocket, used: (preface: Preface) => void): void;
}

/** With this many offers for each of the peer's workers, the chance of missing a given worker is below 1 in 400. */
const OFFERS_PER_WORKER = 6;

export class ReverseDialer {
  readonly #options: ReverseDialerOptions;
  #peer: PegasusPeer;
  #failures = 0;
  /** The failed dials in a row while the peer uses a relay. */
  #relayedFailures = 0;
  /** A lower bound on the number of the peer's workers, derived from its prefaces. */
  #peerWorkers = 0;
  /** The unused links that may still be offered before a rest. */
  #offersLeft = 2 * OFFERS_PER_WORKER;
  /** The peer's known workers that have not taken a second link since {@link wake}. Undefined if more may exist. */
  #unserved: Set<number> | undefined;
  #isResting = false;
  #cancelWait: (() => void) | undefined;
  #cancelDial: (() => void) | undefined;
  #isClosed = false;

  constructor(peer: PegasusPeer, options: ReverseDialerOptions) {
    this.#peer = peer;
    this.#options = options;
    this.lost();
  }

  get fingerprint(): string {
    return this.#peer.tlsFingerprint;
  }

  /** Applies the peer's new record. */
  update(peer: PegasusPeer): void {
    const hasMoved = peer.port !== this.#peer.port || peer.addresses.join() !== this.#peer.addresses.join();
    this.#peer = peer;
    if (hasMoved) this.lost();
  }

  /** Dials again soon: a link of the peer was lost, or its addresses have changed. */
  lost(): void {
    this.#failures = 0;
    this.#relayedFailures = 0;
    this.hurry();
  }

  /** Makes the next dial soon. If that dial fails too, the backoff continues. */
  hurry(): void {
    if (this.#cancelDial === undefined) this.#retryIn(TIMERS.reverseDialFirstMs);
  }

  /** Gives the peer time to dial by itself. A dial to a peer behind NAT would repeat its SYN for many seconds. */
  expectDial(): void {
    if (this.#options.uplink !== undefined) return;
    this.#cancelDial?.();
    this.#cancelDial = undefined;
    this.#retryIn(TIMERS.reverseDialLongestMs);
  }

  /** Ends a rest, because a worker of the peer may lack a link. */
  wake(): void {
    const isSlow = this.#isResting || this.#unserved?.size === 0;
    if (this.#peerWorkers > 0) this.#unserved = new Set(Array.from({ length: this.#peerWorkers }, (_, at) => at));
    this.#allowOffers();
    if (isSlow) this.lost();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelWait?.();
    this.#cancelDial?.();
  }

  /** Allows enough offers to find one more worker than are known. */
  #allowOffers(): void {
    this.#offersLeft = OFFERS_PER_WORKER * (Math.max(1, this.#peerWorkers) + 1);
  }

  #dialIn(delayMs: number): void {
    this.#isResting = false;
    this.#cancelWait?.();
    if (!this.#isClosed) this.#cancelWait = this.#options.network.clock.after(delayMs, () => this.#dial());
  }

  /**
   * Dials within the retry budget, because hundreds of peers may be lost at once, and most of them redial by
   * themselves.
   */
  #retryIn(delayMs: number): void {
    this.#isResting = false;
    this.#cancelWait?.();
    if (!this.#isClosed)
      this.#cancelWait = this.#options.network.retries.after(delayMs, this.#failures, () => this.#dial());
  }

  #backOff(longestMs: number): number {
    const fullMs = backoffMs(this.#failures, TIMERS.reverseDialFirstMs, longestMs);
    this.#failures = Math.min(this.#failures + 1, 10);
    return fullMs * (0.5 + this.#options.network.random() / 2);
  }

  /** Returns whether a dial was needed. */
  #dial(): boolean {
    const { network, uplink, isDialledBy, isDoneWith, serve } = this.#options;
    const peer = this.#peer;
    if (isDialledBy(peer) || isDoneWith?.(peer) === true) {
      this.#retryIn(this.#backOff(TIMERS.reverseDialLongestMs));
      return false;
    }
    const way = uplink === undefined ? ({ kind: "reverse" } as const) : ({ kind: "line", uplinks: [uplink] } as const);
    this.#cancelDial = dialPeer(peer, { network, ...way }, (result) => {
      this.#cancelDial = undefined;
      if (isDialError(result)) return this.#failed();
      serve(result, (preface) => this.#used(preface));
      this.#offered();
    });
    return true;
  }

  #failed(): void {
    const peer = this.#peer;
    if (this.#options.stateOf?.(peer) === "relayed") {
      this.#retryIn(betterLinkDelayMs(peer, this.#relayedFailures));
      this.#relayedFailures += 1;
    } else if (this.#isUnneeded) this.#offered();
    else this.#retryIn(this.#backOff(profileOf(peer).links.reverseRedialLongestMs));
  }

  #used({ worker, channel, isResumed }: Preface): void {
    if (worker >= this.#peerWorkers) this.#unserved = undefined;
    else if (channel > 0) this.#unserved?.delete(worker);
    const isNews = !isResumed || worker >= this.#peerWorkers;
    this.#peerWorkers = Math.max(this.#peerWorkers, worker + 1);
    if (isNews) this.#allowOffers();
    this.#failures = 0;
    if (this.#cancelDial !== undefined) return;
    this.#dialIn(this.#options.uplink === undefined ? 0 : TIMERS.reverseDialFirstMs);
  }

  #offered(): void {
    const isComplete = this.#options.uplink === undefined && this.#options.stateOf?.(this.#peer) === "complete";
    if (this.#offersLeft > 0) {
      this.#offersLeft -= 1;
      // After a hub's restart, hundreds of peers make offers at once, and the handshakes would delay its connections.
      const isSpare = this.#unserved?.size === 0;
      this.#retryIn(this.#backOff(isSpare ? TIMERS.reverseDialLongestMs : TIMERS.reverseOfferLongestMs));
    } else if (isComplete || this.#isUnneeded) {
      this.#retryIn(TIMERS.reverseRestMs);
      this.#isResting = true;
    } else this.#retryIn(this.#backOff(TIMERS.reverseDialLongestMs));
  }

  /** Whether the peer has never asked this worker for anything, and may never do so. */
  get #isUnneeded(): boolean {
    return this.#options.isOptional === true && this.#peerWorkers === 0;
  }
}
