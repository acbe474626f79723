import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { promisify } from "node:util";
import { type Backend, memoryBackend, type TeamWarning } from "@arctic/team";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { folderForTest, LOOPBACK, openForTest } from "../support/teams.ts";

const collections = { notes: z.string() };

/** An open team with 40 notes, in the file `a.db` of a new folder. */
async function filled() {
  const folder = folderForTest();
  const store = join(folder, "a.db");
  const team = await openForTest({ store, collections, onWarning: () => undefined });
  await Promise.all(Array.from({ length: 40 }, (_, at) => team.notes.put(`note ${at}`, `text ${at}`)));
  return { folder, store, team };
}

function execute(path: string, sql: string): void {
  const database = new DatabaseSync(path);
  database.exec(sql);
  database.close();
}

describe("an open store", () => {
  it("stays locked after its program has opened it again, copied its folder and deleted the lock file", async () => {
    const { folder, store } = await filled();
    const link = join(folderForTest(), "link.db");
    fs.symlinkSync(store, link);
    await expect(openForTest({ store: link, collections })).rejects.toMatchObject({ code: "store_in_use" });
    fs.cpSync(folder, folderForTest(), { recursive: true });
    fs.rmSync(`${store}.lock`);
    const program = `
      const { sqliteBackend } = await import("${new URL("../../../host/src/store/sqlite.ts", import.meta.url)}");
      console.log(await sqliteBackend(process.argv[1]).then(() => "opened", (error) => error.code));`;
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program, store]);
    expect(stdout).toBe("store_in_use\n");
  });

  it("refuses to write after another program has written, which no lock stopped", async () => {
    const { folder, store, team } = await filled();
    fs.linkSync(store, join(folder, "b.db"));
    const second = await openForTest({ store: join(folder, "b.db"), collections });
    await second.notes.put("second", "saved");
    await expect(team.notes.put("first", "refused")).rejects.toThrow("another program has changed");
    await Promise.all([team.close(), second.close()]);
    expect((await openForTest({ store, collections })).notes.list()).toHaveLength(41);
  });

  it("is whole in a copy of its file, in SQLite's copy and in a backup", async () => {
    const { folder, store, team } = await filled();
    const copy = join(folder, "b.db");
    const vacuumed = join(folder, "c.db");
    const backup = join(folder, "new", "d.db");
    await team.backup(backup);
    await team.notes.delete("note 0");
    const memory = memoryBackend();
    await Promise.all([team.backup(backup), team.backup(memory)]);
    fs.copyFileSync(store, copy);
    execute(store, `VACUUM INTO '${vacuumed}'`);
    expect(fs.statSync(backup).mode & 0o077).toBe(0);
    for (const one of [copy, vacuumed, backup, memory]) {
      const restored = await openForTest({ store: one, collections });
      expect([restored.device, restored.notes.list()]).toEqual([team.device, team.notes.list()]);
    }
  });

  it("is not backed up over itself, over another device's store or over any other file", async () => {
    const [{ folder, store, team }, other] = await Promise.all([filled(), filled()]);
    await other.team.close();
    fs.writeFileSync(join(folder, "letter.txt"), "Dear Anna");
    for (const path of [store, other.store, join(folder, "letter.txt")]) {
      const before = fs.readFileSync(path);
      await expect(team.backup(path)).rejects.toThrow(path);
      expect(fs.readFileSync(path).equals(before)).toBe(true);
    }
  });
});

describe("a damaged store", () => {
  it("is named and kept, and never taken for a new one", async () => {
    const { folder, store, team } = await filled();
    await team.close();
    const whole = fs.readFileSync(store);
    const damages: Record<string, (path: string) => void> = {
      empty: (path) => fs.truncateSync(path),
      "one page": (path) => fs.truncateSync(path, 4096),
      "last page missing": (path) => fs.truncateSync(path, whole.length - 4096),
      "zeroed end": (path) => fs.writeFileSync(path, Buffer.from(whole).fill(0, 8192)),
      "one letter": (path) => fs.writeFileSync(path, whole.toString("latin1").replaceAll("text 7", "next 7"), "latin1"),
      "row missing": (path) => execute(path, "DELETE FROM entry WHERE key LIKE '%note:207'"),
      "version 0.2 without its log": (path) => {
        fs.rmSync(path);
        execute(path, "PRAGMA journal_mode = WAL");
      },
    };
    for (const [name, damage] of Object.entries(damages)) {
      const path = join(folder, `${name}.db`);
      fs.writeFileSync(path, whole);
      damage(path);
      const before = fs.readFileSync(path);
      await expect(openForTest({ store: path, collections })).rejects.toThrow(`${path} is damaged or incomplete`);
      expect(fs.readFileSync(path).equals(before), name).toBe(true);
    }
  });

  it("is refused if the log of version 0.2 lies beside no file, or beside another one", async () => {
    const { folder, store, team } = await filled();
    await team.close();
    for (const path of [store, join(folder, "missing.db")]) {
      fs.writeFileSync(`${path}-wal`, "frames");
      await expect(openForTest({ store: path, collections })).rejects.toThrow(`${path}-wal is damaged`);
    }
  });

  it("is refused in any backend if it lacks its keys", async () => {
    const store = memoryBackend();
    await (await openForTest({ store, collections })).close();
    await store.write(new Map([["profile", undefined]]));
    await expect(openForTest({ store, collections })).rejects.toThrow("lacks its profile");
  });

  it("opens if only its hints and its lock file are damaged, or if version 0.2 has written to it", async () => {
    const { store, team } = await filled();
    await team.close();
    fs.writeFileSync(`${store}.lock`, "not a database");
    const changes = [
      "INSERT INTO entry VALUES ('peer x', '{')",
      "PRAGMA journal_mode = WAL; DELETE FROM entry WHERE key LIKE '%note:207'",
      "",
    ];
    const counts = [];
    for (const sql of changes) {
      execute(store, sql);
      const again = await openForTest({ store, collections });
      counts.push(again.notes.list().length);
      await again.close();
    }
    expect(counts).toEqual([40, 39, 39]);
  });
});

describe("a store on a full disk", () => {
  it.each(["runs on", "closes"])(
    "keeps a removal in effect, says so, and saves it once there is room and the team %s",
    async (then) => {
      const disk = memoryBackend();
      let isFull = false;
      const store: Backend = {
        ...disk,
        write: (entries) => (isFull ? Promise.reject(new Error("the disk is full")) : disk.write(entries)),
      };
      const warnings: TeamWarning[] = [];
      const anna = await openForTest({ store, collections, listen: LOOPBACK, onWarning: (one) => warnings.push(one) });
      const ben = await openForTest({ collections, invite: anna.invite() });
      await ben.synced();
      isFull = true;
      await expect(anna.remove(ben.me)).rejects.toThrow(/the disk is full.* in effect/);
      expect(anna.members()).toHaveLength(1);
      isFull = false;
      if (then === "closes") await anna.close();
      await expect.poll(async () => [...(await disk.read()).keys()].join()).toContain("record revocation|");
      expect([anna.members().length, warnings.map(({ code }) => code)]).toEqual([1, ["store_failed"]]);
    },
  );
});

describe("two running copies of a store", () => {
  it("both warn", async () => {
    const anna = await openForTest({ collections, listen: LOOPBACK });
    const warned = new Set<string>();
    const warnAs = (name: string) => (warning: TeamWarning) => void warned.add(`${name} ${warning.code}`);
    const ben = await openForTest({ collections, invite: anna.invite(), onWarning: warnAs("ben") });
    const store = memoryBackend();
    await ben.backup(store);
    await openForTest({ collections, store, onWarning: warnAs("copy") });
    await expect.poll(() => [...warned].sort()).toEqual(["ben duplicate_device", "copy duplicate_device"]);
  });
});
