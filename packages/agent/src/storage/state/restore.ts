import { chownSync, existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { asOwner, isRoot, type Owner } from "../../base/host/owner.ts";
import { ownerNamed } from "../../base/host/programs.ts";
import { checkOwnDirectory, createSecretFile, prepareStateDir } from "../../base/host/secret-file.ts";
import { DatabaseInUse } from "../store/database-file.ts";
import { databasePath } from "./agent-files.ts";
import { peerIn } from "./backup.ts";
import { backupFromBytes, type OpenedBackup } from "./backup-file.ts";
import { BESIDE, type RestoredHostFiles, restoreHostFiles } from "./host-files.ts";
import { readRestoreMark, writeRestoreMark } from "./restore-mark.ts";
import { applyStagedState, replacedPath, stageState } from "./staged-state.ts";

/** The state directory of the packages, which belongs to the user `arctic`. */
const PACKAGE_STATE_DIR = "/var/lib/arctic/agent";

/**
 * Restores a backup. The replaced state is kept, and the restored peer starts on hold. If an agent runs, the state
 * remains staged until that agent has restarted. Returns a report for the operator. Throws an Error that says what is wrong.
 * @param onHostFiles is called when the host's files are back. It returns the state directory that the settings then name.
 */
export function restore(
  file: string,
  presentStateDir: string,
  onHostFiles: (written: readonly string[]) => string = () => presentStateDir,
): string {
  const backup = readBackup(file);
  const agent = ownerOf(presentStateDir);
  asOwner(agent, () => refuseOtherPeer(presentStateDir, backup));
  const hostFiles = restoreHostFiles(isRoot() ? backup.hostFiles : [], agent);
  const stateDir = onHostFiles(hostFiles.written);
  if (!existsSync(stateDir)) makeStateDir(stateDir, agent);
  asOwner(statSync(stateDir), () => {
    prepareStateDir(stateDir);
    checkOwnDirectory(stateDir);
    applyUnlessRunning(stateDir);
    refuseOtherPeer(stateDir, backup);
    stageState(stateDir, (folder) => writeState(folder, backup));
    applyUnlessRunning(stateDir);
  });
  return reportOf(backup, stateDir, hostFiles);
}

function readBackup(file: string): OpenedBackup {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined) throw new Error(`${file} does not exist`);
  if (!found.isFile()) throw new Error(`${file} is not a regular file`);
  if ((found.mode & 0o077) !== 0) throw new Error(`other users can read ${file}: run chmod 600 ${file}`);
  const backup = backupFromBytes(readFileSync(file), file);
  // Whoever can write the backup chooses these files, and could become root through them.
  if (isRoot() && found.uid !== 0 && backup.hostFiles.length > 0)
    throw new Error(`${file} holds root's files, but belongs to another user: if you trust it, run chown root ${file}`);
  return backup;
}

function ownerOf(stateDir: string): Owner {
  const own = { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };
  const found = statSync(stateDir, { throwIfNoEntry: false });
  return found ?? (stateDir === PACKAGE_STATE_DIR ? ownerNamed("arctic") : undefined) ?? own;
}

function makeStateDir(stateDir: string, { uid, gid }: Owner): void {
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  if (isRoot()) chownSync(stateDir, uid, gid);
}

/** The wrong file would take this host out of its cluster, and clone another host. */
function refuseOtherPeer(stateDir: string, backup: OpenedBackup): void {
  let present: string | undefined;
  try {
    present = peerIn(stateDir);
  } catch {
    // A missing or damaged database is the usual reason for a restore.
  }
  if (present === undefined || present === backup.peer) return;
  throw new Error(
    `${stateDir} contains the peer ${present}, but the backup is of ${backup.peer}. To replace that peer, stop the agent and move its state away first (mv ${stateDir} ${stateDir}.old)`,
  );
}

function writeState(folder: string, { database, stateFiles, madeAt, otherPeers }: OpenedBackup): void {
  createSecretFile(databasePath(folder), database);
  for (const [name, content] of stateFiles) createSecretFile(join(folder, name), content);
  // The backup of a peer that was on hold is as old as the backup before it.
  if (readRestoreMark(folder) === undefined) writeRestoreMark(folder, { made_at: madeAt, peers: otherPeers });
}

function applyUnlessRunning(stateDir: string): void {
  try {
    applyStagedState(stateDir);
  } catch (error) {
    if (!(error instanceof DatabaseInUse)) throw error;
  }
}

function reportOf(backup: OpenedBackup, stateDir: string, { written, kept }: RestoredHostFiles): string {
  const skipped = isRoot() ? [] : backup.hostFiles;
  return [
    `Restored the peer ${backup.peer} as of ${backup.madeAt} into ${stateDir}. Any earlier state is kept in ${replacedPath(stateDir)}.`,
    "If the agent can read that state, it takes over the changes made since the backup, so that removed access stays removed.",
    ...written.map((path) => `Restored ${path}`),
    ...kept.map((path) => `Kept this host's ${path}. The backup's version is ${path}${BESIDE}`),
    ...skipped.map(({ path }) => `Skipped ${path}, which only root can restore`),
    "The backup does not know what was deleted or revoked since. So this host admits no device, traffic or credential until " +
      "a member has returned the later changes. If no member can, run as root on this host: arctic status",
  ].join("\n");
}
