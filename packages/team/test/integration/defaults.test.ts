/** What a team keeps and refuses without any option. */
import { join } from "node:path";
import { clock } from "@arctic/host/internal";
import { openTeam } from "@arctic/team";
import { type } from "arktype";
import * as v from "valibot";
import { expect, it, onTestFinished, vi } from "vitest";
import * as z from "zod";
import { folderForTest, LOOPBACK, openForTest } from "../support/teams.ts";

const schema = z.object({ title: z.string(), isDone: z.boolean() });
const collections = { tasks: schema };
const task = { title: "old", isDone: false };
const DAY_MS = 86_400_000;

async function pair(expires = false) {
  const collections = { tasks: { schema, expires } };
  const folder = folderForTest();
  const anna = await openForTest({ collections, listen: LOOPBACK, store: join(folder, "anna.db") });
  const ben = await openForTest({ collections, invite: anna.invite(), store: join(folder, "ben.db") });
  await ben.tasks.put("a", task);
  await ben.synced();
  return { anna, ben, folder, collections };
}

it("merges concurrent edits of different fields", async () => {
  const { anna, ben } = await pair();
  ben.setOnline(false);
  await anna.tasks.put("a", { ...task, title: "new" });
  await ben.tasks.put("a", { ...task, isDone: true });
  ben.setOnline(true);
  for (const team of [anna, ben]) await expect.poll(() => team.tasks.get("a")).toEqual({ title: "new", isDone: true });
});

it("tells apart the edits of 200 fields with long names", async () => {
  const collections = { links: { schema: z.record(z.string(), z.boolean()), maxBytes: 20_000 } };
  const anna = await openForTest({ collections, listen: LOOPBACK });
  const ben = await openForTest({ collections, invite: anna.invite() });
  const urls = Array.from({ length: 200 }, (_, at) => `https://example.com/${at}/`.padEnd(50, "p"));
  await anna.links.put("read", { own: false });
  await ben.links.until((items) => items.length === 1);
  ben.setOnline(false);
  await ben.links.put("read", { own: true });
  await anna.links.put("read", { own: false, ...Object.fromEntries(urls.map((url) => [url, true])) });
  ben.setOnline(true);
  await expect.poll(() => Object.values(anna.links.get("read") ?? {}).filter(Boolean).length).toBe(201);
});

it.each([false, true])("keeps an edit that a restored device has forgotten (expires: %s)", async (expires) => {
  const { anna, ben, folder, collections } = await pair(expires);
  await ben.backup(join(folder, "backup.db"));
  await ben.tasks.put("a", { ...task, title: "new" });
  await ben.synced();
  await ben.close();
  anna.setOnline(false);
  const restored = await openForTest({ collections, store: join(folder, "backup.db") });
  await restored.tasks.put("a", { ...task, isDone: true });
  anna.setOnline(true);
  for (const team of [anna, restored])
    await expect.poll(() => team.tasks.get("a"), { timeout: 30_000 }).toEqual({ title: "new", isDone: true });
});

it.each(["app.tasks!", "app.tasks"])("takes a deleted value out of its writer's record in %s", async (kind) => {
  const { anna } = await pair(kind === "app.tasks");
  await anna.tasks.delete("a");
  await expect.poll(() => JSON.stringify(anna.core.node.registry.live(kind))).not.toContain('"title"');
});

it.each([0, 1])("deletes an item that has not arrived yet, after %i earlier deletions of its id", async (count) => {
  const { anna, ben } = await pair();
  if (count > 0) await ben.tasks.delete("b").then(() => ben.synced());
  ben.setOnline(false);
  await anna.tasks.put("b", task);
  await expect.poll(() => Date.now() - Number(anna.tasks.list()[1]?.at)).toBeGreaterThan(1);
  await ben.tasks.delete("b");
  ben.setOnline(true);
  await expect.poll(() => anna.tasks.get("b")).toBeUndefined();
});

it.each([
  ["zod", z.strictObject({ title: z.string() })],
  ["valibot", v.strictObject({ title: v.string() })],
  ["arktype", type({ title: "string", "+": "reject" })],
])("a strict schema of %s reads and keeps a newer field", async (_, tasks) => {
  const { anna } = await pair();
  const older = await openForTest({ collections: { tasks }, invite: anna.invite() });
  await older.synced();
  expect(older.tasks.get("a")).toEqual({ title: "old" });
  await older.tasks.put("a", { title: "new" });
  await expect.poll(() => anna.tasks.get("a")).toEqual({ title: "new", isDone: false });
});

it("rejects a close that loses a write", async () => {
  const { anna } = await pair();
  const carl = await openTeam({ collections, invite: anna.invite() });
  carl.setOnline(false);
  await carl.tasks.put("b", task);
  await expect(carl.close()).rejects.toMatchObject({ code: "not_delivered" });
});

it("lists an invite until it is withdrawn, or seven days have passed", async () => {
  const { anna } = await pair();
  const withdrawn = anna.invite();
  await anna.remove(String(anna.invites()[0]?.id));
  await expect(openTeam({ collections, invite: withdrawn })).rejects.toMatchObject({ code: "not_admitted" });
  const forgotten = anna.invite();
  expect(anna.invites()).toMatchObject([{ as: "member", by: anna.me }]);
  const now = vi.spyOn(clock, "now").mockImplementation(() => Date.now() + 7 * DAY_MS);
  onTestFinished(() => now.mockRestore());
  expect(anna.invites()).toEqual([]);
  await expect(openTeam({ collections, invite: forgotten })).rejects.toMatchObject({ reason: "expired" });
});

it("packs deletions, which still beat the older edits of a device that was away", { timeout: 60_000 }, async () => {
  const { anna, ben, folder } = await pair();
  await anna.tasks.put("b", task).then(() => anna.synced());
  ben.setOnline(false);
  await ben.tasks.put("a", { ...task, title: "before the deletion" });
  await expect.poll(() => Date.now() - Number(ben.tasks.list()[0]?.at)).toBeGreaterThan(1);
  const jobs = Array.from({ length: 998 }, (_, at) => `job ${at}`);
  await Promise.all(jobs.map((id) => anna.tasks.put(id, task)));
  await Promise.all(["a", "b", ...jobs].map(anna.tasks.delete));
  await expect.poll(() => anna.core.node.registry.live("app.tasks!").map(({ owner }) => owner)).toEqual([ben.device]);
  await ben.tasks.put("b", { ...task, title: "after the deletion" });
  await ben.close();

  const back = await openForTest({ collections, store: join(folder, "ben.db") });
  expect(await back.synced()).toBe(true);
  for (const team of [anna, back])
    expect(team.tasks.list().map(({ value }) => value.title)).toEqual(["after the deletion"]);
  await back.tasks.put("job 1", task);
  await expect.poll(() => anna.tasks.get("job 1")).toEqual(task);
});
