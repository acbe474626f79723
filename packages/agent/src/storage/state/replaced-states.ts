/** Reads the states that restores have replaced. They know what was closed after the backup. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ClusterId, PeerId } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../../base/host/log.ts";
import type { Snapshot } from "../store/store.ts";
import { databasePath, restoreMarkPath } from "./agent-files.ts";
import { snapshotIn } from "./backup.ts";
import { replacedPath } from "./staged-state.ts";

/**
 * Returns the readable states of this peer in this cluster, newest first. The list ends with the first state that was not
 * on hold, because that state already includes the states before it.
 */
export function readReplacedStates(stateDir: string, peer: PeerId, cluster: ClusterId, log: Log): Snapshot[] {
  const states: Snapshot[] = [];
  for (const folder of foldersIn(replacedPath(stateDir))) {
    try {
      const state = snapshotIn(folder);
      if (state.metadata?.peer_id !== peer || (state.flags.cluster ?? state.metadata.cluster_id) !== cluster) continue;
      states.push(state);
      if (!existsSync(restoreMarkPath(folder))) break;
    } catch (error) {
      log.warn("storage.replaced_state_unreadable", { path: folder, reason: messageOf(error) });
    }
  }
  return states;
}

/** Returns the folders that have a database, starting with the database that was written last. */
function foldersIn(parent: string): string[] {
  if (!existsSync(parent)) return [];
  const writtenAt = (folder: string): number => statSync(databasePath(folder)).mtimeMs;
  return readdirSync(parent)
    .map((name) => join(parent, name))
    .filter((folder) => existsSync(databasePath(folder)))
    .sort((a, b) => writtenAt(b) - writtenAt(a));
}
