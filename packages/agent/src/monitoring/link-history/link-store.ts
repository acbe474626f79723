/** The SQLite file of the link history: opening it, its size, and its recovery from faults. */

import { existsSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import type { Millis } from "@arctic/core";
import type { Log } from "../../base/host/log.ts";
import { openExpendableDatabase } from "../../storage/state/expendable-database.ts";
import { isDiskFull } from "../../storage/store/database-file.ts";
import {
  deleteExpired,
  deleteOldestHour,
  deleteOverlap,
  insertBatch,
  MIGRATIONS,
  readLatestTime,
} from "./link-tables.ts";
import { type Batch, floorTo, HOUR_MS } from "./measurements.ts";

export interface StoreLimits {
  /** Beyond this size, the oldest hours are deleted. */
  readonly maxBytes: number;
  /** Nothing is written if the disk has less free space than this. The remainder is left for the cluster's records. */
  readonly minFreeBytes: number;
}

/** With the write-ahead log, the files stay below 100 MB. */
export const STORE_LIMITS: StoreLimits = { maxBytes: 85_000_000, minFreeBytes: 8_000_000 };

/** The methods throw if the disk or the file fails. The next call tries again, and replaces a damaged file. */
export class LinkStore {
  readonly #path: string;
  readonly #log: Log;
  readonly #limits: StoreLimits;
  #database: DatabaseSync | undefined;
  #latestTime: Millis = 0;
  /** The hour in which expired data was last deleted. */
  #prunedHour: Millis | undefined;

  constructor(path: string, log: Log, limits: StoreLimits = STORE_LIMITS) {
    this.#path = path;
    this.#log = log;
    this.#limits = limits;
  }

  /** Stores the batches atomically. */
  write(...batches: Batch[]): void {
    const { bavail, bsize } = statfsSync(dirname(this.#path));
    if (bavail * bsize < this.#limits.minFreeBytes) throw new Error("the disk is full");
    this.#use((database) => {
      let prunedHour = this.#prunedHour;
      let latestTime = this.#latestTime;
      database.exec("BEGIN IMMEDIATE");
      try {
        for (const batch of batches) {
          const hour = floorTo(batch.start, HOUR_MS);
          if (hour !== prunedHour) deleteExpired(database, batch.start);
          if (batch.start < latestTime) deleteOverlap(database, batch);
          let hasData = true;
          while (hasData && usedBytesOf(database) > this.#limits.maxBytes) hasData = deleteOldestHour(database);
          insertBatch(database, batch);
          prunedHour = hour;
          latestTime = Math.max(latestTime, batch.end);
        }
        database.exec("COMMIT");
      } finally {
        if (database.isTransaction) database.exec("ROLLBACK");
      }
      this.#prunedHour = prunedHour;
      this.#latestTime = latestTime;
    });
  }

  /** Runs queries. Returns `undefined` if nothing was ever stored. */
  read<T>(query: (database: DatabaseSync) => T): T | undefined {
    if (!existsSync(this.#path)) return undefined;
    try {
      return this.#use(query);
    } catch {
      // Retry once: if the query found corruption, reopening replaces the file.
      return this.#use(query);
    }
  }

  close(): void {
    const database = this.#database;
    this.#database = undefined;
    database?.close();
  }

  #use<T>(work: (database: DatabaseSync) => T): T {
    try {
      // An administrator may delete the file to make room.
      if (!existsSync(this.#path)) this.close();
      return work(this.#database ?? this.#open());
    } catch (error) {
      if (!isDiskFull(error)) this.close();
      throw error;
    }
  }

  #open(): DatabaseSync {
    const database = openExpendableDatabase(this.#path, MIGRATIONS, "this peer starts a new link history", this.#log);
    this.#database = database;
    // Waiting for another program's lock would block the agent.
    database.exec("PRAGMA busy_timeout = 0; PRAGMA cache_size = -1000; PRAGMA journal_size_limit = 4200000");
    this.#latestTime = readLatestTime(database);
    return database;
  }
}

/** SQLite reuses free pages before it grows the file. */
function usedBytesOf(database: DatabaseSync): number {
  const pragma = (name: string): number => Number(database.prepare(`PRAGMA ${name}`).get()?.[name]);
  return (pragma("page_count") - pragma("freelist_count")) * pragma("page_size");
}
