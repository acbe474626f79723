/** The tables of the link history, and the SQL that reads and writes them. */

import type { DatabaseSync } from "node:sqlite";
import type { Millis } from "@arctic/core";
import type { Migration } from "../../storage/store/migrations.ts";
import {
  type Batch,
  type Bucket,
  COARSEST_TIER,
  floorTo,
  HOUR_MS,
  type LinkKey,
  type Span,
  TIERS,
} from "./measurements.ts";

/**
 * Buckets are ordered by time and then by link, so that a minute's write changes a few adjacent pages, and not one page for each
 * link. `step` and `minute` count minutes, which keeps the rows short. The times of spans are milliseconds.
 */
export const MIGRATIONS: readonly Migration[] = [
  {
    to: 1,
    sql: `
      CREATE TABLE schema_version (version INTEGER NOT NULL) STRICT;
      INSERT INTO schema_version VALUES (0);
      CREATE TABLE link (id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE) STRICT;
      CREATE TABLE span (
        link INTEGER NOT NULL,
        start INTEGER NOT NULL,
        until INTEGER NOT NULL,
        is_down INTEGER NOT NULL,
        PRIMARY KEY (link, start)
      ) STRICT, WITHOUT ROWID;
      CREATE TABLE bucket (
        step INTEGER NOT NULL,
        minute INTEGER NOT NULL,
        link INTEGER NOT NULL,
        rtt_samples INTEGER NOT NULL,
        rtt_sum_micros INTEGER NOT NULL,
        rtt_max_micros INTEGER NOT NULL,
        packets INTEGER NOT NULL,
        lost_millipackets INTEGER NOT NULL,
        traffic_ms INTEGER NOT NULL,
        bytes_sent INTEGER NOT NULL,
        bytes_received INTEGER NOT NULL,
        PRIMARY KEY (step, minute, link)
      ) STRICT, WITHOUT ROWID;
    `,
  },
];

const ADD_TO_BUCKET = `
  INSERT INTO bucket VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET
    rtt_samples = rtt_samples + excluded.rtt_samples,
    rtt_sum_micros = rtt_sum_micros + excluded.rtt_sum_micros,
    rtt_max_micros = max(rtt_max_micros, excluded.rtt_max_micros),
    packets = packets + excluded.packets,
    lost_millipackets = lost_millipackets + excluded.lost_millipackets,
    traffic_ms = traffic_ms + excluded.traffic_ms,
    bytes_sent = bytes_sent + excluded.bytes_sent,
    bytes_received = bytes_received + excluded.bytes_received`;

const EXTEND_SPAN = `
  UPDATE span SET until = ?3
  WHERE link = ?1 AND until = ?2 AND is_down = ?4
    AND start = (SELECT max(start) FROM span WHERE link = ?1 AND start < ?2)`;

const minutesOf = (ms: number): number => ms / 60_000;

export function insertBatch(database: DatabaseSync, batch: Batch): void {
  const addToBucket = database.prepare(ADD_TO_BUCKET);
  const extendSpan = database.prepare(EXTEND_SPAN);
  const insertSpan = database.prepare("INSERT INTO span VALUES (?, ?, ?, ?)");
  const insertLink = database.prepare("INSERT INTO link (key) VALUES (?)");
  const idByKey = readLinks(database);
  for (const [key, { totals, spans }] of batch.links) {
    const link = idByKey.get(key) ?? Number(insertLink.run(key).lastInsertRowid);
    for (const { start, end, isDown } of spans) {
      const isExtended = extendSpan.run(link, start, end, Number(isDown)).changes > 0;
      if (!isExtended) insertSpan.run(link, start, end, Number(isDown));
    }
    for (const { stepMs } of TIERS) {
      addToBucket.run(
        minutesOf(stepMs),
        minutesOf(floorTo(batch.start, stepMs)),
        link,
        totals.rttSamples,
        totals.rttSumMicros,
        totals.rttMaxMicros,
        totals.packets,
        totals.lostMillipackets,
        totals.trafficMs,
        totals.bytesSent,
        totals.bytesReceived,
      );
    }
  }
}

/** The id of each link, by its key. */
export function readLinks(database: DatabaseSync): Map<LinkKey, number> {
  const rows = database.prepare("SELECT key, id FROM link").all();
  return new Map(rows.map(({ key, id }) => [key as LinkKey, Number(id)]));
}

/** The end of the latest span, or 0. */
export function readLatestTime(database: DatabaseSync): Millis {
  return Number(database.prepare("SELECT max(until) AS time FROM span").get()?.time);
}

/** Returns the spans that overlap a period, and their neighbours on both sides, oldest first. */
export function readSpans(database: DatabaseSync, link: number, since: Millis, until: Millis): Span[] {
  return database
    .prepare(
      `SELECT start, until, is_down FROM span WHERE link = ?1
         AND start >= coalesce((SELECT start FROM span WHERE link = ?1 AND start <= ?2 ORDER BY start DESC LIMIT 1 OFFSET 1), 0)
         AND start <= coalesce((SELECT min(start) FROM span WHERE link = ?1 AND start >= ?3), ?3)
       ORDER BY start`,
    )
    .all(link, since, until)
    .map((row) => ({ start: Number(row.start), end: Number(row.until), isDown: row.is_down === 1 }));
}

/** Returns the buckets of one tier that start in a period, oldest first. `since` is the start of a step. */
export function readBuckets(
  database: DatabaseSync,
  link: number,
  stepMs: number,
  since: Millis,
  until: Millis,
): Bucket[] {
  const select = database.prepare(
    `SELECT minute * 60000 AS start, rtt_samples AS rttSamples, rtt_sum_micros AS rttSumMicros,
       rtt_max_micros AS rttMaxMicros, packets, lost_millipackets AS lostMillipackets, traffic_ms AS trafficMs,
       bytes_sent AS bytesSent, bytes_received AS bytesReceived
     FROM bucket WHERE step = ? AND minute = ? AND link = ?`,
  );
  const buckets: Bucket[] = [];
  for (let start = since; start < until; start += stepMs) {
    const row = select.get(minutesOf(stepMs), minutesOf(start), link);
    if (row !== undefined) buckets.push(row as unknown as Bucket);
  }
  return buckets;
}

/**
 * Makes room for a batch whose time was already recorded, because the clock was set back. It deletes the old data up to the next
 * full hour only, so a clock that is briefly far behind costs little history.
 */
export function deleteOverlap(database: DatabaseSync, { start, end }: Batch): void {
  if (database.prepare("SELECT 1 FROM span WHERE until > ? AND start < ?").get(start, end) === undefined) return;
  const hourEnd = floorTo(end, HOUR_MS) + HOUR_MS;
  database
    .prepare("INSERT INTO span SELECT link, ?1, until, is_down FROM span WHERE start < ?1 AND until > ?1")
    .run(hourEnd);
  database.prepare("DELETE FROM span WHERE start >= ? AND start < ?").run(start, hourEnd);
  database.prepare("UPDATE span SET until = ?1 WHERE start < ?1 AND until > ?1").run(start);
  const deleteBuckets = database.prepare("DELETE FROM bucket WHERE step = ? AND minute >= ? AND minute < ?");
  for (const { stepMs } of TIERS) deleteBuckets.run(minutesOf(stepMs), minutesOf(start), minutesOf(hourEnd));
}

/**
 * Deletes the data that is older than its tier's retention. A tier keeps its full number of steps even if they are
 * older, so a clock that is briefly far ahead does not erase the history.
 */
export function deleteExpired(database: DatabaseSync, now: Millis): void {
  const previous = database.prepare("SELECT max(minute) AS minute FROM bucket WHERE step = ? AND minute < ?");
  for (const tier of TIERS) {
    const step = minutesOf(tier.stepMs);
    // Keep two extra steps: a query for exactly the tier's retention may begin up to two steps earlier.
    const steps = tier.keepMs / tier.stepMs + 2;
    let minute: unknown = minutesOf(floorTo(now, tier.stepMs));
    for (let kept = 0; kept < steps && minute !== null; kept += 1) minute = previous.get(step, Number(minute))?.minute;
    if (minute === null) continue;
    if (tier === COARSEST_TIER) deleteBefore(database, Number(minute) * 60_000);
    else database.prepare("DELETE FROM bucket WHERE step = ? AND minute < ?").run(step, Number(minute));
  }
}

/** Deletes the oldest recorded hour. Returns false if nothing is left to delete. */
export function deleteOldestHour(database: DatabaseSync): boolean {
  const select = database.prepare("SELECT min(minute) AS minute FROM bucket WHERE step = ?");
  const minute = select.get(minutesOf(COARSEST_TIER.stepMs))?.minute;
  if (minute === null) return false;
  deleteBefore(database, Number(minute) * 60_000 + HOUR_MS);
  return true;
}

function deleteBefore(database: DatabaseSync, time: Millis): void {
  const deleteBuckets = database.prepare("DELETE FROM bucket WHERE step = ? AND minute < ?");
  for (const { stepMs } of TIERS) deleteBuckets.run(minutesOf(stepMs), minutesOf(time));
  database.prepare("DELETE FROM span WHERE until <= ?").run(time);
  database.prepare("UPDATE span SET start = ?1 WHERE start < ?1").run(time);
  database.exec("DELETE FROM link WHERE NOT EXISTS (SELECT 1 FROM span WHERE span.link = link.id)");
}
