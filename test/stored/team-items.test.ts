import { type LiveRecord, versionAt } from "@arctic/core";
import { expect, it, onTestFinished, vi } from "vitest";
import * as z from "zod";
import { openTeam } from "../../packages/team/src/index.ts";
import { unpack } from "./unpack.ts";

it("a change outranks its device's stored record without a time, even if the clock is behind that record", async () => {
  const { at, json, remove } = unpack("team-1");
  vi.useFakeTimers({ toFake: ["Date"], now: json("expected.json").now - 60_000, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  onTestFinished(remove);
  const team = await openTeam({ store: at("anna.db"), collections: { items: z.json() } });
  onTestFinished(() => team.close());
  const drill = () => team.core.node.registry.live("app.items!").find(({ id }) => id === "drill") as LiveRecord;
  const stored = drill();
  expect(stored).toMatchObject({ owner: team.device, body: { count: 1 } });

  await team.items.put("drill", { count: 3 });
  expect(team.items.get("drill")).toEqual({ count: 3 });
  // The other devices rank the stored record by its version, and would refuse a change below that.
  expect(drill().body.after).toBeGreaterThanOrEqual(versionAt(stored.version));
});
