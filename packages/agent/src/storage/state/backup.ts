import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { type Millis, type PeerId, rfc3339FromMs } from "@arctic/core";
import { asOwner } from "../../base/host/owner.ts";
import {
  checkOwnDirectory,
  createSecretFile,
  readSecretFile,
  removeFile,
  renameFile,
} from "../../base/host/secret-file.ts";
import { checkIntegrity, UnusableDatabase } from "../store/database-file.ts";
import { loadFrom, metadataOf } from "../store/sqlite-store.ts";
import type { Snapshot } from "../store/store.ts";
import { databasePath } from "./agent-files.ts";
import { bytesFromBackup, OTHER_DATABASES, TEXT_FILES, withPrivateFile } from "./backup-file.ts";
import { readHostFiles } from "./host-files.ts";

/**
 * Writes a snapshot of the peer's identity and state, and of the files at `hostPaths`, into one new file (0600). The agent
 * may keep running. Returns a report for the operator. Throws an Error that says what is wrong, and then leaves no file.
 */
export function backUp(stateDir: string, file: string, now: Millis, hostPaths: readonly string[] = []): string {
  if (!existsSync(databasePath(stateDir)))
    throw new Error(`${stateDir} is not the state directory of an agent: set ARCTIC_STATE_DIR to the right one`);
  if (existsSync(file)) throw new Error(`${file} already exists: choose another name for the backup`);
  if (!existsSync(dirname(file))) throw new Error(`the folder ${dirname(file)} does not exist: create it first`);
  const owner = statSync(stateDir);
  const { peer, ...state } = asOwner(owner, () => readState(stateDir));
  const hostFiles = readHostFiles(hostPaths, owner);
  const madeAt = rfc3339FromMs(now);
  const partial = `${file}.partial`;
  removeFile(partial);
  createSecretFile(partial, bytesFromBackup({ ...state, madeAt, hostFiles }));
  renameFile(partial, file);
  return [
    `${file} holds the peer ${peer} as of ${madeAt}, including its private key: keep it off this host, and as safe as the host`,
    ...hostFiles.map(({ path }) => `It includes ${path}`),
  ].join("\n");
}

function readState(stateDir: string): { peer: PeerId; database: Buffer; stateFiles: Map<string, Buffer> } {
  checkOwnDirectory(stateDir);
  const database = copyDatabase(databasePath(stateDir));
  const stateFiles = new Map<string, Buffer>();
  for (const name of TEXT_FILES) {
    const text = readSecretFile(join(stateDir, name));
    if (text !== undefined) stateFiles.set(name, Buffer.from(text));
  }
  for (const name of OTHER_DATABASES)
    if (existsSync(join(stateDir, name))) stateFiles.set(name, copyExpendable(join(stateDir, name)));
  const peer = peerIn(stateDir);
  if (peer === undefined || !stateFiles.has("peer.key"))
    throw new Error(`the agent in ${stateDir} is not bootstrapped: there is nothing to back up yet`);
  return { peer, database, stateFiles };
}

/** Returns `undefined` if the agent was never bootstrapped. Throws if the database is missing or damaged. */
export function peerIn(stateDir: string): PeerId | undefined {
  return reading(databasePath(stateDir), (database) => metadataOf(database)?.peer_id);
}

/** Reads a state without changing it. Throws if the database is missing or damaged. */
export function snapshotIn(stateDir: string): Snapshot {
  const path = databasePath(stateDir);
  return reading(path, (database) => loadFrom(database, path));
}

function copyExpendable(source: string): Buffer {
  try {
    return copyDatabase(source);
  } catch (error) {
    if (!(error instanceof UnusableDatabase)) throw error;
    throw new Error(`${source} is damaged: restart the agent, which sets that file aside, and try again`);
  }
}

/** Copies the database in one read transaction, so the agent may write meanwhile. */
function copyDatabase(source: string): Buffer {
  return withPrivateFile((target) => {
    reading(source, (database) => {
      checkIntegrity(database, source);
      database.prepare("VACUUM INTO ?").run(target);
    });
    return readFileSync(target);
  });
}

function reading<T>(path: string, read: (database: DatabaseSync) => T): T {
  const database = new DatabaseSync(path, { readOnly: true });
  try {
    database.exec("PRAGMA busy_timeout = 5000");
    return read(database);
  } finally {
    database.close();
  }
}
