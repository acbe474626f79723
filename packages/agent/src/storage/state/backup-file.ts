/** The format of a backup: the agent's SQLite database, with one more table that holds the host's other files by name. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { bytesFromBase64url, type PeerId } from "@arctic/core";
import * as z from "zod";
import { checkIntegrity } from "../store/database-file.ts";
import { migrate } from "../store/migrations.ts";
import { metadataOf } from "../store/sqlite-store.ts";
import { type HostFile, hostFileSchema } from "./host-files.ts";

export interface Backup {
  readonly madeAt: string;
  readonly database: Buffer;
  /** The other files of the state directory, by name. */
  readonly stateFiles: ReadonlyMap<string, Buffer>;
  readonly hostFiles: readonly HostFile[];
}

export interface OpenedBackup extends Backup {
  readonly peer: PeerId;
  readonly otherPeers: PeerId[];
}

export const TEXT_FILES = ["peer.key", "tls.pem", "restored.json"];
/** Stored in base64. Backups before 0.9 have none. */
export const OTHER_DATABASES = ["history.sqlite", "sign-in.sqlite"];

const TABLE = "backup";

export function bytesFromBackup({ madeAt, database: bytes, stateFiles, hostFiles }: Backup): Buffer {
  return editDatabase(bytes, (database) => {
    database.exec(`CREATE TABLE ${TABLE} (name TEXT PRIMARY KEY, content TEXT NOT NULL) STRICT`);
    const put = database.prepare(`INSERT INTO ${TABLE} VALUES (?, ?)`);
    put.run("made_at", madeAt);
    for (const [name, content] of stateFiles) put.run(name, content.toString(encodingOf(name)));
    put.run("host_files", JSON.stringify(hostFiles));
  }).bytes;
}

/** Reads a backup of any release, and migrates its database. Throws an Error that names `file` and says what is wrong. */
export function backupFromBytes(bytes: Buffer, file: string): OpenedBackup {
  const edited = editDatabase(bytes, (database) => {
    checkBackup(database, file);
    migrate(database, file);
    const rows = database.prepare(`SELECT name, content FROM ${TABLE}`).all();
    const textByName = new Map(rows.map(({ name, content }) => [String(name), String(content)]));
    const peer = metadataOf(database)?.peer_id;
    if (peer === undefined || bytesFromBase64url(textByName.get("peer.key") ?? "")?.length !== 32)
      throw new Error(`${file} contains no peer`);
    const owners = database.prepare("SELECT owner FROM record WHERE key LIKE 'peer|%' AND owner != ?").all(peer);
    const stateFiles = [...textByName].filter(([name]) => [...TEXT_FILES, ...OTHER_DATABASES].includes(name));
    database.exec(`PRAGMA secure_delete = ON; DROP TABLE ${TABLE}; VACUUM`);
    return {
      peer,
      otherPeers: owners.map(({ owner }) => owner as PeerId),
      madeAt: String(textByName.get("made_at")),
      stateFiles: new Map(stateFiles.map(([name, text]) => [name, Buffer.from(text, encodingOf(name))])),
      hostFiles: z.array(hostFileSchema).parse(JSON.parse(textByName.get("host_files") ?? "[]")),
    };
  });
  return { ...edited.result, database: edited.bytes };
}

function checkBackup(database: DatabaseSync, file: string): void {
  try {
    checkIntegrity(database, file);
  } catch (cause) {
    throw new Error(`${file} is damaged, or is not a backup of arctic-agent: use another backup`, { cause });
  }
  if (database.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(TABLE) === undefined)
    throw new Error(`${file} is not a backup of arctic-agent`);
}

function encodingOf(name: string): BufferEncoding {
  return OTHER_DATABASES.includes(name) ? "base64" : "utf8";
}

function editDatabase<T>(bytes: Buffer, edit: (database: DatabaseSync) => T): { bytes: Buffer; result: T } {
  return withPrivateFile((path) => {
    writeFileSync(path, bytes, { mode: 0o600 });
    const database = new DatabaseSync(path);
    let result: T;
    try {
      result = edit(database);
    } finally {
      database.close();
    }
    return { result, bytes: readFileSync(path) };
  });
}

/** Provides a path in a folder that only this user can open. SQLite opens files by name, so it must not work in a shared folder. */
export function withPrivateFile<T>(use: (path: string) => T): T {
  const folder = mkdtempSync(join(tmpdir(), "arctic-backup-"));
  try {
    return use(join(folder, "copy.sqlite"));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
