/**
 * Stores the changes that this peer has seen, in a separate SQLite file. The agent keeps running if the file is
 * unusable.
 */

import type { DatabaseSync } from "node:sqlite";
import type { Change } from "@arctic/client/schema";
import type { Millis } from "@arctic/core";
import type { Log } from "../../base/host/log.ts";
import { openExpendableDatabase } from "../state/expendable-database.ts";
import type { Migration } from "../store/migrations.ts";

/** The oldest changes are deleted if the total size exceeds this. */
export const HISTORY_BYTES = 16 * 1024 * 1024;

/** The configuration that the next changes are compared with. */
export interface Baseline {
  /** The JSON text of each subject's settings, by its key. */
  readonly settingsByKey: ReadonlyMap<string, string>;
  readonly since: Millis;
}

/** This peer does not know the configuration between these times. `from` is 0 if the gap has no known start. */
export interface Gap {
  readonly from: Millis;
  readonly until: Millis;
}

/** Gaps are rows of the table `change`, so they age out with the changes around them. */
const GAP = "(gap)";
const MAX_GAPS = 200;

export interface HistoryUpdate {
  /** `undefined` deletes a subject. */
  readonly settingsByKey: ReadonlyMap<string, string | undefined>;
  readonly changes: readonly Change[];
  readonly gaps?: readonly Gap[];
}

/** A change's place in the history. */
export type Position = readonly [at: Millis, sequence: number];

const MIGRATIONS: readonly Migration[] = [
  {
    to: 1,
    sql: `
      CREATE TABLE schema_version (version INTEGER NOT NULL) STRICT;
      INSERT INTO schema_version VALUES (0);
      CREATE TABLE origin (cluster TEXT NOT NULL, since INTEGER NOT NULL, bytes INTEGER NOT NULL) STRICT;
      CREATE TABLE subject (key TEXT PRIMARY KEY, settings TEXT NOT NULL) STRICT;
      CREATE TABLE change (
        sequence INTEGER PRIMARY KEY,
        at INTEGER NOT NULL,
        type TEXT NOT NULL,
        subject TEXT NOT NULL,
        document TEXT NOT NULL
      ) STRICT;
      CREATE INDEX change_by_time ON change (at);
      CREATE INDEX change_by_subject ON change (subject, at);
    `,
  },
];

/** Each method throws if the disk fails, and the next call tries again. */
export class HistoryStore {
  /** When the recorder's writes began to fail. Kept in memory, because the disk may be full. */
  failingSince: Millis | undefined;
  readonly #path: string;
  readonly #log: Log;
  readonly #limitBytes: number;
  #opened: DatabaseSync | undefined;

  constructor(path: string, log: Log, limitBytes: number = HISTORY_BYTES) {
    this.#path = path;
    this.#log = log;
    this.#limitBytes = limitBytes;
  }

  /** Returns `undefined` if the history is empty or belongs to another cluster. */
  baseline(cluster: string): Baseline | undefined {
    const origin = this.#database.prepare("SELECT since FROM origin WHERE cluster = ?").get(cluster);
    if (origin === undefined) return undefined;
    const rows = this.#database.prepare("SELECT * FROM subject").all();
    const settingsByKey = new Map(rows.map(({ key, settings }) => [String(key), String(settings)]));
    return { settingsByKey, since: Number(origin.since) };
  }

  /** Deletes the history, and starts a new history for a cluster. */
  begin(cluster: string, { settingsByKey, since }: Baseline): void {
    this.#transaction((database) => {
      database.exec("DELETE FROM origin; DELETE FROM subject; DELETE FROM change");
      database.prepare("INSERT INTO origin VALUES (?, ?, 0)").run(cluster, since);
      putSettings(database, settingsByKey);
    });
  }

  add({ settingsByKey, changes, gaps = [] }: HistoryUpdate): void {
    this.#transaction((database) => {
      putSettings(database, settingsByKey);
      const latestOf = database.prepare("SELECT max(at) AS at FROM change WHERE subject = ?");
      const insert = database.prepare("INSERT INTO change (at, type, subject, document) VALUES (?, ?, ?, ?)");
      let bytes = Number(database.prepare("SELECT bytes FROM origin").get()?.bytes);
      for (const change of changes) {
        // Keep the changes of one subject in order, even if the clocks disagree.
        const at = Math.max(Date.parse(change.at), Number(latestOf.get(change.subject_id)?.at));
        const document = JSON.stringify(change);
        insert.run(at, change.type, change.subject_id, document);
        bytes += Buffer.byteLength(document);
      }
      for (const gap of merged(gaps)) {
        const document = JSON.stringify(gap);
        insert.run(gap.until, GAP, GAP, document);
        bytes += document.length;
      }
      while (bytes > this.#limitBytes) bytes -= deleteOldest(database);
      database.prepare("UPDATE origin SET bytes = ?").run(bytes);
    });
  }

  /** Returns up to `limit` changes of these types from before a position, newest first. */
  read(
    types: readonly string[],
    before: Position | undefined,
    limit: number,
  ): { change: Change; position: Position }[] {
    return this.#database
      .prepare(
        `SELECT * FROM change WHERE (at, sequence) < (?, ?) AND type IN (SELECT value FROM json_each(?))
         ORDER BY at DESC, sequence DESC LIMIT ?`,
      )
      .all(...(before ?? [Number.MAX_SAFE_INTEGER, 0]), JSON.stringify(types), limit)
      .map((row) => ({ change: JSON.parse(String(row.document)), position: [Number(row.at), Number(row.sequence)] }));
  }

  /** Returns the changes of one subject, newest first. */
  changesOf(type: string, subject: string): Change[] {
    return this.#database
      .prepare("SELECT document FROM change WHERE subject = ? AND type = ? ORDER BY at DESC, sequence DESC")
      .all(subject, type)
      .map(({ document }) => JSON.parse(String(document)));
  }

  /** Returns the gaps, newest first. Gaps beyond the newest {@link MAX_GAPS} are merged into one. */
  gaps(): Gap[] {
    const rows = this.#database.prepare("SELECT document FROM change WHERE subject = ? AND type = ?").all(GAP, GAP);
    const gaps = merged(rows.map(({ document }) => JSON.parse(String(document))));
    return gaps.slice(0, MAX_GAPS + 1).map((gap, index) => (index === MAX_GAPS ? { ...gap, from: 0 } : gap));
  }

  since(): Millis | undefined {
    const origin = this.#database.prepare("SELECT since FROM origin").get();
    return origin && Number(origin.since);
  }

  close(): void {
    this.#opened?.close();
    this.#opened = undefined;
  }

  get #database(): DatabaseSync {
    const consequence = "this peer starts a new history; the other peers still have theirs";
    this.#opened ??= openExpendableDatabase(this.#path, MIGRATIONS, consequence, this.#log);
    return this.#opened;
  }

  #transaction(work: (database: DatabaseSync) => void): void {
    const database = this.#database;
    database.exec("BEGIN IMMEDIATE");
    try {
      work(database);
      database.exec("COMMIT");
    } catch (error) {
      if (database.isTransaction) database.exec("ROLLBACK");
      throw error;
    }
  }
}

/** Merges overlapping gaps, and returns them newest first. */
function merged(gaps: readonly Gap[]): Gap[] {
  const joined: Gap[] = [];
  for (const gap of gaps.toSorted((a, b) => b.until - a.until)) {
    const later = joined.at(-1);
    if (later === undefined || gap.until < later.from) joined.push(gap);
    else joined[joined.length - 1] = { from: Math.min(gap.from, later.from), until: later.until };
  }
  return joined;
}

function putSettings(database: DatabaseSync, settingsByKey: HistoryUpdate["settingsByKey"]): void {
  const put = database.prepare("INSERT OR REPLACE INTO subject VALUES (?, ?)");
  const drop = database.prepare("DELETE FROM subject WHERE key = ?");
  for (const [key, settings] of settingsByKey) {
    if (settings === undefined) drop.run(key);
    else put.run(key, settings);
  }
}

/** Deletes the oldest change, and returns its size. */
function deleteOldest(database: DatabaseSync): number {
  const deleted = database
    .prepare(
      `DELETE FROM change WHERE sequence = (SELECT sequence FROM change ORDER BY at, sequence LIMIT 1)
       RETURNING at, octet_length(document) AS bytes, document ->> '$.batch.id' AS batch`,
    )
    .get();
  if (deleted === undefined) throw new Error("the history is shorter than its header says");
  // A command that has lost a step is incomplete, so move the history's start past its next step.
  const nextStep = database
    .prepare(
      `SELECT at FROM (SELECT at, document FROM change ORDER BY at, sequence LIMIT 100)
       WHERE document ->> '$.batch.id' = ? LIMIT 1`,
    )
    .get(deleted.batch ?? null);
  database.prepare("UPDATE origin SET since = max(since, ?)").run(Number((nextStep ?? deleted).at) + 1);
  return Number(deleted.bytes);
}
