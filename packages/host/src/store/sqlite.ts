import * as fs from "node:fs";
import { dirname, resolve } from "node:path";
import { setImmediate } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { StoreError } from "@arctic/core/host";
import { messageOf } from "@arctic/core/internal/base";
import { damagedError, HostError } from "../base/host-error.ts";
import { inSlices } from "../base/slices.ts";
import { hasChecksum, usesLog } from "../stored/wal-file.ts";
import { type Backend, type Entries, HINT_PREFIX } from "./backend.ts";
import { type Database, databaseOpener, inTransaction, inUseError, isBusy, isDamaged } from "./database.ts";
import { lockFile } from "./file-lock.ts";

type Open = (path: string) => Database;

/** How long a write waits for a program that reads the file, such as `sqlite3 .backup`. */
const READER_WAIT_MS = 5_000;

/**
 * A backend in one SQLite file, which only its owner can read (0600). Creates the folder if necessary. The first write
 * creates the file, so an existing file without entries is not a new store. Rejects with HostError if the file is in
 * use or damaged.
 */
export async function sqliteBackend(name: string): Promise<Backend> {
  const open = await databaseOpener();
  let unlock: (() => Promise<void>) | undefined;
  try {
    fs.mkdirSync(dirname(name), { recursive: true });
    const path = targetOf(name);
    unlock = await lockFile(path, open);
    if (fs.statSync(`${path}-wal`, { throwIfNoEntry: false })?.size && !usesLog(path))
      throw damagedError(`${path}-wal`, `it is the log of a file that is no longer at ${path}`);
    let file = fs.existsSync(path) ? await new StoreFile(path, open).check() : undefined;
    return {
      read: async () => file?.read() ?? new Map(),
      async write(entries) {
        // A write blocks, so first handle the messages that have arrived. Their records then share the next write.
        await setImmediate();
        if (file === undefined) file = await createFile(path, open, entries).check();
        else file.write(entries);
      },
      async close() {
        file?.close();
        await unlock?.();
      },
    };
  } catch (error) {
    await unlock?.();
    if (error instanceof HostError) throw error;
    if (isBusy(error)) throw inUseError(name);
    const reason = messageOf(error);
    if (isDamaged(error)) throw damagedError(name, reason);
    throw new HostError("store_failed", `${name} cannot be opened: ${isDiskFull(name) ? "the disk is full" : reason}`);
  }
}

/**
 * The entries in a file, with the sum of their checksums. The sum detects corrupted bytes, a copy that was made during
 * a write, and another writer. The file uses a rollback journal, so that it is self-contained after each write.
 */
class StoreFile {
  readonly #path: string;
  readonly #database: Database;
  #sum = 0;
  /** The entries that the integrity check has read, cached until the first `read` or `write`. */
  #checked: ReadonlyMap<string, string> | undefined;

  constructor(path: string, open: Open) {
    this.#path = path;
    if (fs.statSync(path).size === 0) throw damagedError(path, "it is empty");
    this.#database = open(path);
  }

  /** Call it first. Rejects if the file is damaged, without changing it. */
  async check(): Promise<this> {
    const path = this.#path;
    const database = this.#database;
    try {
      const hasSum = hasChecksum((sql) => this.#valueOf(sql));
      if (!hasSum && this.#valueOf("PRAGMA quick_check(1)") !== "ok") throw damagedError(path, "its pages do not fit");
      const entries = new Map<string, string>();
      await inSlices(this.#rows(), ({ key, value }) => {
        entries.set(key, value);
        this.#sum = (this.#sum + checksumOf(key, value)) | 0;
      });
      this.#checked = entries;
      if (hasSum && this.#sum !== this.#valueOf(READ_SUM)) throw damagedError(path, "its checksum does not match");
      database.exec(`PRAGMA busy_timeout = ${READER_WAIT_MS}; PRAGMA synchronous = FULL`);
      // Write the sum before switching the journal mode. After a crash in between, the next start writes the sum
      // again.
      if (!hasSum) inTransaction(database, () => writeSum(database, this.#sum));
      database.exec("PRAGMA journal_mode = TRUNCATE");
      return this;
    } catch (error) {
      database.close();
      throw error;
    }
  }

  read(): ReadonlyMap<string, string> {
    const checked = this.#checked;
    this.#checked = undefined;
    if (checked !== undefined) return checked;
    return new Map(Array.from(this.#rows(), ({ key, value }) => [key, value]));
  }

  /** Reads by position, because the keys in a damaged file may be out of order. */
  *#rows(): Generator<{ key: string; value: string }> {
    const page = this.#database.prepare(`SELECT key, value FROM entry LIMIT ${ROWS_PER_READ} OFFSET ?`);
    for (let offset = 0; ; offset += ROWS_PER_READ) {
      const rows = page.all(String(offset)) as { key: string; value: string }[];
      yield* rows;
      if (rows.length < ROWS_PER_READ) return;
    }
  }

  write(entries: Entries): void {
    const database = this.#database;
    let sum = this.#sum;
    try {
      inTransaction(database, () => {
        if (this.#valueOf(READ_SUM) !== sum)
          throw new Error(`another program has changed ${this.#path}: close it, and open it again`);
        sum = writeEntries(database, entries, sum);
      });
    } catch (error) {
      throw isDiskFull(this.#path) ? new StoreError("full", "the disk is full") : error;
    }
    this.#sum = sum;
    this.#checked = undefined;
  }

  close(): void {
    try {
      // Removes the empty journal.
      this.#database.exec("PRAGMA journal_mode = DELETE");
    } finally {
      this.#database.close();
    }
  }

  #valueOf(query: string): unknown {
    return Object.values(this.#database.prepare(query).all()[0] ?? {})[0];
  }
}

const ROWS_PER_READ = 4_000;
const READ_SUM = "SELECT sum FROM checksum";

/** Creates a file with its first entries. The file gets its final name only once it is complete. */
function createFile(path: string, open: Open, entries: Entries): StoreFile {
  const draft = `${path}.${crypto.randomUUID()}`;
  try {
    fs.closeSync(fs.openSync(draft, "wx", 0o600));
    const database = open(draft);
    try {
      database.exec("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = FULL");
      inTransaction(database, () => {
        database.exec("CREATE TABLE entry (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID");
        writeEntries(database, entries, 0);
      });
    } finally {
      database.close();
    }
    // Remove any journal left by a deleted store, because SQLite would apply it to the new file.
    fs.rmSync(`${path}-journal`, { force: true });
    fs.renameSync(draft, path);
  } finally {
    fs.rmSync(draft, { force: true });
  }
  syncFolder(dirname(path));
  return new StoreFile(path, open);
}

/** Changes the entries and their sum, within a transaction. Returns the new sum. */
function writeEntries(database: Database, entries: Entries, sumBefore: number): number {
  const get = database.prepare("SELECT value FROM entry WHERE key = ?");
  const put = database.prepare("INSERT OR REPLACE INTO entry VALUES (?, ?)");
  const remove = database.prepare("DELETE FROM entry WHERE key = ?");
  let sum = sumBefore;
  for (const [key, text] of entries) {
    const [before] = get.all(key) as { value: string }[];
    sum = (sum - checksumOf(key, before?.value) + checksumOf(key, text)) | 0;
    if (text === undefined) remove.run(key);
    else put.run(key, text);
  }
  writeSum(database, sum);
  return sum;
}

function writeSum(database: Database, sum: number): void {
  database.exec("CREATE TABLE IF NOT EXISTS checksum (sum INTEGER NOT NULL)");
  database.prepare("INSERT OR REPLACE INTO checksum (rowid, sum) VALUES (1, ?)").run(sum);
}

/** Returns an entry's checksum. Hints are excluded, because the device can work without a damaged hint. */
function checksumOf(key: string, text: string | undefined): number {
  return text === undefined || String(key).startsWith(HINT_PREFIX) ? 0 : crc32(`${key} ${text}`);
}

/** Resolves the symbolic links in a name, even if the target does not exist yet. */
function targetOf(name: string): string {
  if (fs.statSync(name, { throwIfNoEntry: false }) !== undefined) return fs.realpathSync(name);
  const isLink = fs.lstatSync(name, { throwIfNoEntry: false }) !== undefined;
  return isLink ? targetOf(resolve(dirname(name), fs.readlinkSync(name))) : resolve(name);
}

function syncFolder(folder: string): void {
  // Windows cannot open a folder.
  if (process.platform === "win32") return;
  const descriptor = fs.openSync(folder, "r");
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

/**
 * True if the disk has no free blocks or inodes. If SQLite has no room for its own files, it reports only an I/O error
 * or a file that it cannot open.
 */
function isDiskFull(path: string): boolean {
  try {
    const { bavail, files, ffree } = fs.statfsSync(dirname(path));
    return bavail === 0 || (files > 0 && ffree === 0);
  } catch {
    return false;
  }
}
