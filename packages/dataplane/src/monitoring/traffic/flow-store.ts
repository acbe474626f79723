import type { DatabaseSync } from "node:sqlite";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { FlowGap, FlowQuery, FlowRecord } from "./contract.ts";
import { conditionOf, FLOW_COLUMNS, type FlowRow, recordOf, storedFlowOf, valuesOf } from "./flow-rows.ts";
import type { Checkpoint, FlowChanges } from "./flow-tracker.ts";

/**
 * The flow log's SQLite file. Ended flows are appended, and the oldest are deleted when the file is full. Open flows
 * have a table of their own, so they are kept regardless of their age. There is no index: an insert must be cheap, and
 * a search is rare.
 *
 * SQLite blocks the thread, so long operations yield to the event loop between chunks. The caller runs one operation at
 * a time.
 */

/** The result of one scan. The store writes it completely or not at all. */
export interface FlowBatch extends Omit<FlowChanges, "dropped"> {
  readonly scannedAt: number;
  /** Whether `open` has all open flows, and replaces the stored open flows. */
  readonly hasAllOpen: boolean;
  readonly gaps: readonly FlowGap[];
}

export interface FoundFlows {
  readonly flows: FlowRecord[];
  readonly hasMore: boolean;
}

export interface Coverage {
  /** No flow from this time onward has been deleted. Undefined if nothing was ever recorded. */
  readonly completeSince: number | undefined;
  readonly recordedUntil: number | undefined;
}

const FORMAT = 1;
const COLUMNS = `id INTEGER PRIMARY KEY, ${FLOW_COLUMNS.map((name) => `${name} INTEGER`).join(", ")}`;
const SCHEMA = `
  CREATE TABLE ended_flows (${COLUMNS});
  CREATE TABLE open_flows (${COLUMNS});
  CREATE TABLE gaps (began_at INTEGER NOT NULL, ended_at INTEGER NOT NULL, reason TEXT NOT NULL, dropped INTEGER);
  CREATE TABLE coverage (id INTEGER PRIMARY KEY, complete_since INTEGER NOT NULL, recorded_until INTEGER NOT NULL);
  PRAGMA user_version = ${FORMAT};`;
const PLACEHOLDERS = FLOW_COLUMNS.map(() => "?").join(", ");

const PAGE_BYTES = 4_096;
/** The database may take this share of the limit. The rest is for the write-ahead log. */
const DATABASE_SHARE = 0.85;
const ROWS_PER_WRITE = 1_000;
const ROWS_PER_READ = 20_000;

export class FlowStore {
  readonly #database: DatabaseSync;
  readonly #maxPages: number;

  /** Opens or creates the file. Like all methods, it throws SQLite's errors. Close the store after an error. */
  constructor(path: string, limitBytes: number) {
    // Loaded here, because most hosts have no flow log.
    const sqlite = process.getBuiltinModule("node:sqlite");
    this.#database = new sqlite.DatabaseSync(path);
    this.#maxPages = Math.floor((limitBytes * DATABASE_SHARE) / PAGE_BYTES);
    try {
      this.#prepareFile();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  coverage(): Coverage {
    const row = this.#database.prepare("SELECT complete_since, recorded_until FROM coverage").get();
    return {
      completeSince: row && Number(row.complete_since),
      recordedUntil: row && Number(row.recorded_until),
    };
  }

  checkpoint(): Checkpoint {
    const rows = this.#database.prepare("SELECT * FROM open_flows").all() as unknown as FlowRow[];
    return { recordedUntil: this.coverage().recordedUntil, open: rows.map(storedFlowOf) };
  }

  async write({ scannedAt, open, ended, closedKeys, hasAllOpen, gaps }: FlowBatch): Promise<void> {
    const database = this.#database;
    database.exec("BEGIN IMMEDIATE");
    database
      .prepare(
        "INSERT INTO coverage VALUES (1, ?, ?) ON CONFLICT DO UPDATE SET recorded_until = excluded.recorded_until",
      )
      .run(scannedAt, scannedAt);
    for (const gap of gaps) this.#addGap(gap);
    if (hasAllOpen) database.exec("DELETE FROM open_flows");
    const remove = database.prepare("DELETE FROM open_flows WHERE id = ?");
    const keepOpen = database.prepare(`INSERT OR REPLACE INTO open_flows VALUES (?, ${PLACEHOLDERS})`);
    const append = database.prepare(`INSERT INTO ended_flows VALUES (NULL, ${PLACEHOLDERS})`);
    await this.#inChunks(closedKeys, (key) => remove.run(key));
    await this.#inChunks(open, (flow) => keepOpen.run(flow.key, ...valuesOf(flow)));
    await this.#inChunks(ended, (flow) => append.run(...valuesOf(flow)));
    await this.#deleteOldest();
    database.exec("COMMIT");
  }

  /** @param openUntil the time until which the open flows are known to have been open. */
  async search(query: FlowQuery, openUntil: number): Promise<FoundFlows> {
    const { sql, values } = conditionOf(query, openUntil);
    const wanted = query.limit + 1;
    let newest: FlowRow[] = [];
    for (const table of ["open_flows", "ended_flows"]) {
      const chunkStart = this.#database.prepare(
        `SELECT id FROM ${table} WHERE id < ? ORDER BY id DESC LIMIT 1 OFFSET ${ROWS_PER_READ}`,
      );
      const select = this.#database.prepare(
        `SELECT * FROM ${table} WHERE id >= ? AND id < ? AND started_at > ? AND ${sql} ORDER BY started_at DESC LIMIT ${wanted}`,
      );
      for (let end = 2 ** 53; end > 0; await nextTurn()) {
        const start = Number(chunkStart.get(end)?.id ?? 0);
        const olderThanAll = newest[wanted - 1]?.started_at ?? -1;
        const rows = select.all(start, end, olderThanAll, ...values) as unknown as FlowRow[];
        newest = [...newest, ...rows].sort((a, b) => b.started_at - a.started_at).slice(0, wanted);
        end = start;
      }
    }
    return { flows: newest.slice(0, query.limit).map(recordOf), hasMore: newest.length === wanted };
  }

  /** All stored gaps, oldest first. */
  gaps(): FlowGap[] {
    return this.#database
      .prepare("SELECT * FROM gaps ORDER BY rowid")
      .all()
      .map((row) => ({
        from: Number(row.began_at),
        to: Number(row.ended_at),
        reason: row.reason as FlowGap["reason"],
        dropped: row.dropped === null ? undefined : Number(row.dropped),
      }));
  }

  /** Rolls back an unfinished write. */
  close(): void {
    if (this.#database.isOpen) this.#database.close();
  }

  #prepareFile(): void {
    // With an exclusive lock, the write-ahead log needs no shared memory file. So the log can be read on a full disk.
    this.#database.exec("PRAGMA locking_mode = EXCLUSIVE");
    const format = this.#pragma("user_version");
    if (format > FORMAT) throw new Error(`it has format ${format}, which a later version of Arctic wrote`);
    if (format === 0) this.#database.exec(`PRAGMA page_size = ${PAGE_BYTES}; PRAGMA auto_vacuum = FULL`);
    this.#database.exec(`
      PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA temp_store = MEMORY;
      PRAGMA wal_autocheckpoint = 256; PRAGMA journal_size_limit = 0`);
    if (format === 0) this.#database.exec(`BEGIN; ${SCHEMA} COMMIT`);
  }

  #pragma(name: string): number {
    return Number(this.#database.prepare(`PRAGMA ${name}`).get()?.[name]);
  }

  /** Extends the last gap if the new gap continues it. */
  #addGap({ from, to, reason, dropped }: FlowGap): void {
    const { changes } = this.#database
      .prepare(
        `UPDATE gaps SET ended_at = ?, dropped = dropped + ?
         WHERE rowid = (SELECT max(rowid) FROM gaps) AND reason = ? AND ended_at = ?`,
      )
      .run(to, dropped ?? null, reason, from);
    if (changes === 0)
      this.#database.prepare("INSERT INTO gaps VALUES (?, ?, ?, ?)").run(from, to, reason, dropped ?? null);
  }

  async #inChunks<T>(items: readonly T[], write: (item: T) => void): Promise<void> {
    for (let start = 0; start < items.length; start += ROWS_PER_WRITE) {
      for (const item of items.slice(start, start + ROWS_PER_WRITE)) write(item);
      await this.#deleteOldest();
      await nextTurn();
    }
  }

  /** Deletes the oldest ended flows until the file is within its limit. */
  async #deleteOldest(): Promise<void> {
    const database = this.#database;
    while (this.#pragma("page_count") - this.#pragma("freelist_count") > this.#maxPages) {
      const { id, endedAt } = database
        .prepare(
          `SELECT max(id) AS id, max(ended_at) AS endedAt
           FROM (SELECT id, ended_at FROM ended_flows ORDER BY id LIMIT ${ROWS_PER_WRITE})`,
        )
        .get() as { id: number | null; endedAt: number };
      if (id === null) throw new Error("the open flows alone exceed its size limit");
      database.prepare("DELETE FROM ended_flows WHERE id <= ?").run(id);
      database.prepare("UPDATE coverage SET complete_since = max(complete_since, ?)").run(endedAt + 1);
      database.prepare("DELETE FROM gaps WHERE ended_at <= ?").run(endedAt);
      await nextTurn();
    }
  }
}
