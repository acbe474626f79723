import { chmodSync, closeSync, existsSync, fdatasync, fdatasyncSync, openSync, statSync, truncateSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { StoreError } from "@arctic/core/host";
import { syncDirectory } from "../../base/host/secret-file.ts";
import { type Migration, migrate } from "./migrations.ts";

/**
 * Opens or creates (0600) the database at the path, and migrates it to the newest schema version. Throws an Error that says
 * what to do if the file is damaged or was written by a newer agent. The file is then unchanged. A committed transaction
 * survives a power cut once the write-ahead log is synced.
 */
export function openDatabaseFile(path: string, migrations?: readonly Migration[]): DatabaseSync {
  // SQLite would treat an empty file as a new database, and delete its write-ahead log.
  if (sizeOf(path) === 0 && sizeOf(`${path}-wal`) > 0) throw incompleteError(path, `${path}-wal`);
  createIfMissing(path);
  chmodSync(path, 0o600);
  const database = new DatabaseSync(path);
  try {
    database.exec("PRAGMA busy_timeout = 2000");
    checkIntegrity(database, path);
    database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL");
    migrate(database, path, migrations);
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

/** A database that cannot be used as it is. */
export class UnusableDatabase extends Error {
  readonly state: "damaged" | "incomplete";

  constructor(state: UnusableDatabase["state"], message: string) {
    super(message);
    this.state = state;
  }
}

/** Returns the error for a database that is missing or empty although another of the peer's files exists. */
export function incompleteError(path: string, other: string): Error {
  return new UnusableDatabase(
    "incomplete",
    `${path} is missing or empty, but ${other} exists, and was left unchanged: copy all of ${dirname(path)} again, or restore a backup with arctic-agent restore FILE`,
  );
}

export function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

/** Does not open an existing file: closing any descriptor of it would release this process's locks on it. */
function createIfMissing(path: string): void {
  if (!existsSync(path)) closeSync(openSync(path, "a", 0o600));
}

/** Throws an Error that says what to do if SQLite finds the file damaged. */
export function checkIntegrity(database: DatabaseSync, path: string): void {
  const verdict = verdictOn(database);
  if (verdict === "ok") return;
  throw new UnusableDatabase(
    "damaged",
    `${path} is damaged (${verdict.replace(/\s+/g, " ").slice(0, 200)}) and was left unchanged: restore a backup with arctic-agent restore FILE`,
  );
}

function verdictOn(database: DatabaseSync): string {
  try {
    return String(database.prepare("PRAGMA quick_check(1)").get()?.quick_check);
  } catch (error) {
    if (isSqliteError(error) && !isSpaceError(error)) return error.message;
    throw error;
  }
}

export class DatabaseInUse extends Error {}

/** Locks the database for this process, so that two agents never write it. The kernel releases the lock when the process ends. */
export function lockFor(path: string): DatabaseSync {
  // The lock file should be empty. Truncate it, because SQLite would refuse a file that a crash has filled with
  // garbage.
  if (sizeOf(`${path}.lock`) > 0) truncateSync(`${path}.lock`);
  createIfMissing(`${path}.lock`);
  const lock = new DatabaseSync(`${path}.lock`);
  try {
    lock.exec("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE");
    return lock;
  } catch (error) {
    lock.close();
    if (isSqliteError(error) && (error.errcode & 0xff) === SQLITE_BUSY)
      throw new DatabaseInUse(`another agent uses ${path}: stop it, or give this agent a different ARCTIC_STATE_DIR`);
    throw error;
  }
}

export interface SqliteError extends Error {
  readonly errcode: number;
}

/** https://www.sqlite.org/rescode.html: the low byte of an extended code is the primary code. */
const SQLITE_BUSY = 5;
const SQLITE_FULL = 13;
/** The log's shared-memory index could not grow. */
const SQLITE_IOERR_SHMSIZE = 10 | (19 << 8);

export function isSqliteError(error: unknown): error is SqliteError {
  return error instanceof Error && "errcode" in error && typeof error.errcode === "number";
}

function isSpaceError({ errcode }: SqliteError): boolean {
  return (errcode & 0xff) === SQLITE_FULL || errcode === SQLITE_IOERR_SHMSIZE;
}

/**
 * The log file of a database in WAL mode with `synchronous = NORMAL`. After COMMIT, a transaction is in the file. It survives
 * a power cut once the file is synced. The store chooses whether to wait for that. With `synchronous = FULL`, SQLite would
 * sync after each COMMIT (https://www.sqlite.org/pragma.html#pragma_synchronous).
 */
export interface WriteAheadLog {
  /** Throws StoreError. */
  sync(): void;
  /** Like `sync`, but on another thread. Rejects with StoreError. */
  synced(): Promise<void>;
  close(): void;
}

/**
 * Opens the log of the open database at `path`. SQLite keeps the same log file while the database is open, and does not
 * lock it.
 */
export function openWriteAheadLog(path: string): WriteAheadLog {
  const descriptor = openSync(`${path}-wal`, "r");
  // Sync the directory, so that a new log file survives a power cut.
  syncDirectory(dirname(path));
  return {
    sync() {
      try {
        fdatasyncSync(descriptor);
      } catch (error) {
        throw storeErrorFrom(error as NodeJS.ErrnoException);
      }
    },
    synced: () =>
      new Promise((resolve, reject) =>
        fdatasync(descriptor, (error) => (error === null ? resolve() : reject(storeErrorFrom(error)))),
      ),
    close: () => closeSync(descriptor),
  };
}

/** Whether an error from SQLite or a system call is caused by a full disk. */
export function isDiskFull(error: unknown): boolean {
  if (isSqliteError(error)) return isSpaceError(error);
  return error instanceof Error && "code" in error && (error.code === "ENOSPC" || error.code === "EDQUOT");
}

/** Converts an error from SQLite or a system call to a StoreError. */
export function storeErrorFrom(error: SqliteError | NodeJS.ErrnoException): StoreError {
  const isFull = isDiskFull(error);
  return new StoreError(isFull ? "full" : "failed", isFull ? "there is no space on the disk" : error.message);
}
