import { join } from "node:path";
import type { Log } from "../../base/host/log.ts";
import { renameFile } from "../../base/host/secret-file.ts";

/** The files in an agent's state directory. */
export const databasePath = (stateDir: string): string => join(stateDir, "arctic.sqlite");
export const tlsPath = (stateDir: string): string => join(stateDir, "tls.pem");
export const reservePath = (stateDir: string): string => join(stateDir, "reserve");
export const recoveryTokenPath = (stateDir: string): string => join(stateDir, "recovery.token");
export const ticketsPath = (stateDir: string): string => join(stateDir, "tickets.json");
export const historyPath = (stateDir: string): string => join(stateDir, "history.sqlite");
export const notificationsPath = (stateDir: string): string => join(stateDir, "notifications.json");
export const linkHistoryPath = (stateDir: string): string => join(stateDir, "link-history.sqlite");
export const signInPath = (stateDir: string): string => join(stateDir, "sign-in.sqlite");
export const restoreMarkPath = (stateDir: string): string => join(stateDir, "restored.json");
export const peerKeyPath = (stateDir: string): string => join(stateDir, "peer.key");

/** Renames a damaged file that the agent can run without, and logs the consequence of losing it. */
export function setAside(path: string, consequence: string, log: Log): void {
  renameFile(path, `${path}.damaged`);
  log.error("storage.file_damaged", { path, kept_as: `${path}.damaged`, reason: consequence });
}
