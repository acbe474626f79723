import { inspect } from "node:util";
import { memoryBackend } from "@arctic/team";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { LOOPBACK, openForTest } from "../support/teams.ts";

describe("versions of an application", () => {
  it("sync through a device that lacks a collection and has lower limits", async () => {
    const hub = await openForTest({ collections: { notes: { schema: z.string(), maxItems: 1 } }, listen: LOOPBACK });
    const collections = { notes: { schema: z.string(), maxBytes: 30_000 }, tags: z.number() };
    const anna = await openForTest({ collections, invite: hub.invite() });
    await Promise.all(Array.from({ length: 300 }, (_, at) => anna.tags.put(`${at}`, at)));
    await Promise.all([anna.notes.put("short", "x"), anna.notes.put("long", "x".repeat(30_000))]);
    expect(await anna.synced()).toBe(true);
    await anna.close();
    const ben = await openForTest({ collections, invite: hub.invite() });
    expect(await ben.synced()).toBe(true);
    expect([ben.tags.list().length, ben.notes.list().length, hub.notes.list().length]).toEqual([300, 2, 2]);
  });

  it("list, repair and delete the items that their schema refuses, also if `expires` differs", async () => {
    const store = memoryBackend();
    const old = await openForTest({ store, collections: { tasks: z.object({ title: z.string() }) } });
    for (const id of ["a", "b"]) await old.tasks.put(id, { title: id });
    await old.close();
    const schema = z.object({ title: z.string(), done: z.boolean() });
    const { tasks, me } = await openForTest({ store, collections: { tasks: { schema, expires: true } } });
    const complaint = expect.stringContaining("done");
    expect(tasks.list()).toEqual([]);
    expect(tasks.invalid()).toMatchObject(["a", "b"].map((id) => ({ id, value: { title: id }, by: me, complaint })));
    await Promise.all([tasks.put("a", { title: "a", done: true }), tasks.delete("b")]);
    expect([tasks.list().map(({ id }) => id), tasks.invalid()]).toEqual([["a"], []]);
  });

  it("may have a collection called backup", async () => {
    const team = await openForTest({ collections: { backup: z.string() } });
    await team.backup.put("last", "Monday");
    expect(team.backup.get("last")).toBe("Monday");
  });
});

describe("a collection", () => {
  it("returns the same objects until the store or the application changes them", async () => {
    const schema = z.object({ due: z.coerce.date(), more: z.any() });
    const { tasks } = await openForTest({ collections: { tasks: schema } });
    const saved = { due: new Date(1_000), more: { tags: ["a"] } };
    await tasks.put("t", saved);
    const changes: ((value: z.infer<typeof schema>) => unknown)[] = [
      (value) => value.due.setTime(0),
      (value) => value.more.tags.push("b"),
      (value) => Reflect.deleteProperty(value, "more"),
      (value) => Object.assign(value.more, { added: 1 }),
      () => tasks.list()[0]?.at.setTime(0),
      () => (tasks.list() as unknown[]).pop(),
      () => Object.assign(tasks.list()[0] ?? {}, { isSelected: true }),
      () => Object.assign(tasks.list()[0] ?? {}, { value: 1 }),
      () => Object.assign(tasks.list()[0] ?? {}, { id: "other" }),
    ];
    const whole = structuredClone(tasks.list());
    for (const change of changes) {
      expect(tasks.get("t")).toBe(tasks.list()[0]?.value);
      expect(tasks.list()).toBe(tasks.list());
      change(tasks.get("t") ?? saved);
      expect([tasks.get("t"), tasks.list()]).toEqual([saved, whole]);
    }

    // A later list() does not undo the application's change to a listed item, so the application can still put the
    // item.
    const [edited] = tasks.list();
    edited?.value.more.tags.push("edited");
    expect(tasks.list()).toEqual(whole);
    expect(edited?.value.more.tags).toContain("edited");

    // Changing a value long after reading it does not affect other readers.
    const kept = tasks.list()[0]?.value;
    tasks.list();
    kept?.more.tags.push("late");
    expect(tasks.list()).toEqual(whole);
    expect(inspect(tasks.list())).toBe(inspect(whole));
  });

  it("deletes an item whose put has not resolved yet", async () => {
    const { notes } = await openForTest({ collections: { notes: z.string() } });
    await Promise.all([notes.put("n", "x"), notes.delete("n")]);
    expect(notes.list()).toEqual([]);
  });

  it("that expires brings no older value back when a later writer is removed", async () => {
    const collections = { status: { schema: z.string(), expires: true } };
    const anna = await openForTest({ collections, listen: LOOPBACK });
    const ben = await openForTest({ collections, invite: anna.invite() });
    await Promise.all(["deleted", "kept", "replaced"].map((id) => anna.status.put(id, "old")));
    await ben.synced();
    await Promise.all([ben.status.delete("deleted"), ben.status.put("replaced", "new")]);
    await ben.synced();
    expect(anna.status.list().map(({ value }) => value)).toEqual(["old", "new"]);
    await anna.remove(ben.me);
    await expect.poll(() => anna.status.list().map(({ id }) => id)).toEqual(["kept"]);
  });
});
