import { memoryBackend } from "@arctic/team";
import { afterEach, describe, expect, it, vi } from "vitest";
import * as z from "zod";
import { clock } from "../../src/team/platform.ts";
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
