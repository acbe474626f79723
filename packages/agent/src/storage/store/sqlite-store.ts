import type { DatabaseSync } from "node:sqlite";
import {
  complaintOfLicense,
  isJsonObject,
  type License,
  type NodeFlags,
  type PeerBookEntry,
  parseJson,
  recordKey,
  type SignedRecord,
} from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import {
  isSqliteError,
  lockFor,
  openDatabaseFile,
  openWriteAheadLog,
  storeErrorFrom,
  type WriteAheadLog,
} from "./database-file.ts";
import { type Migration, schemaVersionOf } from "./migrations.ts";
import {
  type LocalMetadata,
  localMetadataSchema,
  type Snapshot,
  type Store,
  type StoreChange,
  type StoredOutcome,
} from "./store.ts";

/**
 * Opens or creates the database at the path. Throws an Error that says what to do if the file is damaged, was written by a
 * newer agent, or is in use by another process.
 */
export function openSqliteStore(path: string, migrations?: readonly Migration[]): Store {
  const lock = lockFor(path);
  try {
    const database = openDatabaseFile(path, migrations);
    const log = openWriteAheadLog(path);
    return storeOver(database, path, log, () => {
      log.close();
      database.close();
      lock.close();
    });
  } catch (error) {
    lock.close();
    throw error;
  }
}

function storeOver(database: DatabaseSync, path: string, log: WriteAheadLog, close: () => void): Store {
  const putRecord = database.prepare(
    "INSERT INTO record (key, document) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET document = excluded.document",
  );
  const dropRecord = database.prepare("DELETE FROM record WHERE key = ?");
  const putEntry = database.prepare(
    "INSERT INTO book VALUES (?, ?) ON CONFLICT (peer) DO UPDATE SET document = excluded.document",
  );
  const putFact = database.prepare(
    "INSERT INTO fact VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET document = excluded.document",
  );
  const putOutcome = database.prepare("INSERT OR REPLACE INTO outcome VALUES (?, ?, ?, ?)");
  const forgetOutcome = database.prepare("DELETE FROM outcome WHERE key = ?");

  const inTransaction = (work: () => void) => {
    try {
      database.exec("BEGIN IMMEDIATE");
      work();
      database.exec("COMMIT");
    } catch (error) {
      if (database.isTransaction) database.exec("ROLLBACK");
      throw isSqliteError(error) ? storeErrorFrom(error) : error;
    }
  };

  const write = (change: StoreChange) =>
    inTransaction(() => {
      for (const key of change.drop ?? []) dropRecord.run(key);
      for (const record of change.records ?? []) putRecord.run(recordKey(record), JSON.stringify(record));
      for (const entry of change.book ?? []) putEntry.run(entry.peer, JSON.stringify(entry));
      for (const key of change.forget ?? []) forgetOutcome.run(key);
      for (const { key, digest, at, answer } of change.outcomes ?? []) putOutcome.run(key, digest, at, answer ?? null);
      if (change.metadata !== undefined) putFact.run("facts", JSON.stringify(change.metadata));
      if (change.license !== undefined) putFact.run("license", JSON.stringify(change.license));
      if (change.flags !== undefined) putFact.run("flags", JSON.stringify(change.flags));
    });

  /** Checkpoints the log into the database file, so that a copy of that file alone holds all acknowledged writes. */
  const checkpoint = () => {
    try {
      database.exec("PRAGMA wal_checkpoint(PASSIVE)");
    } catch (error) {
      // Ignore the error: the change is safe in the log, and the next write reports the disk's fault.
      if (!isSqliteError(error)) throw error;
    }
  };

  return {
    refusal: undefined,
    load: () => loadFrom(database, path),
    commit(change: StoreChange) {
      write(change);
      log.sync();
      if (change.records !== undefined || change.metadata !== undefined) checkpoint();
    },
    write,
    flush: () => log.synced(),
    probe() {
      inTransaction(() => putFact.run("probe", "{}"));
      log.sync();
    },
    close,
  };
}

/** The stored metadata, or `undefined` if the host was never bootstrapped. Throws if the file is not an agent's database. */
export function metadataOf(database: DatabaseSync): LocalMetadata | undefined {
  if (schemaVersionOf(database) === 0) return undefined;
  return localMetadataSchema.optional().parse(factIn(database, "facts"));
}

function factIn(database: DatabaseSync, name: string): unknown {
  const row = database.prepare("SELECT document FROM fact WHERE name = ?").get(name);
  return row === undefined ? undefined : parseJson(String(row.document));
}

/** Reads the whole state. Throws an Error that names `path` if the database is damaged. */
export function loadFrom(database: DatabaseSync, path: string): Snapshot {
  const documents = (sql: string) =>
    database
      .prepare(sql)
      .all()
      .map((row): unknown => JSON.parse(String(row.document)));
  try {
    const flags = factIn(database, "flags");
    return {
      metadata: metadataOf(database),
      license: licenseFrom(factIn(database, "license")),
      // The agent parsed and verified these records before it stored them, and only its user can write the file. So the
      // faster `JSON.parse` is enough here.
      records: documents("SELECT document FROM record ORDER BY key") as unknown as SignedRecord[],
      book: documents("SELECT document FROM book ORDER BY peer") as unknown as PeerBookEntry[],
      flags: isJsonObject(flags) ? (flags as NodeFlags) : {},
      outcomes: database.prepare("SELECT * FROM outcome ORDER BY at").all().map(outcomeFrom),
    };
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`${path} is damaged, or was not written by arctic-agent (${reason}): restore it from a backup`);
  }
}

function outcomeFrom({ key, digest, at, answer }: Readonly<Record<string, unknown>>): StoredOutcome {
  const outcome = { key: String(key), digest: String(digest), at: Number(at) };
  return answer === null ? outcome : { ...outcome, answer: String(answer) };
}

function licenseFrom(document: unknown): License | undefined {
  if (document === undefined) return undefined;
  const complaint = complaintOfLicense(document);
  if (complaint !== undefined) throw new Error(`the stored license is damaged: ${complaint}`);
  return document as License;
}
