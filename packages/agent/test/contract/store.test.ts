import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { recordKey } from "@arctic/core";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { metadataOf, newIdentity, recordOf } from "@arctic/testkit/agents/records.ts";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { MIGRATIONS, migrate } from "../../src/storage/store/migrations.ts";
import { openSqliteStore } from "../../src/storage/store/sqlite-store.ts";
import type { Store } from "../../src/storage/store/store.ts";
import { createMemoryStore } from "../helpers/doubles/memory-store.ts";

interface Case {
  readonly name: string;
  /** Opens the same store again, as a restart would. */
  open(): { store: Store; reopen(): Store; remove(): void };
}

const cases: Case[] = [
  {
    name: "memory store",
    open() {
      const store = createMemoryStore();
      return { store, reopen: () => store, remove: () => undefined };
    },
  },
  {
    name: "sqlite store",
    open() {
      const directory = mkdtempSync(join(tmpdir(), "arctic-store-"));
      const path = join(directory, "arctic.sqlite");
      let store = openSqliteStore(path);
      return {
        store,
        reopen() {
          store.close();
          store = openSqliteStore(path);
          return store;
        },
        remove() {
          store.close();
          rmSync(directory, { recursive: true, force: true });
        },
      };
    },
  },
];

describe.each(cases)("the $name", ({ open }) => {
  let opened: ReturnType<Case["open"]> | undefined;
  afterEach(() => opened?.remove());

  const owner = newIdentity();
  const metadata = metadataOf(owner);
  const service = (name: string) => recordOf(owner, "app.note", name, { text: name });

  it("is empty at first", () => {
    opened = open();
    expect(opened.store.load()).toEqual({
      metadata: undefined,
      license: undefined,
      records: [],
      book: [],
      flags: {},
      outcomes: [],
    });
  });

  it("returns everything after a restart", () => {
    opened = open();
    const authority = createAuthority();
    const license = authority.issue();
    authority.remove();
    const records = [service("one"), service("two")];
    const book = [
      { peer: owner.peerId, provenAddresses: ["192.0.2.1:8080"], reachability: "idle" as const, lastSeenAt: 3 },
    ];
    const outcomes = [
      { key: "cli_A one", digest: "x", at: 1, answer: "{}" },
      { key: "cli_A two", digest: "y", at: 2 },
    ];
    const all = { records, book, metadata, license, flags: { hasLeft: true }, outcomes };
    opened.store.commit({ ...all, outcomes: [...outcomes].reverse() });
    const reopened = opened.reopen();
    expect(reopened.load()).toEqual(all);
    reopened.commit({ forget: ["cli_A one"], outcomes: [{ key: "cli_A two", digest: "y", at: 2, answer: "{}" }] });
    expect(opened.reopen().load().outcomes).toEqual([{ key: "cli_A two", digest: "y", at: 2, answer: "{}" }]);
  });

  it("replaces by key and drops by key", () => {
    opened = open();
    const first = service("one");
    const second = service("two");
    opened.store.commit({ records: [first, second] });
    const newer = recordOf(owner, "app.note", "one", { text: "newer" }, first.version + 1);
    opened.store.commit({ records: [newer], drop: [recordKey(second)] });
    expect(opened.reopen().load().records).toEqual([newer]);
  });

  it("keeps everything that a commit does not mention", () => {
    opened = open();
    opened.store.commit({ metadata, flags: { hasLeft: true } });
    opened.store.commit({ records: [service("one")] });
    const loaded = opened.reopen().load();
    expect(loaded.metadata).toEqual(metadata);
    expect(loaded.flags).toEqual({ hasLeft: true });
  });

  it("returns flushed writes together with commits", async () => {
    opened = open();
    opened.store.write({ records: [service("one")] });
    opened.store.commit({ records: [service("two")] });
    opened.store.write({ flags: { hasLeft: true } });
    await opened.store.flush();
    const loaded = opened.reopen().load();
    expect(loaded.records.map(({ id }) => id)).toEqual(["one", "two"]);
    expect(loaded.flags).toEqual({ hasLeft: true });
  });

  it("is not affected if a caller changes the values afterwards", () => {
    opened = open();
    opened.store.commit({ records: [service("one")] });
    (opened.store.load().records as unknown[]).push("garbage");
    expect(opened.store.load().records).toHaveLength(1);
  });
});

describe("the sqlite store on its file", () => {
  let directory = "";
  let path = "";
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "arctic-store-"));
    path = join(directory, "arctic.sqlite");
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  const fill = () => {
    const store = openSqliteStore(path);
    const owner = newIdentity();
    for (let at = 0; at < 200; at += 1)
      store.commit({ records: [recordOf(owner, "app.note", `note-${at}`, { text: "x".repeat(500) })] });
    store.close();
  };

  it("can be opened by one process only", () => {
    const store = openSqliteStore(path);
    expect(() => openSqliteStore(path)).toThrow(/another agent uses/);
    store.close();
    openSqliteStore(path).close();
  });

  it("is readable only by its owner", () => {
    const store = openSqliteStore(path);
    store.commit({ records: [recordOf(newIdentity(), "app.note", "one", {})] });
    for (const name of readdirSync(directory)) expect(statSync(join(directory, name)).mode & 0o077, name).toBe(0);
    store.close();
  });

  it.each([
    ["its first bytes", 0],
    ["a page in its middle", 4096 * 20],
  ])("is refused with instructions if %s are damaged, and not changed", (_, offset) => {
    fill();
    const descriptor = openSync(path, "r+");
    writeSync(descriptor, Buffer.alloc(3000, 0xa5), 0, 3000, offset);
    closeSync(descriptor);
    const before = readFileSync(path);
    expect(() => openSqliteStore(path)).toThrow(/is damaged .*arctic-agent restore FILE/);
    expect(readFileSync(path).equals(before)).toBe(true);
  });

  it("is refused if it is truncated", () => {
    fill();
    truncateSync(path, 4096 * 10);
    expect(() => openSqliteStore(path)).toThrow(/is damaged/);
  });

  it("is refused if an agent would not write such rows", () => {
    fill();
    const database = new DatabaseSync(path);
    database.exec("INSERT INTO book VALUES ('a peer', '{')");
    database.close();
    const store = openSqliteStore(path);
    expect(() => store.load()).toThrow(/is damaged, or was not written by arctic-agent .* restore it from a backup/);
    store.close();
  });

  it("is refused with instructions if a record's text is damaged", () => {
    fill();
    const bytes = readFileSync(path);
    bytes[bytes.indexOf('"id":"note-7"')] = 0xa5;
    writeFileSync(path, bytes);
    expect(() => openSqliteStore(path)).toThrow(/is damaged .*arctic-agent restore FILE/);
  });

  it("is migrated to the newest schema in one transaction and loses no row", () => {
    fill();
    const next = { to: LATEST + 1, sql: "CREATE TABLE note (text TEXT) STRICT; INSERT INTO note VALUES ('here')" };
    const broken = { to: LATEST + 2, sql: "CREATE TABLE other (text TEXT) STRICT; INSERT INTO nowhere VALUES (1)" };
    expect(() => openSqliteStore(path, [...MIGRATIONS, next, broken])).toThrow(/nowhere/);
    expect(versionIn(path)).toBe(LATEST);
    const store = openSqliteStore(path, [...MIGRATIONS, next]);
    expect(store.load().records).toHaveLength(200);
    store.close();
    expect(versionIn(path)).toBe(LATEST + 1);
  });

  it.each([1, 2])("migrates a file of schema version %i with all its contents", (version) => {
    const owner = newIdentity();
    const records = ["one", "three", "two"].map((id) => recordOf(owner, "app.note", id, { text: id }));
    const entry = { peer: owner.peerId, provenAddresses: [], reachability: "idle" as const };
    const outcome = { key: "cli_A one", digest: "x", at: 1 };
    const old = new DatabaseSync(path);
    migrate(old, path, MIGRATIONS.slice(0, version));
    const put = old.prepare("INSERT INTO record (key, kind, owner, id, version, document) VALUES (?, ?, ?, ?, ?, ?)");
    for (const record of records)
      put.run(recordKey(record), record.kind, record.owner, record.id, record.version, JSON.stringify(record));
    old.prepare("INSERT INTO book VALUES (?, ?)").run(entry.peer, JSON.stringify(entry));
    if (version > 1) old.exec("INSERT INTO outcome VALUES ('cli_A one', 'x', 1, NULL)");
    old.close();

    const store = openSqliteStore(path);
    const later = recordOf(owner, "app.note", "later", {});
    store.commit({ records: [later] });
    expect(store.load()).toMatchObject({ book: [entry], outcomes: version > 1 ? [outcome] : [] });
    expect(store.load().records).toEqual([later, ...records]);
    store.close();
    expect(versionIn(path)).toBe(LATEST);
    const described = [later, ...records].map(({ kind, owner, id, version }) => ({ kind, owner, id, version }));
    expect(rowsIn(path, "SELECT kind, owner, id, version FROM record ORDER BY key")).toEqual(described);
  });

  it("is refused if a newer agent wrote it, and not changed", () => {
    openSqliteStore(path, [...MIGRATIONS, { to: LATEST + 1, sql: "CREATE TABLE note (text TEXT) STRICT" }]).close();
    const before = readFileSync(path);
    expect(() => openSqliteStore(path)).toThrow(
      `has schema version ${LATEST + 1}, and this agent supports versions up to ${LATEST}: use the agent`,
    );
    expect(readFileSync(path).equals(before)).toBe(true);
  });
});

const LATEST = MIGRATIONS.at(-1)?.to ?? 0;

function versionIn(path: string): unknown {
  return rowsIn(path, "SELECT version FROM schema_version")[0]?.version;
}

function rowsIn(path: string, sql: string): Readonly<Record<string, unknown>>[] {
  const database = new DatabaseSync(path);
  try {
    return database
      .prepare(sql)
      .all()
      .map((row) => ({ ...row }));
  } finally {
    database.close();
  }
}
