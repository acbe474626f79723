import type { DatabaseSync } from "node:sqlite";
import type { Log } from "../../base/host/log.ts";
import { removeFile } from "../../base/host/secret-file.ts";
import { openDatabaseFile, UnusableDatabase } from "../store/database-file.ts";
import type { Migration } from "../store/migrations.ts";
import { setAside } from "./agent-files.ts";

/**
 * Opens a database that the agent can run without. A damaged file is set aside and replaced by an empty one, and the log names the
 * `consequence`. Throws if the disk fails, or if a newer agent wrote the file.
 */
export function openExpendableDatabase(
  path: string,
  migrations: readonly Migration[],
  consequence: string,
  log: Log,
): DatabaseSync {
  try {
    return openDatabaseFile(path, migrations);
  } catch (error) {
    if (!(error instanceof UnusableDatabase)) throw error;
    for (const ending of ["-wal", "-shm"]) removeFile(path + ending);
    if (error.state === "damaged") setAside(path, consequence, log);
    return openDatabaseFile(path, migrations);
  }
}
