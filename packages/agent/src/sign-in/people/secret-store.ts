/** A gateway's client secrets, refresh tokens and renewal times. They are in a private SQLite file. */
import { existsSync } from "node:fs";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import type { Log } from "../../base/host/log.ts";
import type { ProviderClient } from "../../peer/sign-in-control.ts";
import { openExpendableDatabase } from "../../storage/state/expendable-database.ts";
import type { Migration } from "../../storage/store/migrations.ts";
import type { Renewal } from "./leases.ts";

const MIGRATIONS: readonly Migration[] = [
  {
    to: 1,
    sql: `
      CREATE TABLE schema_version (version INTEGER NOT NULL) STRICT;
      INSERT INTO schema_version VALUES (0);
      CREATE TABLE client (
        issuer TEXT NOT NULL,
        client_id TEXT NOT NULL,
        secret TEXT,
        is_in_use INTEGER NOT NULL DEFAULT 0,
        PRIMARY KEY (issuer, client_id)
      ) STRICT;
      CREATE TABLE renewal (
        person TEXT PRIMARY KEY,
        refresh_token TEXT,
        renewed_at INTEGER NOT NULL,
        ends_at INTEGER NOT NULL
      ) STRICT;
    `,
  },
  { to: 2, sql: "ALTER TABLE renewal ADD signed_in_at INTEGER; UPDATE renewal SET signed_in_at = renewed_at" },
];
const IF_LOST = "the client's secret must be set again, and people must sign in again before their leases end";

/** The file is created at the first write. Methods throw if the disk fails. A write that has returned is on the disk, except for {@link extend}. */
export class SecretStore {
  readonly #path: string;
  readonly #log: Log;
  readonly #renewals = new Map<string, Renewal>();
  /** The people whose renewal is newer in memory than in the file. */
  readonly #unsaved = new Set<string>();
  #database: DatabaseSync | undefined;
  #putRenewals: StatementSync | undefined;

  constructor(path: string, log: Log) {
    this.#path = path;
    this.#log = log;
  }

  /** By person. They belong to the client of the last {@link use}. */
  get renewals(): ReadonlyMap<string, Renewal> {
    return this.#renewals;
  }

  secretOf({ issuer, client_id }: ProviderClient): string | undefined {
    if (!existsSync(this.#path)) return undefined;
    const select = this.#open().prepare("SELECT secret FROM client WHERE issuer = ? AND client_id = ?");
    return (select.get(issuer, client_id)?.secret as string | null | undefined) ?? undefined;
  }

  setSecret({ issuer, client_id }: ProviderClient, secret: string | undefined): void {
    this.#open()
      .prepare("INSERT INTO client VALUES (?, ?, ?, 0) ON CONFLICT DO UPDATE SET secret = excluded.secret")
      .run(issuer, client_id, secret ?? null);
    this.#checkpoint();
  }

  /** Marks the client as the delegation's. If another client was in use, erases its secret and all tokens. */
  use(client: ProviderClient | undefined): void {
    if (client === undefined && !existsSync(this.#path)) return;
    const database = this.#open();
    const key = [client?.issuer ?? "", client?.client_id ?? ""];
    const isSame = database
      .prepare("SELECT 1 FROM client WHERE is_in_use AND issuer = ? AND client_id = ?")
      .get(...key);
    if (isSame === undefined) {
      database.exec("DELETE FROM renewal; DELETE FROM client WHERE is_in_use");
      if (client !== undefined)
        database
          .prepare("INSERT INTO client VALUES (?, ?, NULL, 1) ON CONFLICT DO UPDATE SET is_in_use = 1")
          .run(...key);
      this.#checkpoint();
    }
    this.#renewals.clear();
    for (const row of database.prepare("SELECT * FROM renewal").all())
      this.#renewals.set(String(row.person), {
        refreshToken: (row.refresh_token as string | null) ?? undefined,
        signedInAt: Number(row.signed_in_at),
        renewedAt: Number(row.renewed_at),
        endsAt: Number(row.ends_at),
      });
  }

  /** The renewal holds in memory even if the disk fails, because the provider may already have withdrawn the previous token. */
  put(person: string, renewal: Renewal): void {
    this.#renewals.set(person, renewal);
    this.#unsaved.add(person);
    this.flush();
  }

  /** Like {@link put}, but a renewal with the same token waits for {@link flush}. Its loss only causes another renewal. */
  extend(person: string, renewal: Renewal): void {
    const isSameToken = renewal.refreshToken === this.#renewals.get(person)?.refreshToken;
    this.#renewals.set(person, renewal);
    this.#unsaved.add(person);
    if (!isSameToken || renewal.refreshToken === undefined) this.flush();
  }

  flush(): void {
    const rows = [...this.#unsaved].flatMap((person) => {
      const renewal = this.#renewals.get(person);
      if (renewal === undefined) return [];
      const { refreshToken = null, renewedAt, endsAt, signedInAt = renewedAt } = renewal;
      return [[person, refreshToken, ...[renewedAt, endsAt, signedInAt].map(Math.floor)]];
    });
    if (rows.length > 0) {
      this.#putRenewals ??= this.#open().prepare(
        "INSERT OR REPLACE INTO renewal SELECT value->>0, value->>1, value->>2, value->>3, value->>4 FROM json_each(?)",
      );
      this.#putRenewals.run(JSON.stringify(rows));
    }
    this.#unsaved.clear();
  }

  delete(person: string): void {
    this.#open().prepare("DELETE FROM renewal WHERE person = ?").run(person);
    this.#renewals.delete(person);
  }

  close(): void {
    this.#database?.close();
    this.#database = undefined;
    this.#putRenewals = undefined;
  }

  #open(): DatabaseSync {
    if (this.#database !== undefined) return this.#database;
    this.#database = openExpendableDatabase(this.#path, MIGRATIONS, IF_LOST, this.#log);
    // A provider may accept each refresh token only once, so the next token must survive a power cut.
    this.#database.exec("PRAGMA secure_delete = ON; PRAGMA synchronous = FULL");
    return this.#database;
  }

  /** Syncs the file, and empties the write-ahead log, which still has the erased secrets. */
  #checkpoint(): void {
    this.#open().exec("PRAGMA wal_checkpoint(TRUNCATE)");
  }
}
