import type { PeerId } from "../identity/id.ts";
import type { Effect, Notice } from "../node/contract/effect.ts";
import type { PeerBookEntry } from "../trust/peer-book.ts";
import { type Change, type Clock, type Log, type Store, StoreError, type Transport } from "./ports.ts";

export interface EffectExecutorOptions {
  /** This peer's id, to recognize its own records. */
  readonly self: PeerId;
  readonly store: Store;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * Called for each notice in order, once the changes before the notice are on disk. The callback may cause more
   * effects.
   */
  readonly onNotice: (notice: Notice) => void;
  /** Called if a write did not reach the disk. */
  readonly onFailure: (error: StoreError) => void;
}

type Outgoing = Exclude<Effect, { type: "persist" | "notify" }>;

/** An item that waits until `afterWrite` writes are on disk. */
interface Waiting<T> {
  readonly item: T;
  readonly afterWrite: number;
}

/**
 * If more items than this wait for the disk, the executor blocks the event loop. This applies backpressure to the
 * links.
 */
const MOST_WAITING = 10_000;
/**
 * Changes to the peer book wait up to this long for another write. The book holds only hints about where to find peers.
 */
const BOOK_WAITS_MS = 1_000;

/**
 * Executes a node's effects in order. The peer's own records are on disk before they are sent, and before anything that
 * is sent after them. Received records are forwarded without waiting for the disk, because gossip delivers them again
 * after a power cut. Notices are delivered once the changes before them are on disk.
 */
export class EffectExecutor {
  readonly #options: EffectExecutorOptions;
  readonly #outgoing: Waiting<Outgoing>[] = [];
  readonly #notices: Waiting<Notice>[] = [];
  /** Changes of the peer book that wait for the next write. */
  readonly #entryByPeer = new Map<PeerId, PeerBookEntry>();
  #cancelBook: (() => void) | undefined;
  /**
   * The total number of writes, the number of the last write with one of this peer's records, and the number of writes
   * on disk.
   */
  #writes = 0;
  #lastOwnWrite = 0;
  #writesOnDisk = 0;
  #isFlushing = false;
  #isDelivering = false;
  #isStopped = false;

  constructor(options: EffectExecutorOptions) {
    this.#options = options;
  }

  /**
   * Returns once the changes are on disk and the messages are sent, if the store can block. If it throws StoreError, no
   * effect was executed.
   */
  executeSync(effects: readonly Effect[]): void {
    if (this.#options.store.commit === undefined) {
      this.executeAsync(effects);
      return;
    }
    for (const effect of effects) {
      if (effect.type === "persist") this.#commit(changeOf(effect));
      else this.#execute(effect);
    }
  }

  /** Returns before the changes are on disk. If the store refuses them, throws StoreError and executes no effect. */
  executeAsync(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.type === "persist") this.#write(changeOf(effect));
      else this.#execute(effect);
    }
    const isFull = this.#outgoing.length + this.#notices.length > MOST_WAITING;
    if (isFull && this.#options.store.commit !== undefined) this.#commit({});
    else if (this.#writesOnDisk < this.#writes) void this.#flush();
  }

  /** Delivers the notices whose changes are on disk. */
  deliverNotices(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      for (
        let [next] = this.#notices;
        next !== undefined && next.afterWrite <= this.#writesOnDisk;
        [next] = this.#notices
      ) {
        this.#notices.shift();
        this.#options.onNotice(next.item);
      }
    } finally {
      this.#isDelivering = false;
    }
  }

  /** Discards all pending messages, notices and peer book changes. */
  clear(): void {
    this.#takeBook([]);
    this.#outgoing.length = 0;
    this.#notices.length = 0;
    this.#writesOnDisk = this.#writes;
  }

  stop(): void {
    this.#isStopped = true;
    this.#writeBook();
  }

  #commit(change: Change): void {
    this.#options.store.commit?.(this.#withBook(change));
    this.#writes += 1;
    this.#onDisk(this.#writes);
  }

  #write(change: Change): void {
    if (isBookAlone(change) && !this.#isStopped) {
      for (const entry of change.book ?? []) this.#entryByPeer.set(entry.peer, entry);
      this.#cancelBook ??= this.#options.clock.after(BOOK_WAITS_MS, () => this.#writeBook());
      return;
    }
    this.#options.store.write(this.#withBook(change));
    this.#writes += 1;
    if (change.records?.some(({ owner }) => owner === this.#options.self)) this.#lastOwnWrite = this.#writes;
  }

  #withBook(change: Change): Change {
    return this.#entryByPeer.size === 0 ? change : { ...change, book: this.#takeBook(change.book ?? []) };
  }

  /** Returns the pending peer book entries merged with `entries`, and clears the pending entries. */
  #takeBook(entries: readonly PeerBookEntry[]): PeerBookEntry[] {
    const taken = new Map([...this.#entryByPeer, ...entries.map((entry) => [entry.peer, entry] as const)]);
    this.#entryByPeer.clear();
    this.#cancelBook?.();
    this.#cancelBook = undefined;
    return [...taken.values()];
  }

  #writeBook(): void {
    const book = this.#takeBook([]);
    if (book.length === 0) return;
    try {
      this.#options.store.write({ book });
    } catch (error) {
      if (!(error instanceof StoreError)) this.#options.log.error("driver.effect_failed", { reason: String(error) });
      else if (!this.#isStopped) this.#options.onFailure(error);
      return;
    }
    this.#writes += 1;
    if (!this.#isStopped) void this.#flush();
  }

  /** Runs one flush at a time. The next flush covers the writes that arrive meanwhile. */
  async #flush(): Promise<void> {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    const writes = this.#writes;
    try {
      await this.#options.store.flush();
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      if (!this.#isStopped && this.#writesOnDisk < writes) this.#options.onFailure(error);
      return;
    } finally {
      this.#isFlushing = false;
    }
    if (this.#isStopped) return;
    try {
      this.#onDisk(writes);
      this.deliverNotices();
    } catch (error) {
      this.#options.log.error("driver.effect_failed", { reason: String(error) });
    }
    if (this.#writesOnDisk < this.#writes) void this.#flush();
  }

  #onDisk(writes: number): void {
    this.#writesOnDisk = Math.max(this.#writesOnDisk, writes);
    let count = 0;
    for (const { item, afterWrite } of this.#outgoing) {
      if (afterWrite > this.#writesOnDisk) break;
      this.#send(item);
      count += 1;
    }
    this.#outgoing.splice(0, count);
  }

  #execute(effect: Exclude<Effect, { type: "persist" }>): void {
    if (effect.type === "notify") this.#notices.push({ item: effect.notice, afterWrite: this.#writes });
    else if (this.#lastOwnWrite <= this.#writesOnDisk) this.#send(effect);
    else this.#outgoing.push({ item: effect, afterWrite: this.#lastOwnWrite });
  }

  #send(effect: Outgoing): void {
    const { transport } = this.#options;
    switch (effect.type) {
      case "dial":
        transport.dial(effect);
        return;
      case "send":
        transport.send(effect.link, effect.text);
        return;
      case "close":
        transport.close(effect.link);
        return;
    }
  }
}

function isBookAlone({ records = [], drop = [], license, flags }: Change): boolean {
  return records.length + drop.length === 0 && license === undefined && flags === undefined;
}

function changeOf({ type: _, ...change }: Extract<Effect, { type: "persist" }>): Change {
  return change;
}
