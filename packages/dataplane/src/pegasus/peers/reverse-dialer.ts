import type { PegasusPeer, PegasusUplink } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import { dialPeer } from "./dial.ts";
import { type AuthenticatedSocket, isDialError, type Network } from "./network.ts";

/**
 * Dials reverse links to a peer that opens flows to this host, because that peer may not be able to dial this host. The
 * peer keeps one reverse link in reserve. When it begins to use that link, this host dials the next one.
 */

export interface ReverseDialerOptions {
  readonly network: Network;
  /** If set, it offers the peer this one of the host's lines, in addition to the other links. */
  readonly uplink?: PegasusUplink;
  /** Whether the peer has a direct link that it dialled itself, or one on the line. It then needs no reverse link. */
  isDialledBy(peer: PegasusPeer): boolean;
  /** Serves a connection as if the peer had dialled it. Calls `used` when the peer begins to use it. */
  serve(connection: AuthenticatedSocket, used: () => void): void;
}

export class ReverseDialer {
  readonly #options: ReverseDialerOptions;
  #peer: PegasusPeer;
  #failures = 0;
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
    if (this.#cancelDial === undefined) this.#retryIn(TIMERS.reverseDialFirstMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelWait?.();
    this.#cancelDial?.();
  }

  #dialIn(delayMs: number): void {
    this.#cancelWait?.();
    if (!this.#isClosed) this.#cancelWait = this.#options.network.clock.after(delayMs, () => this.#dial());
  }

  /** Keeps to the retry budget, because hundreds of peers are lost together, and most of them dial by themselves. */
  #retryIn(delayMs: number): void {
    this.#cancelWait?.();
    if (!this.#isClosed)
      this.#cancelWait = this.#options.network.retries.after(delayMs, this.#failures, () => this.#dial());
  }

  #backOff(longestMs: number): number {
    const fullMs = Math.min(longestMs, TIMERS.reverseDialFirstMs * 2 ** this.#failures);
    this.#failures = Math.min(this.#failures + 1, 10);
    return fullMs * (0.5 + this.#options.network.random() / 2);
  }

  /** Returns whether a dial was needed. */
  #dial(): boolean {
    const { network, uplink, isDialledBy, serve } = this.#options;
    const peer = this.#peer;
    if (isDialledBy(peer)) {
      this.#retryIn(this.#backOff(TIMERS.reverseDialLongestMs));
      return false;
    }
    const way = uplink === undefined ? ({ kind: "reverse" } as const) : ({ kind: "line", uplinks: [uplink] } as const);
    this.#cancelDial = dialPeer(peer, { network, ...way }, (result) => {
      this.#cancelDial = undefined;
      if (isDialError(result)) return this.#retryIn(this.#backOff(TIMERS.reverseRetryLongestMs));
      serve(result, () => {
        this.#failures = 0;
        if (this.#cancelDial === undefined) this.#dialIn(uplink === undefined ? 0 : TIMERS.reverseDialFirstMs);
      });
      // A link in reserve leads to a single worker of the peer, and the others need theirs.
      this.#retryIn(this.#backOff(TIMERS.reverseDialLongestMs));
    });
    return true;
  }
}
