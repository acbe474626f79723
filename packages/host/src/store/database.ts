import { HostError } from "../base/host-error.ts";

/** The part that node:sqlite and bun:sqlite have in common. */
export interface Database {
  exec(sql: string): unknown;
  prepare(sql: string): { all(...values: string[]): unknown[]; run(...values: (string | number)[]): unknown };
  close(): void;
}

/** The runtime's function that opens a SQLite file. */
export async function databaseOpener(): Promise<(path: string) => Database> {
  if ("Bun" in globalThis) {
    const name = "bun:sqlite";
    const { Database } = (await import(name)) as { Database: new (path: string) => Database };
    return (path) => new Database(path);
  }
  const { DatabaseSync } = await import("node:sqlite");
  return (path) => new DatabaseSync(path) as Database;
}

/** Runs `change` as one transaction. */
export function inTransaction(database: Database, change: () => void): void {
  database.exec("BEGIN IMMEDIATE");
  try {
    change();
    database.exec("COMMIT");
  } catch (error) {
    try {
      database.exec("ROLLBACK");
    } catch {
      // SQLite has already rolled back, as it does on a full disk. The original error has the cause.
    }
    throw error;
  }
}

/** True for SQLITE_BUSY: another connection has locked the file. */
export function isBusy(error: unknown): boolean {
  return resultCodeOf(error) === SQLITE.busy;
}

/**
 * True if SQLite cannot read the file as a store. The statements are fixed, so a generic SQLITE_ERROR means that a
 * table or a column is missing.
 */
export function isDamaged(error: unknown): boolean {
  const code = resultCodeOf(error);
  return code === SQLITE.corrupt || code === SQLITE.notADatabase || code === SQLITE.error;
}

/** https://sqlite.org/rescode.html */
const SQLITE = { error: 1, busy: 5, corrupt: 11, notADatabase: 26 } as const;

/** The primary result code. node:sqlite has it in `errcode`, bun:sqlite in `errno`. */
function resultCodeOf(error: unknown): number | undefined {
  const { name, errcode, errno } = (error ?? {}) as { name?: string; errcode?: number; errno?: number };
  const code = name === "SQLiteError" ? errno : errcode;
  return code === undefined ? undefined : code & 0xff;
}

export function inUseError(path: string): HostError {
  return new HostError("store_in_use", `${path} is open already: close it there first, or use another file`);
}
