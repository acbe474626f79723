/**
 * The refresh tokens of hq's people, from a provider that accepts each token only once. A real provider would refuse
 * renewals on virtual time, so this model answers in its place.
 */
import { rmSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { Log } from "../../packages/agent/src/base/host/log.ts";
import type { ProviderClient } from "../../packages/agent/src/peer/sign-in-control.ts";
import { SecretStore } from "../../packages/agent/src/sign-in/people/secret-store.ts";
import { Provider } from "../../packages/agent/src/sign-in/provider/provider.ts";
import { signInPath } from "../../packages/agent/src/storage/state/agent-files.ts";

const SYNCHRONOUS_FULL = 2;
const NO_LOG: Log = { debug() {}, info() {}, warn() {}, error() {} };

const spent = new Set<string>();
let reused: string | undefined;
let issued = 0;

Provider.prototype.renew = async (_delegation, token, onRotated) => {
  if (spent.has(token)) reused = token;
  spent.add(token);
  issued += 1;
  onRotated(`token ${issued}`);
  return undefined;
};

const connectionByPath = new Map<string | null, DatabaseSync>();
const { exec } = DatabaseSync.prototype;
DatabaseSync.prototype.exec = function (this: DatabaseSync, sql) {
  connectionByPath.set(this.location(), this);
  exec.call(this, sql);
};

/** Writes each person's first token into the state of a stopped gateway. */
export function issueTokens(stateDir: string, client: ProviderClient, ids: readonly string[], endsAt: number): void {
  const store = new SecretStore(signInPath(stateDir), NO_LOG);
  store.use(client);
  for (const id of ids) store.put(id, { refreshToken: `first token of ${id}`, renewedAt: Date.now(), endsAt });
  store.close();
}

export function forgetSpentTokens(): void {
  spent.clear();
  reused = undefined;
}

/** A token that a gateway has sent a second time. The provider would lock its person out. */
export const reusedToken = (): string | undefined => reused;

/**
 * Removes from a copy of a running gateway's state the tokens that a power cut may lose. SQLite syncs the write-ahead log at
 * each commit only with `synchronous = FULL` (https://www.sqlite.org/pragma.html#pragma_synchronous).
 */
export function loseUnsyncedTokens(stateDir: string, copy: string): void {
  const connection = connectionByPath.get(signInPath(stateDir));
  if (connection?.isOpen !== true) return;
  const isSynced = Number(connection.prepare("PRAGMA synchronous").get()?.synchronous) >= SYNCHRONOUS_FULL;
  if (!isSynced) for (const suffix of ["-wal", "-shm"]) rmSync(signInPath(copy) + suffix, { force: true });
}
