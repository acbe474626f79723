import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { type Millis, rfc3339FromMs } from "@arctic/core";
import {
  checkOwnDirectory,
  createEmptySecretFile,
  readSecretFile,
  removeFile,
  renameFile,
  syncFile,
} from "../../base/host/secret-file.ts";
import { checkIntegrity } from "../store/database-file.ts";
import { metadataOf } from "../store/sqlite-store.ts";
import { databasePath, peerKeyPath, tlsPath } from "./agent-files.ts";

/** The table of a backup that holds the other files of the state directory, by name. */
export const BACKUP_TABLE = "backup";

/**
 * Writes a snapshot of the peer's identity and state into one new file (0600), a SQLite database. The agent may keep
 * running. Returns a sentence for the operator. Throws an Error that says what is wrong, and then leaves no file.
 */
export function backUp(stateDir: string, file: string, now: Millis): string {
  const source = databasePath(stateDir);
  if (!existsSync(source))
    throw new Error(`${stateDir} is not the state directory of an agent: set ARCTIC_STATE_DIR to the right one`);
  if (existsSync(file)) throw new Error(`${file} already exists: choose another name for the backup`);
  checkOwnDirectory(stateDir);
  const partial = `${file}.partial`;
  removeFile(partial);
  createEmptySecretFile(partial);
  try {
    copyDatabase(source, partial);
    const peer = addFiles(partial, stateDir, now);
    syncFile(partial);
    renameFile(partial, file);
    return `${file} holds the peer ${peer} as of ${rfc3339FromMs(now)}, including its private key: keep it as safe as the host`;
  } catch (error) {
    removeFile(partial);
    throw error;
  }
}

/** Copies the database in one read transaction, so the agent may write meanwhile. */
function copyDatabase(source: string, target: string): void {
  const database = new DatabaseSync(source, { readOnly: true });
  try {
    database.exec("PRAGMA busy_timeout = 5000");
    checkIntegrity(database, source);
    database.prepare("VACUUM INTO ?").run(target);
  } finally {
    database.close();
  }
}

function addFiles(path: string, stateDir: string, now: Millis): string {
  const key = readSecretFile(peerKeyPath(stateDir));
  const tls = readSecretFile(tlsPath(stateDir));
  const database = new DatabaseSync(path);
  try {
    const metadata = metadataOf(database);
    if (metadata === undefined || key === undefined)
      throw new Error(`the agent in ${stateDir} is not bootstrapped: there is nothing to back up yet`);
    database.exec(`CREATE TABLE ${BACKUP_TABLE} (name TEXT PRIMARY KEY, content TEXT NOT NULL) STRICT`);
    const put = database.prepare(`INSERT INTO ${BACKUP_TABLE} VALUES (?, ?)`);
    put.run("made_at", rfc3339FromMs(now));
    put.run("peer.key", key);
    if (tls !== undefined) put.run("tls.pem", tls);
    return metadata.peer_id;
  } finally {
    database.close();
  }
}
