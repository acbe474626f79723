/** Recognises version 1 of the SQLite file, which uses a write-ahead log and stores no checksum. */
import * as fs from "node:fs";

/**
 * False for version 1. A file in WAL mode counts as version 1 even if it has a sum, because its conversion was
 * interrupted.
 * @param query returns the first value of a query's result
 */
export function hasChecksum(query: (sql: string) => unknown): boolean {
  return query("PRAGMA journal_mode") !== "wal" && query(HAS_CHECKSUM) === 1;
}

const HAS_CHECKSUM = "SELECT count(*) FROM sqlite_master WHERE name = 'checksum'";

/** True if byte 18 of the file's header indicates WAL mode. SQLite would apply a stray log to a file in any mode. */
export function usesLog(path: string): boolean {
  if (!fs.existsSync(path)) return false;
  const header = Buffer.alloc(19);
  const file = fs.openSync(path, "r");
  try {
    fs.readSync(file, header);
  } finally {
    fs.closeSync(file);
  }
  return header[18] === 2;
}
