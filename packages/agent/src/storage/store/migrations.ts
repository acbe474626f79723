import type { DatabaseSync } from "node:sqlite";
import { messageOf } from "@arctic/core/internal/base";

/** Takes the database from the previous schema version to the version `to`. */
export interface Migration {
  readonly to: number;
  readonly sql: string;
}

/** All migrations, in order. Never change a released migration: add a new one. */
export const MIGRATIONS: readonly Migration[] = [
  {
    to: 1,
    sql: `
      CREATE TABLE schema_version (version INTEGER NOT NULL) STRICT;
      INSERT INTO schema_version VALUES (0);
      CREATE TABLE record (
        key TEXT PRIMARY KEY,
        kind TEXT NOT NULL,
        owner TEXT NOT NULL,
        id TEXT NOT NULL,
        version INTEGER NOT NULL,
        document TEXT NOT NULL
      ) STRICT, WITHOUT ROWID;
      CREATE TABLE book (peer TEXT PRIMARY KEY, document TEXT NOT NULL) STRICT, WITHOUT ROWID;
      CREATE TABLE fact (name TEXT PRIMARY KEY, document TEXT NOT NULL) STRICT, WITHOUT ROWID;
    `,
  },
  {
    to: 2,
    sql: `
      CREATE TABLE outcome (
        key TEXT PRIMARY KEY,
        digest TEXT NOT NULL,
        at INTEGER NOT NULL,
        answer TEXT
      ) STRICT, WITHOUT ROWID;
    `,
  },
  {
    // Rows are stored in the order of their arrival, so records that arrive together touch few pages.
    to: 3,
    sql: `
      CREATE TABLE record_as_it_came (
        key TEXT PRIMARY KEY,
        document TEXT NOT NULL,
        kind TEXT AS (document ->> 'kind') VIRTUAL,
        owner TEXT AS (document ->> 'owner') VIRTUAL,
        id TEXT AS (document ->> 'id') VIRTUAL,
        version INTEGER AS (document ->> 'version') VIRTUAL
      ) STRICT;
      INSERT INTO record_as_it_came SELECT key, document FROM record ORDER BY key;
      DROP TABLE record;
      ALTER TABLE record_as_it_came RENAME TO record;
    `,
  },
  {
    // In 0.1, peers signed all decisions, and clients had secrets but no keys. Those decisions are no longer valid.
    // They are kept in the metadata until an operator with an admin's secret founds the cluster again and confirms
    // them.
    to: 4,
    sql: `
      UPDATE fact SET document = json_set(document, '$.before_0_2', json_object(
        'records', json((
          SELECT json_group_array(json_remove(document, '$.key', '$.signature')) FROM record
          WHERE kind IN ('admission', 'revocation', 'credential', 'rotation', 'peer'))),
        'outlived', json(coalesce((SELECT document -> '$.outlivedClusters' FROM fact WHERE name = 'flags'), '{}'))
      )) WHERE name = 'facts';
      UPDATE fact SET document = json_set(document, '$.old_secrets', json((
        SELECT json_group_array(coalesce(
          (SELECT document ->> '$.body.secret_hash' FROM record
            WHERE kind = 'rotation' AND document ->> '$.body.client_id' = client.id ORDER BY version DESC LIMIT 1),
          client.document ->> '$.body.secret_hash'))
        FROM record AS client
        WHERE client.kind = 'credential' AND client.document ->> '$.body.scopes' LIKE '%:admin"%'
          AND client.id NOT IN (SELECT id FROM record WHERE kind = 'revocation')
      ))) WHERE name = 'facts';
      DELETE FROM record WHERE kind IN ('admission', 'revocation', 'credential', 'rotation');
      DELETE FROM fact WHERE name = 'flags';
    `,
  },
];

/** The database's version; 0 for an empty one. */
export function schemaVersionOf(database: DatabaseSync): number {
  const isEmpty = database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'schema_version'").get() === undefined;
  return isEmpty ? 0 : Number(database.prepare("SELECT version FROM schema_version").get()?.version);
}

/**
 * Runs all missing migrations in one transaction. Throws an Error that says what to do if a migration fails, or if a newer
 * agent wrote the database. The database is then unchanged.
 */
export function migrate(database: DatabaseSync, path: string, migrations: readonly Migration[] = MIGRATIONS): void {
  const newest = migrations.at(-1)?.to ?? 0;
  const found = schemaVersionOf(database);
  if (!Number.isSafeInteger(found) || found > newest) {
    throw new Error(
      `${path} has schema version ${found}, and this agent supports versions up to ${newest}: use the agent that wrote it, or a newer one`,
    );
  }
  const due = migrations.filter(({ to }) => to > found);
  if (due.length === 0) return;
  database.exec("BEGIN IMMEDIATE");
  try {
    for (const { to, sql } of due) {
      database.exec(sql);
      database.prepare("UPDATE schema_version SET version = ?").run(to);
    }
    database.exec("COMMIT");
  } catch (error) {
    if (database.isTransaction) database.exec("ROLLBACK");
    const reason = messageOf(error);
    throw new Error(
      `${path} cannot be migrated from schema version ${found} to ${newest} (${reason}) and is unchanged: make room for a second copy of it, or restore it from a backup`,
    );
  }
}
