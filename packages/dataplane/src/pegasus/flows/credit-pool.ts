import {
  encodeExtra,
  encodeNeed,
  encodePool,
  encodeReturn,
  INITIAL_WINDOW_BYTES,
  type PoolGrant,
  type Windows,
} from "../frames/frame.ts";
import type { MemoryBudget } from "./memory-budget.ts";
import { MAX_WINDOW_BYTES, ReceiveWindow, SendWindow } from "./window.ts";

/**
 * Credit for the DATA of all flows of a session, like QUIC's MAX_DATA (RFC 9000). A receiver sets memory aside for
 * every byte that it grants here. A flow's own window only keeps that flow from using all of the credit.
 *
 * A fast, long path needs large windows from a flow's first byte. The sender announces that **need**. As far as memory
 * allows, the receiver then keeps the pool that large, and lets every flow exceed its own credit by an **extra window**.
 * Unlike credit, an extra window can be withdrawn, so thousands of idle flows promise no memory.
 */

export interface CreditPoolOptions {
  readonly memory: MemoryBudget;
  readonly nowMs: () => number;
  readonly roundTripMs: () => number;
  readonly hasFlows: () => boolean;
  readonly send: (frame: Buffer) => void;
}

/** Bulk flows leave this much credit to small flows, or a quarter of a small pool. */
const RESERVE_BYTES = 64 * 1024;

/** Data waits for one round trip for credit, and for three more behind a packet that is lost twice. */
const NEEDED_ROUND_TRIPS = 4;
/** The need is announced again if it has changed by this share. */
const NEED_TOLERANCE = 0.25;

export class CreditPool {
  readonly #options: CreditPoolOptions;
  /** Undefined before {@link start}, and after the session's end. */
  #receiving: ReceiveWindow | undefined;
  readonly #sending = new SendWindow(0);
  /** The start window that this side last announced, and the start window that the peer last announced. */
  #ownStartWindow = 0;
  #peerStartWindow = INITIAL_WINDOW_BYTES;
  /** The size of the peer's first grant. The peer expects this side to keep that much credit while idle. */
  #idleBytes: number | undefined;
  #spentLately = 0;
  /** The need that this side last announced, and the need that the peer last announced. */
  #ownNeed = 0;
  #peerNeed = 0;
  #ownExtraWindow = 0;
  /** The bytes by which this side's flows may exceed their credit. */
  peerExtraWindow = 0;
  /** The largest extra window that this side has ever allowed. Data that uses it may still be under way. */
  mostExtraWindow = 0;

  constructor(options: CreditPoolOptions) {
    this.#options = options;
  }

  /** The initial windows of a flow that this side opens now. */
  get windows(): Windows {
    return { fromOpener: this.#peerStartWindow, toOpener: this.#options.memory.startWindow };
  }

  start(): void {
    const { memory } = this.#options;
    memory.pools += 1;
    this.#receiving = new ReceiveWindow(memory.idlePoolBytes, 0);
    this.refill();
  }

  close(): void {
    const { memory } = this.#options;
    if (this.#receiving === undefined) return;
    memory.pools -= 1;
    memory.addPromised(-this.#receiving.granted);
    memory.waiting.delete(this.refill);
    this.#receiving = undefined;
    memory.wakeWaiting();
  }

  /** The bytes that one flow may send in its turn. */
  available(isBulk: boolean): number {
    const reserve = isBulk ? Math.min(RESERVE_BYTES, (this.#idleBytes ?? 0) >> 2) : 0;
    return Math.min(this.#peerStartWindow, Math.max(0, this.#sending.available - reserve));
  }

  spend(bytes: number): void {
    this.#sending.spend(bytes);
    this.#spentLately += bytes;
  }

  /** @throws ProtocolError */
  grant({ bytes, startWindow }: PoolGrant): void {
    this.#sending.grant(bytes);
    this.#peerStartWindow = startWindow;
    if (bytes > 0) this.#idleBytes ??= bytes;
  }

  /** Whether the peer needs more than the usual windows. The pool then grows when a flow opens. */
  get isNeeded(): boolean {
    return this.#peerNeed > 0;
  }

  /** Announces the need of a path with this bandwidth-delay product, if the usual window does not cover it. */
  announceNeed(productBytes: number): void {
    const wanted = Math.min(MAX_WINDOW_BYTES, Math.floor(NEEDED_ROUND_TRIPS * productBytes));
    const need = wanted > INITIAL_WINDOW_BYTES ? wanted : 0;
    if (Math.abs(need - this.#ownNeed) <= NEED_TOLERANCE * this.#ownNeed) return;
    this.#ownNeed = need;
    this.#options.send(encodeNeed(need));
  }

  receiveNeed(bytes: number): void {
    this.#peerNeed = Math.min(MAX_WINDOW_BYTES, bytes);
    this.refill();
  }

  /** Returns the credit that was not needed since the last call, so that the peer can grant it to other sessions. */
  returnUnused(): void {
    const need = this.#options.hasFlows() ? this.#ownNeed : 0;
    const kept = Math.max(this.#idleBytes ?? 0, 8 * this.#spentLately, need);
    const bytes = this.#sending.available - kept;
    this.#spentLately = 0;
    if (bytes <= kept) return;
    this.#sending.spend(bytes);
    this.#options.send(encodeReturn(bytes));
  }

  /** @throws ProtocolError */
  takeBack(bytes: number): void {
    const { memory } = this.#options;
    if (this.#receiving === undefined) return;
    this.#receiving.takeBack(bytes, memory.idlePoolBytes);
    memory.addPromised(-bytes);
    this.refill();
    memory.wakeWaiting();
  }

  /** Counts DATA that has arrived. From now on its flow accounts for the memory. @throws ProtocolError */
  receive(bytes: number): void {
    if (this.#receiving === undefined) return;
    this.#receiving.receive(bytes);
    this.#receiving.consume(bytes);
    this.#options.memory.addPromised(-bytes);
  }

  /** Grants the credit that is due, up to a quarter of the free memory. */
  readonly refill = (): void => {
    const { memory, nowMs, roundTripMs, send } = this.#options;
    const window = this.#receiving;
    if (window === undefined) return;
    const most = Math.min(MAX_WINDOW_BYTES, Math.floor((window.granted + memory.freeBytes) / 4));
    const least = memory.idlePoolBytes;
    const needed = this.#options.hasFlows()
      ? Math.min(this.#peerNeed, (memory.unpromisedSurplusBytes + window.granted) >> 1)
      : 0;
    window.takeBack(0, Math.max(least, needed));
    const bytes = window.credit(0, nowMs(), roundTripMs(), most);
    memory.addPromised(bytes);
    const { startWindow } = memory;
    this.#announceExtraWindow();
    const isCurtailed = this.#ownExtraWindow < this.#peerNeed;
    if (most < least || startWindow < INITIAL_WINDOW_BYTES || isCurtailed) memory.waiting.add(this.refill);
    else memory.waiting.delete(this.refill);
    if (bytes === 0 && startWindow === this.#ownStartWindow) return;
    this.#ownStartWindow = startWindow;
    send(encodePool({ bytes, startWindow }));
  };

  /** Halves the need until it fits. A window grows again only with room to spare, so that it changes rarely. */
  #announceExtraWindow(): void {
    const { memory, send } = this.#options;
    const fits = (bytes: number): boolean => (bytes > this.#ownExtraWindow ? 3 : 2) * bytes <= memory.surplusBytes;
    let bytes = this.#peerNeed;
    while (bytes > 0 && !fits(bytes)) bytes = bytes > INITIAL_WINDOW_BYTES ? bytes >> 1 : 0;
    if (bytes === this.#ownExtraWindow) return;
    this.#ownExtraWindow = bytes;
    this.mostExtraWindow = Math.max(this.mostExtraWindow, bytes);
    send(encodeExtra(bytes));
  }
}
