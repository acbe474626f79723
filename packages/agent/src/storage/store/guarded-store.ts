import {
  type License,
  type NodeFlags,
  type PeerBookEntry,
  type RecordKey,
  recordKey,
  type SignedRecord,
} from "@arctic/core";
import { isRestriction, StoreError } from "@arctic/core/host";
import { messageOf } from "@arctic/core/internal/base";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import type { Reserve } from "./reserve.ts";
import type { Snapshot, Store, StoreChange } from "./store.ts";

const RETRY_EVERY_MS = 5_000;

/** The metrics that the store updates. */
export interface StoreMeters {
  readonly commitSeconds: { observe(seconds: number): void };
  readonly failedCommits: { inc(): void };
}

export interface GuardedStoreOptions {
  readonly store: Store;
  readonly reserve: Reserve;
  readonly clock: Clock;
  readonly log: Log;
  readonly meters: StoreMeters;
  /** The store's content, which the caller has just loaded. The first `load` returns it. */
  readonly stored: Snapshot;
}

/**
 * A store that keeps working on a full disk.
 *
 * If a write finds no space, the store releases its reserve and repeats the write. From then on it refuses operators'
 * writes (`refusal`), but the peer keeps running. Restrictions and the peer's own records are written to the rest of
 * the reserve. All other changes wait in memory, because gossip delivers them again if they are lost. Once the reserve
 * is used up, restrictions and own records also wait in memory, because a peer that fell silent would not hear of a
 * revocation. Only `commit` then throws.
 *
 * Every five seconds the store tries to write the waiting changes and to fill the reserve. If both succeed, it accepts
 * writes again.
 */
export class GuardedStore implements Store {
  readonly #options: GuardedStoreOptions;
  readonly #deferred = new DeferredChanges();
  #first: Snapshot | undefined;
  /** This peer's id, used to recognize its own records, which must never be lost. Absent before the bootstrap. */
  #self: string | undefined;
  #flags: NodeFlags;
  #refusal: StoreError | undefined;
  #cancelRetry: (() => void) | undefined;

  constructor(options: GuardedStoreOptions) {
    this.#options = options;
    this.#first = options.stored;
    this.#flags = options.stored.flags;
    this.#self = options.stored.metadata?.peer_id;
    try {
      options.reserve.fill();
    } catch (error) {
      this.#refuse(new StoreError("full", `disk space cannot be reserved (${messageOf(error)})`));
    }
  }

  get refusal(): StoreError | undefined {
    return this.#refusal;
  }

  /** The node's flags, as last stored. */
  get flags(): NodeFlags {
    return this.#flags;
  }

  load() {
    // A new node starts from what is on disk. The driver keeps the restrictions, and gossip delivers the rest again.
    this.#deferred.clear();
    const first = this.#first;
    this.#first = undefined;
    return first ?? this.#options.store.load();
  }

  commit(change: StoreChange): void {
    const measure = this.#stopwatch();
    const isStored = this.#tryWhileFree(change, () => this.#options.store.commit(change));
    if (!isStored && isHintsOnly(change)) this.#deferred.add(change);
    else if (!isStored) this.#commitWhileFull(change);
    this.#flags = change.flags ?? this.#flags;
    measure();
  }

  write(change: StoreChange): void {
    if (!this.#tryWhileFree(change, () => this.#options.store.write(change))) this.#writeWhileFull(change);
    this.#flags = change.flags ?? this.#flags;
  }

  async flush(): Promise<void> {
    const measure = this.#stopwatch();
    try {
      await this.#options.store.flush();
      measure();
    } catch (error) {
      this.#options.meters.failedCommits.inc();
      if (error instanceof StoreError && this.#refusal === undefined) this.#refuse(error);
      throw error;
    }
  }

  probe(): void {
    this.#options.store.probe();
  }

  close(): void {
    this.#cancelRetry?.();
    try {
      if (!this.#deferred.isEmpty) this.#options.store.commit(this.#deferred.toChange());
    } catch (error) {
      this.#options.log.warn("storage.not_flushed", { reason: messageOf(error) });
    }
    this.#options.store.close();
  }

  #stopwatch(): () => void {
    const { clock, meters } = this.#options;
    const startedAtMs = clock.elapsedMs();
    return () => meters.commitSeconds.observe((clock.elapsedMs() - startedAtMs) / 1000);
  }

  /** Runs `keep` unless writes are refused. Returns false if the disk refuses writes. */
  #tryWhileFree(change: StoreChange, keep: () => void): boolean {
    this.#first = undefined;
    this.#self = change.metadata?.peer_id ?? this.#self;
    try {
      if (this.#refusal === undefined) keep();
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      this.#refuse(error);
    }
    return this.#refusal === undefined;
  }

  #writeWhileFull(change: StoreChange): void {
    const isUrgent = change.records?.some((record) => record.owner === this.#self || isRestriction(record));
    try {
      if (isUrgent === true || change.license !== undefined) this.#commitWhileFull(change);
      else this.#deferred.add(change);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      this.#deferred.add(change);
    }
  }

  #commitWhileFull(change: StoreChange): void {
    try {
      this.#options.store.commit(change);
    } catch (error) {
      this.#options.meters.failedCommits.inc();
      throw error;
    }
    this.#deferred.forget(change);
  }

  #refuse(error: StoreError): void {
    this.#refusal = error;
    this.#options.reserve.release();
    const event = error.reason === "full" ? "storage.full" : "storage.failing";
    this.#options.log.error(event, { detail: `${error.message}; writes are refused until the disk works again` });
    this.#scheduleRetry();
  }

  #scheduleRetry(): void {
    this.#cancelRetry = this.#options.clock.after(RETRY_EVERY_MS, () => this.#retry());
  }

  #retry(): void {
    const { store, reserve, log } = this.#options;
    try {
      if (this.#deferred.isEmpty) store.probe();
      else store.commit(this.#deferred.toChange());
      this.#deferred.clear();
      reserve.fill();
    } catch {
      this.#scheduleRetry();
      return;
    }
    this.#refusal = undefined;
    log.info("storage.recovered");
  }
}

/** True for a change that no operator relies on. */
function isHintsOnly(change: StoreChange): boolean {
  return Object.keys(change).every((part) => part === "book" || part === "forget");
}

/**
 * Changes that wait for the disk, only the latest for each key. They refer to the registry's objects, so the registry's
 * limits bound their size.
 */
class DeferredChanges {
  readonly #recordByKey = new Map<RecordKey, SignedRecord>();
  readonly #dropped = new Set<RecordKey>();
  readonly #entryByPeer = new Map<string, PeerBookEntry>();
  #license: License | undefined;
  #flags: NodeFlags | undefined;

  get isEmpty(): boolean {
    const lists = this.#recordByKey.size + this.#dropped.size + this.#entryByPeer.size;
    return lists === 0 && this.#license === undefined && this.#flags === undefined;
  }

  add(change: StoreChange): void {
    for (const key of change.drop ?? []) {
      this.#recordByKey.delete(key);
      this.#dropped.add(key);
    }
    for (const record of change.records ?? []) this.#recordByKey.set(recordKey(record), record);
    for (const entry of change.book ?? []) this.#entryByPeer.set(entry.peer, entry);
    this.#license = change.license ?? this.#license;
    this.#flags = change.flags ?? this.#flags;
  }

  /** Removes waiting changes that a stored change has replaced. */
  forget(change: StoreChange): void {
    for (const key of [...(change.drop ?? []), ...(change.records ?? []).map(recordKey)]) {
      this.#recordByKey.delete(key);
      this.#dropped.delete(key);
    }
    for (const entry of change.book ?? []) this.#entryByPeer.delete(entry.peer);
    if (change.license !== undefined) this.#license = undefined;
    if (change.flags !== undefined) this.#flags = undefined;
  }

  toChange(): StoreChange {
    return {
      drop: [...this.#dropped],
      records: [...this.#recordByKey.values()],
      book: [...this.#entryByPeer.values()],
      ...(this.#license === undefined ? {} : { license: this.#license }),
      ...(this.#flags === undefined ? {} : { flags: this.#flags }),
    };
  }

  clear(): void {
    this.#recordByKey.clear();
    this.#dropped.clear();
    this.#entryByPeer.clear();
    this.#license = undefined;
    this.#flags = undefined;
  }
}
