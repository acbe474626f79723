/**
 * Replaces the files of a state directory, so that a kill at any moment loses neither the old state nor the new one. The
 * directory may be a mount point, so its files move one by one. The name of the new state's folder records the progress:
 * `restore.partial` while it is written, `restore.staged` while the old files move aside, and `restore.moving` while
 * the new files move in.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../base/host/clock.ts";
import { renameFile, syncDirectory } from "../../base/host/secret-file.ts";
import { lockFor } from "../store/database-file.ts";
import { databasePath } from "./agent-files.ts";

/** Holds a folder for each state that a restore has replaced. */
export const replacedPath = (stateDir: string): string => join(stateDir, "replaced");

const stagedPath = (stateDir: string): string => join(stateDir, "restore.staged");
const movingPath = (stateDir: string): string => join(stateDir, "restore.moving");
const outgoingPath = (stateDir: string): string => join(replacedPath(stateDir), "partial");

/** The lock, the measurements and the folders of this procedure stay in place. */
const STAYING = /^(arctic\.sqlite\.lock|link-history\.|restore\.|replaced$)/;

/** Commits a new state, which `write` puts into the given folder. It takes effect with {@link applyStagedState}. */
export function stageState(stateDir: string, write: (folder: string) => void): void {
  if (hasStagedState(stateDir))
    throw new Error(`an earlier restore waits for the agent in ${stateDir}: restart the agent, then try again`);
  const partial = join(stateDir, "restore.partial");
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { mode: 0o700 });
  try {
    write(partial);
    renameFile(partial, stagedPath(stateDir));
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
}

export function hasStagedState(stateDir: string): boolean {
  return existsSync(stagedPath(stateDir)) || existsSync(movingPath(stateDir));
}

/** Puts a staged state in place, or finishes an interrupted attempt. Throws DatabaseInUse while an agent runs. */
export function applyStagedState(stateDir: string): void {
  if (!hasStagedState(stateDir)) return;
  const lock = lockFor(databasePath(stateDir));
  try {
    if (existsSync(stagedPath(stateDir))) {
      moveOldFilesAside(stateDir);
      renameFile(stagedPath(stateDir), movingPath(stateDir));
    }
    if (!existsSync(movingPath(stateDir))) return;
    moveFiles(movingPath(stateDir), stateDir);
    rmdirSync(movingPath(stateDir));
  } finally {
    lock.close();
  }
}

function moveOldFilesAside(stateDir: string): void {
  const outgoing = outgoingPath(stateDir);
  if (movableIn(stateDir).length === 0 && !existsSync(outgoing)) return;
  mkdirSync(outgoing, { recursive: true, mode: 0o700 });
  moveFiles(stateDir, outgoing);
  const day = new Date(systemClock.now()).toISOString().slice(0, 10);
  renameFile(outgoing, mkdtempSync(join(replacedPath(stateDir), `${day}-`)));
}

function moveFiles(from: string, to: string): void {
  for (const name of movableIn(from)) renameSync(join(from, name), join(to, name));
  syncDirectory(to);
  syncDirectory(from);
}

function movableIn(folder: string): string[] {
  return readdirSync(folder).filter((name) => !STAYING.test(name) && name !== "lost+found");
}
