/**
 * Makes the tabs of a browser act as one device. Each tab runs a node with the same keys, writes its own changes to the
 * shared database, and merges the changes that the other tabs announce. Only one tab, the leader, has connections.
 */
import { clock } from "../base/clock.ts";
import type { Backend, Entries } from "../store/backend.ts";
import { type IndexedDbBackend, indexedDbBackend } from "../store/indexed-db.ts";
import { LeaderLock } from "./leader-lock.ts";

/** The device that runs in this tab. */
export interface Tab {
  /** Another tab has saved these entries. */
  onSaved(entries: Entries): void;
  /** `isLeader`, `isOnline` or `linked` may have changed. */
  onChange(): void;
  /** The peers with which this tab has a link. */
  linked(): readonly string[];
  /** A hash of the records that this tab holds. */
  digest(): string;
  /** Resolves to true once the peers that this tab is linked with hold the same records. */
  synced(withinMs: number): Promise<boolean>;
  /** Waits a short time until those peers hold the latest removal. */
  handOver?(): Promise<void>;
}

type Message =
  | { readonly type: "saving" | "saved"; readonly keys: readonly string[] }
  /** A tab may have missed an announcement, so all tabs read the whole database. */
  | { readonly type: "reread" }
  | { readonly type: "ping" }
  /** The leader's state. It also answers a ping. */
  | { readonly type: "status"; readonly linked: readonly string[]; readonly isOnline: boolean; readonly digest: string }
  | { readonly type: "online"; readonly isOnline: boolean }
  /** Asks the leader to read all announced entries, and to sync if `syncWithinMs` is set. */
  | { readonly type: "ask"; readonly id: string; readonly syncWithinMs: number | undefined }
  | { readonly type: "confirm"; readonly id: string };

/**
 * If the leader does not answer a ping within this time, another tab takes over. A browser may freeze the leader, which
 * then keeps its lock.
 */
const PING_MS = 3_000;
/** A tab repeats its request to sync after this time, because the leader may have changed. */
const SYNC_AGAIN_MS = 3_000;

export class Tabs {
  readonly #database: IndexedDbBackend;
  readonly #channel: BroadcastChannel;
  readonly #lock: LeaderLock;
  readonly #endOpening: () => void;
  #tab: Tab | undefined;
  #isOnline = true;
  #linked: readonly string[] = [];
  /** The keys that other tabs have announced, and that this tab has not read yet. */
  readonly #unread = new Set<string>();
  #isAllUnread = false;
  /** The last digests of the leader and of this tab, if they differed, and for how many pings they have not changed. */
  #difference: { readonly digests: string; pings: number } | undefined;
  #reading: Promise<void> = Promise.resolve();
  readonly #onConfirmedById = new Map<string, () => void>();
  #isPingAnswered = true;
  #cancelPing: (() => void) | undefined;
  #isClosed = false;

  private constructor(name: string, database: IndexedDbBackend, channel: BroadcastChannel, endOpening: () => void) {
    this.#database = database;
    this.#channel = channel;
    this.#endOpening = endOpening;
    this.#lock = new LeaderLock(`arctic leader ${name}`, () => {
      this.#linked = [];
      this.#tab?.onChange();
      this.report();
      // Reread everything, because a browser may drop the messages for a suspended tab.
      if (this.#tab !== undefined) void this.#readAll();
    });
    channel.addEventListener("message", ({ data }) => void this.#receive(data));
  }

  /**
   * Opens the shared store. Waits while another tab is opening it, so that two tabs cannot both found a cluster or use
   * an invite. Rejects with HostError.
   */
  static async open(name: string): Promise<Tabs> {
    let tabs: Tabs;
    const database = await indexedDbBackend(name, (type, keys) => tabs.#post({ type, keys }));
    const endOpening = await new Promise<() => void>((resolve, reject) => {
      navigator.locks.request(`arctic opening ${name}`, () => new Promise<void>(resolve)).catch(reject);
    });
    tabs = new Tabs(name, database, new BroadcastChannel(`arctic tabs ${name}`), endOpening);
    await tabs.#lock.start();
    tabs.#ping();
    return tabs;
  }

  /** The shared database. Closing it also makes this tab leave the group of tabs. */
  get backend(): Backend {
    return { ...this.#database, close: () => this.#close() };
  }

  get isLeader(): boolean {
    return this.#lock.isHeld;
  }

  /** False if the application has taken the device offline, in any tab. */
  get isOnline(): boolean {
    return this.#isOnline;
  }

  /** The peers with which another tab, the leader, has a link. */
  get linked(): readonly string[] {
    return this.#linked;
  }

  /** Sets this tab's device, replacing any earlier device. */
  attach(tab: Tab): void {
    this.#tab = tab;
    tab.onChange();
    void this.#readAnnounced();
  }

  /** Lets the next tab open the store. */
  opened(): void {
    this.#endOpening();
  }

  /** Makes this tab the leader. */
  lead(): void {
    if (!this.#isClosed) this.#lock.steal();
  }

  setOnline(isOnline: boolean): void {
    this.#isOnline = isOnline;
    this.#post({ type: "online", isOnline });
  }

  /** If this tab is the leader, sends its status and links to the other tabs. */
  report(): void {
    if (!this.isLeader) return;
    const linked = this.#tab?.linked() ?? [];
    this.#post({ type: "status", linked, isOnline: this.#isOnline, digest: this.#tab?.digest() ?? "" });
  }

  /**
   * Asks the leader to sync. Resolves to true once this tab has the result, or to false after a few seconds at most.
   */
  async synced(withinMs: number): Promise<boolean> {
    const waitMs = Math.min(withinMs, SYNC_AGAIN_MS);
    await this.#readAnnounced();
    if (this.isLeader) return (await this.#tab?.synced(waitMs)) ?? false;
    const isSynced = await this.#askLeader(waitMs, waitMs);
    await this.#readAnnounced();
    return isSynced;
  }

  /** Resolves once the leader has read and delivered what this tab has saved, or after `withinMs`. */
  async handOver(withinMs: number): Promise<void> {
    await this.#askLeader(withinMs);
  }

  /** Resolves to false if the leader does not confirm in time. */
  async #askLeader(waitMs: number, syncWithinMs?: number): Promise<boolean> {
    const id = crypto.randomUUID();
    const isConfirmed = await new Promise<boolean>((resolve) => {
      const cancel = clock.after(waitMs, () => resolve(false));
      this.#onConfirmedById.set(id, () => {
        cancel();
        resolve(true);
      });
      this.#post({ type: "ask", id, syncWithinMs });
    });
    this.#onConfirmedById.delete(id);
    return isConfirmed;
  }

  async #receive(message: Message): Promise<void> {
    switch (message.type) {
      case "saving":
      case "saved":
        for (const key of message.keys) this.#unread.add(key);
        // If the writer ends between the two messages, the next ping reads the keys.
        return message.type === "saved" ? this.#readAnnounced() : undefined;
      case "reread":
        return this.#readAll();
      case "ping":
        // Answer from a timer, because a frozen tab of Chromium still receives messages, but runs no timers.
        if (this.isLeader) clock.after(0, () => this.report());
        return;
      case "status":
        this.#isPingAnswered = true;
        if (this.isLeader) return;
        this.#compare(message.digest);
        this.#linked = message.linked;
        this.#isOnline = message.isOnline;
        return this.#tab?.onChange();
      case "online":
        this.#isOnline = message.isOnline;
        this.#tab?.onChange();
        return this.report();
      case "ask": {
        if (!this.isLeader) return;
        const { id, syncWithinMs } = message;
        await this.#readAnnounced();
        if (syncWithinMs === undefined) await this.#tab?.handOver?.();
        const isDone = syncWithinMs === undefined || (await this.#tab?.synced(syncWithinMs).catch(() => false));
        if (isDone) this.#post({ type: "confirm", id });
        return;
      }
      case "confirm":
        return this.#onConfirmedById.get(message.id)?.();
    }
  }

  #compare(leadersDigest: string): void {
    const own = this.#tab?.digest() ?? leadersDigest;
    const digests = `${leadersDigest} ${own}`;
    if (own === leadersDigest) this.#difference = undefined;
    else if (digests !== this.#difference?.digests) this.#difference = { digests, pings: 0 };
  }

  #readAll(): Promise<void> {
    this.#isAllUnread = true;
    return this.#readAnnounced();
  }

  /** Resolves once this tab has read all announced entries. If the database fails, the next ping tries again. */
  #readAnnounced(): Promise<void> {
    const read = async () => {
      const isAll = this.#isAllUnread;
      if (this.#tab === undefined || this.#isClosed || (this.#unread.size === 0 && !isAll)) return;
      const keys = [...this.#unread];
      this.#unread.clear();
      this.#isAllUnread = false;
      const entries = await (isAll ? this.#database.read() : this.#database.readKeys(keys)).catch(() => undefined);
      if (entries === undefined) this.#isAllUnread = true;
      else if (!this.#isClosed) this.#tab.onSaved(entries);
    };
    this.#reading = this.#reading.then(read, read);
    return this.#reading;
  }

  #ping(): void {
    if (!this.#isPingAnswered) this.lead();
    this.#isPingAnswered = this.isLeader;
    if (!this.isLeader) this.#post({ type: "ping" });
    // A difference that persists for two pings is not a write in flight, so all tabs reread the database. They do so
    // only once, because a second read would not help.
    if (this.#difference !== undefined && ++this.#difference.pings === 2) {
      this.#post({ type: "reread" });
      this.#isAllUnread = true;
    }
    void this.#readAnnounced();
    this.#cancelPing = clock.after(PING_MS, () => this.#ping());
  }

  #post(message: Message): void {
    if (!this.#isClosed) this.#channel.postMessage(message);
  }

  #close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelPing?.();
    this.#channel.close();
    this.#lock.stop();
    this.#endOpening();
    return this.#database.close();
  }
}
