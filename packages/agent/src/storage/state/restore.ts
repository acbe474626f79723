import { copyFileSync, existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { bytesFromBase64url, isTombstone, type PeerBody, type SignedRecord } from "@arctic/core";
import { isFollower } from "@arctic/core/access";
import {
  checkOwnDirectory,
  checkSecretFile,
  createEmptySecretFile,
  prepareStateDir,
  removeFile,
  renameFile,
  replaceSecretFile,
  syncFile,
} from "../../base/host/secret-file.ts";
import { checkIntegrity, lockFor } from "../store/database-file.ts";
import { migrate } from "../store/migrations.ts";
import { metadataOf } from "../store/sqlite-store.ts";
import type { LocalMetadata } from "../store/store.ts";
import { databasePath, peerKeyPath, tlsPath } from "./agent-files.ts";
import { BACKUP_TABLE } from "./backup.ts";
import { commitPeerKey, preparePeerKey } from "./peer-key.ts";

/**
 * Restores a backup's identity and state into a state directory without a peer. The backup may be old: when the peer
 * starts, it first fetches its newer records from its neighbours. Returns a sentence for the operator. Throws an Error
 * that says what is wrong. Nothing is overwritten.
 */
export function restore(file: string, stateDir: string): string {
  if (!existsSync(file)) throw new Error(`${file} does not exist`);
  checkSecretFile(file);
  prepareStateDir(stateDir);
  checkOwnDirectory(stateDir);
  const lock = lockFor(databasePath(stateDir));
  const made = `${databasePath(stateDir)}.restored`;
  try {
    refusePeer(stateDir);
    removeFile(made);
    createEmptySecretFile(made);
    copyFileSync(file, made);
    const contents = extractFiles(made, file);
    syncFile(made);
    putInPlace(stateDir, made, contents);
    const holds = `${stateDir} holds the peer ${contents.peer} as of ${contents.madeAt}`;
    if (!contents.isAlone) return `${holds}: start the agent, and it gets its later changes back from its peers`;
    return `${holds}.\nWarning: the backup's cluster has no second peer, so removals since then cannot be preserved. When you start the agent, deleted devices and rules and revoked credentials work again. Remove them again at once, and then run: arctic conflicts dismiss lost-removals`;
  } finally {
    removeFile(made);
    lock.close();
  }
}

interface BackupContents {
  readonly peer: string;
  readonly madeAt: string;
  /** True if the backup knows no other agent, which could return later changes. */
  readonly isAlone: boolean;
  readonly secretKey: Uint8Array;
  readonly tls: string | undefined;
}

/** Throws if the state directory contains a peer. Overwriting its key would lose that peer. */
function refusePeer(stateDir: string): void {
  const isFree = !existsSync(peerKeyPath(stateDir)) && isWithoutPeer(databasePath(stateDir));
  if (isFree) return;
  throw new Error(
    `${stateDir} already contains a peer or a damaged database, and restore overwrites nothing: move it away first (mv ${stateDir} ${stateDir}.old)`,
  );
}

/** Whether the database is missing, or is the empty database of an agent that was never bootstrapped. */
function isWithoutPeer(path: string): boolean {
  if (!existsSync(path)) return true;
  try {
    const database = new DatabaseSync(path);
    try {
      return metadataOf(database) === undefined;
    } finally {
      database.close();
    }
  } catch {
    return false;
  }
}

/** Removes the table of files from the copy and returns its content. The copy is then a normal database of this version. */
function extractFiles(path: string, file: string): BackupContents {
  const database = new DatabaseSync(path);
  try {
    checkIntegrity(database, file);
    const hasTable = database.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(BACKUP_TABLE) !== undefined;
    if (!hasTable) throw new Error(`${file} is not a backup of arctic-agent`);
    migrate(database, file);
    const text = (name: string) =>
      database.prepare(`SELECT content FROM ${BACKUP_TABLE} WHERE name = ?`).get(name)?.content;
    const secretKey = bytesFromBase64url(String(text("peer.key")));
    const metadata = metadataOf(database);
    if (metadata === undefined || secretKey?.length !== 32) throw new Error(`${file} contains no peer`);
    const tls = text("tls.pem");
    const contents = {
      peer: metadata.peer_id,
      madeAt: String(text("made_at")),
      isAlone: !hasOtherAgent(database, metadata.peer_id),
      secretKey,
      tls: tls === undefined ? undefined : String(tls),
    };
    const noted: LocalMetadata = contents.isAlone
      ? { removals_lost_since: contents.madeAt, ...metadata }
      : { ...metadata, awaits_member: true };
    database.prepare("UPDATE fact SET document = ? WHERE name = 'facts'").run(JSON.stringify(noted));
    database.exec(`PRAGMA secure_delete = ON; DROP TABLE ${BACKUP_TABLE}`);
    return contents;
  } finally {
    database.close();
  }
}

function hasOtherAgent(database: DatabaseSync, self: string): boolean {
  const rows = database.prepare("SELECT document FROM record WHERE key LIKE 'peer|%'").all();
  return rows
    .map(({ document }) => JSON.parse(String(document)) as SignedRecord)
    .some((record) => record.owner !== self && !isTombstone(record) && !isFollower(record.body as unknown as PeerBody));
}

/**
 * Moves the files into place in the same order as a bootstrap. If the process is killed, the host has either no peer or
 * a complete peer.
 */
function putInPlace(stateDir: string, made: string, { secretKey, tls }: BackupContents): void {
  const path = databasePath(stateDir);
  preparePeerKey(stateDir, secretKey);
  if (tls !== undefined) replaceSecretFile(tlsPath(stateDir), tls);
  for (const suffix of ["-wal", "-shm"]) removeFile(`${path}${suffix}`);
  renameFile(made, path);
  commitPeerKey(stateDir);
}
