import { clock } from "@arctic/host/internal";
import { memoryBackend } from "@arctic/team";
import { afterEach, describe, expect, it, vi } from "vitest";
import * as z from "zod";
import { LOOPBACK, openForTest } from "../support/teams.ts";

const collections = { notes: z.string() };
const setClockBack = (hours: number) => vi.spyOn(clock, "now").mockImplementation(() => Date.now() - hours * 3_600_000);

describe("a device whose clock is behind", () => {
  afterEach(() => void vi.restoreAllMocks());

  it("warns", async () => {
    const store = memoryBackend();
    const before = await openForTest({ collections, store });
    await before.notes.put("n", "x");
    await before.close();
    setClockBack(3);
    const warning = await new Promise((onWarning) => void openForTest({ collections, store, onWarning }));
    expect(warning).toEqual({ code: "clock_differs", message: expect.stringContaining("180 minutes behind") });
  });

  it("joins, and removes a member without undoing what that member has decided", async () => {
    const quiet = { collections, listen: LOOPBACK, onWarning: () => undefined };
    const anna = await openForTest({ ...quiet, name: "anna" });
    const ben = await openForTest({ ...quiet, name: "ben", invite: anna.invite({ as: "admin" }) });
    const carl = await openForTest({ ...quiet, name: "carl", invite: ben.invite() });
    await carl.notes.put("n", "by carl");
    const invite = anna.invite({ as: "device" });
    setClockBack(8_760);
    const phone = await openForTest({ ...quiet, name: "phone", invite });
    await phone.notes.until((items) => items.length === 1);
    await phone.synced();
    await phone.remove(ben.me);
    expect([phone.members().map(({ name }) => name), phone.notes.get("n")]).toEqual([
      expect.arrayContaining(["carl"]),
      "by carl",
    ]);
    expect(phone.members()).toHaveLength(2);
  });
});

describe.each([
  ["behind at the restore", 0, 3],
  ["ahead before the restore", -3, 0],
])("a restored device whose clock was %s, and that writes before it connects,", (_, hoursBefore, hoursAfter) => {
  afterEach(() => void vi.restoreAllMocks());

  it.each([false, true])("keeps its new change, and brings back no older one (expires: %s)", async (expires) => {
    const quiet = { collections: { notes: { schema: z.string(), expires } }, onWarning: () => undefined };
    const anna = await openForTest({ ...quiet, listen: LOOPBACK });
    const ben = await openForTest({ ...quiet, invite: anna.invite() });
    const copy = memoryBackend();
    await ben.backup(copy);
    setClockBack(hoursBefore);
    await anna.notes.put("shared", "replaced");
    await ben.notes.until((items) => items.length === 1);
    await Promise.all([ben.notes.put("shared", "forgotten"), ben.notes.put("own", "forgotten")]);
    await anna.notes.until((items) => items.length === 2);
    await ben.close();
    setClockBack(hoursAfter);
    anna.setOnline(false);
    const restored = await openForTest({ ...quiet, store: copy });
    await Promise.all([restored.notes.put("shared", "new"), restored.notes.put("own", "new")]);
    anna.setOnline(true);
    restored.setOnline(true);
    await anna.notes.until(() => anna.notes.get("own") === "new");
    expect(await restored.synced()).toBe(true);
    for (const { notes } of [anna, restored])
      expect([notes.get("own"), notes.get("shared")]).toEqual(["new", expect.stringMatching(/new|forgotten/)]);
  });
});

describe("a device that has been off", () => {
  afterEach(() => void vi.restoreAllMocks());

  it("invites after 40 days, before it has met a member", async () => {
    const options = { collections, store: memoryBackend(), listen: LOOPBACK, onWarning: () => undefined };
    const before = await openForTest(options);
    await (await openForTest({ collections, invite: before.invite() })).close();
    await before.notes.put("n", "x");
    const port = Number(
      String(before.core.node.registry.live("peer").flatMap(({ body }) => body.addresses)).match(/:(\d+)/)?.[1],
    );
    await before.close();
    setClockBack(-40 * 24);
    const after = await openForTest({ ...options, listen: { ...LOOPBACK, port } });
    const newcomer = await openForTest({ collections, invite: after.invite() });
    await expect.poll(() => newcomer.notes.get("n")).toBe("x");
  });

  it("renews its expiring items as soon as it has synced", async () => {
    const quiet = { collections: { notes: { schema: z.string(), expires: true } }, onWarning: () => undefined };
    const server = await openForTest({ ...quiet, listen: LOOPBACK });
    const store = memoryBackend();
    const before = await openForTest({ ...quiet, store, invite: server.invite() });
    await before.notes.put("n", "x");
    await before.close();
    const versionAtServer = () => Number(server.core.node.registry.live("app.notes")[0]?.version);
    const written = versionAtServer();
    setClockBack(-20 * 24);
    const after = await openForTest({ ...quiet, store });
    await after.synced();
    await after.close();
    await expect.poll(versionAtServer).toBeGreaterThan(written);
  });
});
