/** Records the round trip, loss, throughput and outages of this host's links for 30 days, and answers queries about them. */

import type { DatabaseSync } from "node:sqlite";
import type { LinkHistory, LinkRecord } from "@arctic/client/schema";
import { type Millis, type PeerId, rfc3339FromMs } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import { Batcher, MAX_PAUSE_MS, type Reading, SAMPLE_EVERY_MS } from "./batcher.ts";
import { LinkReader, type LinkSource } from "./link-reader.ts";
import type { LinkStore } from "./link-store.ts";
import { readBuckets, readLinks, readSpans } from "./link-tables.ts";
import { type Batch, isUneventful, type LinkKey } from "./measurements.ts";
import { type Period, periodOf, pointsOf, summaryOf } from "./summary.ts";

export interface LinkQuery {
  readonly since: Millis;
  /** Default: now. */
  readonly until?: Millis | undefined;
  /** Selects the path to this peer. Without `peerId` and `uplink`, all uplinks are selected. */
  readonly peerId?: PeerId | undefined;
  readonly uplink?: string | undefined;
  /** Selects every link that had an outage instead. */
  readonly withOutages?: boolean;
  readonly withPoints?: boolean;
}

/** Each write costs the disk several pages, so the minutes of an idle site are written together. */
const MOST_WAITING_BATCHES = 10;

/** If the store fails, the measurements of that time are lost and leave a gap. `record` does not throw such errors. */
export class LinkRecorder {
  readonly #store: LinkStore;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #batcher = new Batcher();
  readonly #waiting: Batch[] = [];
  #latest: Batch | undefined;
  /** Why the latest write failed. */
  #failure: string | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(store: LinkStore, clock: Clock, log: Log) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  /** Reads the source's links every few seconds, until `stop`. */
  start(source: LinkSource): void {
    const reader = new LinkReader(source);
    this.#cancelTimer = this.#clock.every(SAMPLE_EVERY_MS, () => this.record(reader.read(this.#clock.elapsedMs())));
  }

  /** Adds the current readings. They are written about once a minute, or less often while nothing happens. */
  record(readings: readonly Reading[]): void {
    const now = { wallMs: Math.floor(this.#clock.now()), elapsedMs: this.#clock.elapsedMs() };
    const batch = this.#batcher.add(readings, now);
    if (batch === undefined) return;
    const mayWait = isUneventful(batch, this.#latest) && this.#failure === undefined;
    this.#latest = batch;
    if (mayWait && this.#waiting.length + 1 < MOST_WAITING_BATCHES) this.#waiting.push(batch);
    else this.#write(batch);
  }

  /** Returns the selected links that have data in the period. Throws if the file cannot be read. */
  query(query: LinkQuery): LinkHistory {
    this.#write(this.#batcher.take());
    const now = this.#watchedUntil();
    const period = periodOf(query.since, query.until ?? now, now);
    const links = this.#store.read((database) =>
      [...readLinks(database)]
        .filter(([key, id]) => (query.withOutages ? hasOutage(database, id, period) : isSelected(key, query)))
        .map(([key, id]) => recordOf(database, key, id, period, query.withPoints === true))
        .filter(({ up_seconds, down_seconds }) => up_seconds + down_seconds > 0),
    );
    return {
      since: rfc3339FromMs(period.since),
      until: rfc3339FromMs(period.until),
      step_seconds: period.stepMs / 1000,
      links: links ?? [],
      recording_error: this.#failure,
    };
  }

  /** Stops reading, and writes the remaining measurements. Queries still work. */
  stop(): void {
    this.#cancelTimer?.();
    this.#write(this.#batcher.take());
  }

  close(): void {
    this.#store.close();
  }

  /**
   * Returns the time at which results end. The few seconds since the latest reading are excluded, so that they do not
   * show as a gap.
   */
  #watchedUntil(): Millis {
    const now = Math.floor(this.#clock.now());
    const sampledAt = this.#batcher.sampledAt ?? now;
    return sampledAt <= now && now - sampledAt <= MAX_PAUSE_MS ? sampledAt : now;
  }

  /** Also writes the batches that wait. */
  #write(batch: Batch | undefined): void {
    const batches = [...this.#waiting.splice(0), ...(batch === undefined ? [] : [batch])];
    if (batches.length === 0) return;
    try {
      this.#store.write(...batches);
      if (this.#failure !== undefined) this.#log.info("link_history.resumed");
      this.#failure = undefined;
    } catch (error) {
      const reason = messageOf(error);
      if (this.#failure === undefined) this.#log.warn("link_history.paused", { reason });
      this.#failure = reason;
    }
  }
}

function isSelected(key: LinkKey, { peerId, uplink }: LinkQuery): boolean {
  if (peerId === undefined && uplink === undefined) return key.startsWith("uplink:");
  return (peerId !== undefined && key === `peer:${peerId}`) || (uplink !== undefined && key === `uplink:${uplink}`);
}

function hasOutage(database: DatabaseSync, id: number, { since, until }: Period): boolean {
  return readSpans(database, id, since, until).some(({ isDown, start, end }) => isDown && end > since && start < until);
}

function recordOf(database: DatabaseSync, key: LinkKey, id: number, period: Period, withPoints: boolean): LinkRecord {
  const spans = readSpans(database, id, period.since, period.until);
  const buckets = readBuckets(database, id, period.stepMs, period.since, period.until);
  const name = key.slice(key.indexOf(":") + 1);
  return {
    ...(key.startsWith("peer:") ? { peer_id: name as PeerId } : { uplink: name }),
    ...summaryOf(spans, buckets, period),
    points: withPoints ? pointsOf(spans, buckets, period) : undefined,
  };
}
