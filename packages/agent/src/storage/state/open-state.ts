import { existsSync } from "node:fs";
import type { Crypto, Identity } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { TlsIdentity } from "@arctic/dataplane";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import { prepareStateDir, replaceSecretFile } from "../../base/host/secret-file.ts";
import { incompleteError, isDiskFull, sizeOf } from "../store/database-file.ts";
import { GuardedStore, type StoreMeters } from "../store/guarded-store.ts";
import { createFileReserve } from "../store/reserve.ts";
import { openSqliteStore } from "../store/sqlite-store.ts";
import type { LocalMetadata, StoredOutcome } from "../store/store.ts";
import { databasePath, peerKeyPath, recoveryTokenPath, reservePath } from "./agent-files.ts";
import { loadIdentity } from "./peer-key.ts";
import { applyStagedState } from "./staged-state.ts";
import { loadTlsIdentity } from "./tls-files.ts";

/** An agent's state on disk. */
export interface AgentState {
  readonly store: GuardedStore;
  /** `metadata` and `identity` are absent on a host that was never bootstrapped. */
  readonly metadata: LocalMetadata | undefined;
  readonly identity: Identity | undefined;
  readonly tls: TlsIdentity;
  /** Outcomes of requests from before the agent started. */
  readonly outcomes: readonly StoredOutcome[];
}

/**
 * Opens the state directory, even on a full disk. `names` are the host's names. Throws an Error that says what is wrong
 * and what to do.
 */
export function openState(...parts: Parameters<typeof openFiles>): AgentState {
  try {
    return openFiles(...parts);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    throw new Error(`the disk of ${parts[0]} is full, and nothing is lost: free 2 MB there, and start the agent again`);
  }
}

function openFiles(
  stateDir: string,
  recoveryToken: string,
  names: readonly string[],
  dependencies: { readonly clock: Clock; readonly crypto: Crypto; readonly log: Log; readonly meters: StoreMeters },
): AgentState {
  const { clock, crypto, log, meters } = dependencies;
  prepareStateDir(stateDir);
  applyStagedState(stateDir);
  if (sizeOf(databasePath(stateDir)) === 0 && existsSync(peerKeyPath(stateDir)))
    throw incompleteError(databasePath(stateDir), peerKeyPath(stateDir));
  // Release the reserve, because startup may need its space on a full disk. The guarded store fills it again.
  const reserve = createFileReserve(reservePath(stateDir), crypto.randomBytes);
  reserve.release();
  const tls = loadTlsIdentity(stateDir, names, log);
  const store = openSqliteStore(databasePath(stateDir));
  try {
    const stored = store.load();
    const identity = loadIdentity(stateDir, stored.metadata, crypto);
    if (identity !== undefined && stored.license === undefined)
      throw new Error(`${databasePath(stateDir)} contains a peer but no license: restore it from a backup`);
    writeRecoveryToken(stateDir, recoveryToken, log);
    const guarded = new GuardedStore({ store, reserve, clock, log, meters, stored });
    const { metadata, outcomes } = stored;
    return { store: guarded, metadata, identity, tls, outcomes };
  } catch (error) {
    store.close();
    throw error;
  }
}

/** Writes the recovery token. If that fails, the agent runs without one, because carrying traffic matters more. */
function writeRecoveryToken(stateDir: string, token: string, log: Log): void {
  const path = recoveryTokenPath(stateDir);
  try {
    replaceSecretFile(path, token);
  } catch (error) {
    log.error("recovery_token.not_written", { path, reason: messageOf(error) });
  }
}
