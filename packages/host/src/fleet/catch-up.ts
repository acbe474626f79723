/**
 * Decides when a node that has started holds its fleet's records. Agreeing with other newcomers proves nothing. So a node
 * has caught up once it has compared its records with a member that has caught up, or once neither its own seeds nor
 * those of its linked members can still answer. A store that has caught up in an earlier run has the fleet's data, so its
 * node waits for no seed that has timed out.
 */

import { beginSyncCheck, type SyncStatus } from "@arctic/core/internal/fleet";
import { clock } from "../base/clock.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import type { EntryStore } from "../store/entry-store.ts";
import { holdsSecret } from "./secret.ts";
import type { SeedSearch } from "./seeds.ts";

/** The longest pause between two comparisons with members that have not caught up. */
const RETRY_MS = 1_000;
const POLL_MS = 100;
const MANY_RECORDS = 100;
const QUIET_MS = 2_500;

/** The store has this entry until its node has caught up for the first time. */
export const CATCHING_UP = "catching up";

export class CatchUp {
  readonly #search: SeedSearch;
  #stage: SyncStatus["catching_up"] = "searching";
  #isLeaving = false;
  /** When a call of `synced` last did this work. Monotonic. */
  #polledAt = Number.NEGATIVE_INFINITY;
  /** True once a comparison has shown this node's status to another node, which may be waiting for it. */
  #isAwaited = false;
  #device: Device | undefined;
  #store: EntryStore | undefined;
  #hasData = false;
  #cancelPoll: (() => void) | undefined;

  constructor(search: SeedSearch) {
    this.#search = search;
  }

  /** Returns what this node tells the other side of a comparison. */
  showStatus(): SyncStatus {
    this.#isAwaited = true;
    return { ...(this.#stage && { catching_up: this.#stage }), ...(this.#isLeaving && { is_leaving: true }) };
  }

  /** True if this node has caught up, and is linked with a member. Its seeds then do not matter. */
  get hasSource(): boolean {
    return this.#stage === undefined && this.#device !== undefined && isGreeted(this.#device);
  }

  /** @param isNew true if the store had no cluster before this start */
  start(device: Device, store: EntryStore, isNew: boolean): void {
    this.#device = device;
    this.#store = store;
    if (isNew) store.set(CATCHING_UP, {});
    device.beginSync = () => {
      const hasPassed = this.#begin(device);
      return () => {
        this.#polledAt = clock.elapsedMs();
        return hasPassed();
      };
    };
    device.onStop(() => this.#cancelPoll?.());
    this.reset(!isNew && store.get(CATCHING_UP) === undefined);
  }

  /** Catches up again. That runs in the background, because other nodes rely on it even if the application never waits. */
  reset(hasData = false): void {
    this.#hasData = hasData;
    const device = this.#device as Device;
    let check: { readonly node: Device["node"]; readonly hasPassed: () => boolean } | undefined;
    let size = 0;
    let quietMs = 0;
    const poll = () => {
      if (this.#stage === undefined) return;
      this.#cancelPoll = clock.after(POLL_MS, poll);
      // A comparison during the first transfer would request its records a second time.
      const isQuiet = isGreeted(device) && device.node.registry.size <= size + MANY_RECORDS;
      quietMs = isQuiet ? quietMs + POLL_MS : 0;
      size = device.node.registry.size;
      if (!isGreeted(device) || (quietMs < QUIET_MS && !this.#isAwaited)) return;
      if (clock.elapsedMs() < this.#polledAt + POLL_MS) return;
      if (check?.node !== device.node) check = { node: device.node, hasPassed: this.#begin(device) };
      if (!check.hasPassed()) device.engine.tryFeed({ type: "wake" });
    };
    this.#cancelPoll?.();
    this.#stage = "searching";
    this.#cancelPoll = clock.after(POLL_MS, poll);
  }

  noteLeaving(): void {
    this.#isLeaving = true;
  }

  /** Returns a function that is true once this node has caught up, and agrees with its linked members. */
  #begin(device: Device): () => boolean {
    const startedAt = clock.elapsedMs();
    const isSearchOver = this.#search.begin(device, () => this.#hasData);
    let check = beginSyncCheck(device.node);
    let beganAt = startedAt;
    /** Whether the search was over when the present comparison began. */
    let wasSearchOver = false;
    const isCaughtUp = (): boolean => {
      if (holdsSecret(device.profile) && !device.hasOtherMembers) return isSearchOver() && device.linked().length === 0;
      if (this.#isRestartingAlone(device) && isSearchOver()) return true;
      if (!check.hasPassed()) return false;
      const stages = check.statuses().map(({ catching_up }) => catching_up);
      if (this.#stage === undefined || stages.includes(undefined)) return true;
      if (wasSearchOver && !stages.includes("searching")) return true;
      if (wasSearchOver) this.#stage = "waiting";
      const now = clock.elapsedMs();
      const isOver = isSearchOver();
      if (isOver === wasSearchOver && now < beganAt + Math.min(RETRY_MS, (now - startedAt) / 4)) return false;
      wasSearchOver = isOver;
      beganAt = now;
      check = beginSyncCheck(device.node);
      return isCaughtUp();
    };
    return () => {
      if (!isCaughtUp()) return false;
      if (this.#stage !== undefined && !this.#hasData) {
        this.#store?.set(CATCHING_UP, undefined);
        // The engine reports a failed store.
        device.engine.saved().catch(() => undefined);
      }
      this.#stage = undefined;
      return true;
    };
  }

  /** Such a node has all the data that it can get. The others fetch its writes when they return, if it listens. */
  #isRestartingAlone({ firstLinkedAt, engine, isListening }: Device): boolean {
    return (
      this.#hasData &&
      this.#search.hasSeeds &&
      firstLinkedAt === undefined &&
      (isListening || !engine.hasUnconfirmedWrites)
    );
  }
}
