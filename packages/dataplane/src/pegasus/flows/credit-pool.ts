import { encodePool, encodeReturn, INITIAL_WINDOW_BYTES, type PoolGrant, type Windows } from "../frames/frame.ts";
import type { MemoryBudget } from "./memory-budget.ts";
import { MAX_WINDOW_BYTES, ReceiveWindow, SendWindow } from "./window.ts";

/**
 * Credit for the DATA of all flows of a session, like QUIC's MAX_DATA (RFC 9000). A receiver sets memory aside for
 * every byte that it grants here. A flow's own window only keeps that flow from using all of the credit.
 */

export interface CreditPoolOptions {
  readonly memory: MemoryBudget;
  readonly nowMs: () => number;
  readonly roundTripMs: () => number;
  readonly send: (frame: Buffer) => void;
}

/** Bulk flows leave this much credit to small flows, or a quarter of a small pool. */
const RESERVE_BYTES = 64 * 1024;

export class CreditPool {
  readonly #options: CreditPoolOptions;
  /** Undefined if the peer's version has no pool, and after the session's end. */
  #receiving: ReceiveWindow | undefined;
  readonly #sending = new SendWindow(0);
  /** The start window that this side last announced, and the start window that the peer last announced. */
  #ownStartWindow = 0;
  #peerStartWindow = INITIAL_WINDOW_BYTES;
  /** The size of the peer's first grant. The peer expects this side to keep that much credit while idle. */
  #idleBytes: number | undefined;
  #spentLately = 0;

  constructor(options: CreditPoolOptions) {
    this.#options = options;
  }

  get isUsed(): boolean {
    return this.#receiving !== undefined;
  }

  /** The initial windows of a flow that this side opens now. Undefined without a pool. */
  get windows(): Windows | undefined {
    return this.isUsed ? { fromOpener: this.#peerStartWindow, toOpener: this.#options.memory.startWindow } : undefined;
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
    if (!this.isUsed) return Number.POSITIVE_INFINITY;
    const reserve = isBulk ? Math.min(RESERVE_BYTES, (this.#idleBytes ?? 0) >> 2) : 0;
    return Math.min(this.#peerStartWindow, Math.max(0, this.#sending.available - reserve));
  }

  spend(bytes: number): void {
    if (!this.isUsed) return;
    this.#sending.spend(bytes);
    this.#spentLately += bytes;
  }

  /** @throws ProtocolError */
  grant({ bytes, startWindow }: PoolGrant): void {
    this.#sending.grant(bytes);
    this.#peerStartWindow = startWindow;
    if (bytes > 0) this.#idleBytes ??= bytes;
  }

  /** Returns the credit that was not needed since the last call, so that the peer can grant it to other sessions. */
  returnUnused(): void {
    const kept = Math.max(this.#idleBytes ?? 0, 8 * this.#spentLately);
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
    if (window.size < least) window.takeBack(0, least);
    const bytes = window.credit(0, nowMs(), roundTripMs(), most);
    memory.addPromised(bytes);
    const { startWindow } = memory;
    if (most < least || startWindow < INITIAL_WINDOW_BYTES) memory.waiting.add(this.refill);
    else memory.waiting.delete(this.refill);
    if (bytes === 0 && startWindow === this.#ownStartWindow) return;
    this.#ownStartWindow = startWindow;
    send(encodePool({ bytes, startWindow }));
  };
}
