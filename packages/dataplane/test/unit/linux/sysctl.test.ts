import { expect, test } from "vitest";
import type { DesiredSysctl } from "../../../src/base/linux/sysctl.ts";
import { applySysctls, commandFor, type SysctlJournal } from "../../../src/base/linux/sysctl.ts";
import { readBaseSysctls } from "../../../src/kernel/reconcile/host-reading.ts";
import { memorySysctls } from "../../support/memory-sysctls.ts";
import { link } from "../support/example.ts";

const LAN = "net/ipv4/conf/lan0/forwarding";
const OWN = "net/ipv4/conf/arx-X/forwarding";
const setting = (path: string, value: string, isForeign: boolean): DesiredSysctl => ({
  path,
  value,
  isForeign,
  owner: "host",
});
const noSave = async (): Promise<void> => {};

test("the old value of a foreign setting is saved before the setting is changed", async () => {
  const sysctls = memorySysctls({ [LAN]: "0" });
  const saved: [SysctlJournal, string | undefined][] = [];
  const { journal } = await applySysctls(sysctls, [setting(LAN, "1", true)], {}, async (next) => {
    saved.push([next, sysctls.values[LAN]]);
  });
  expect(saved[0]).toEqual([{ [LAN]: { before: "0", ours: "1" } }, "0"]);
  expect(sysctls.values[LAN]).toBe("1");
  expect(journal).toEqual({ [LAN]: { before: "0", ours: "1" } });
});

test("a setting that is no longer desired gets its old value back", async () => {
  const sysctls = memorySysctls({ [LAN]: "1" });
  const { journal } = await applySysctls(sysctls, [], { [LAN]: { before: "0", ours: "1" } }, noSave);
  expect(sysctls.values[LAN]).toBe("0");
  expect(journal).toEqual({});
});

test("a setting that another program has changed since is not restored", async () => {
  const sysctls = memorySysctls({ [LAN]: "2" });
  await applySysctls(sysctls, [], { [LAN]: { before: "0", ours: "1" } }, noSave);
  expect(sysctls.values[LAN]).toBe("2");
});

test("a setting that already has the desired value is not restored later", async () => {
  const { journal } = await applySysctls(memorySysctls({ [LAN]: "1" }), [setting(LAN, "1", true)], {}, noSave);
  expect(journal).toEqual({});
});

test("settings of the data plane's own links are not journalled", async () => {
  const sysctls = memorySysctls({ [OWN]: "0" });
  const { journal } = await applySysctls(sysctls, [setting(OWN, "1", false)], {}, noSave);
  expect([sysctls.values[OWN], journal]).toEqual(["1", {}]);
});

test("applying twice writes once and keeps the first old value", async () => {
  const sysctls = memorySysctls({ [LAN]: "0" });
  const first = await applySysctls(sysctls, [setting(LAN, "1", true)], {}, noSave);
  const second = await applySysctls(sysctls, [setting(LAN, "1", true)], first.journal, noSave);
  expect(second.journal).toEqual({ [LAN]: { before: "0", ours: "1" } });
});

test("after a reboot an outdated journal entry is replaced by the new original value", async () => {
  const sysctls = memorySysctls({ [LAN]: "0" });
  const { journal } = await applySysctls(
    sysctls,
    [setting(LAN, "1", true)],
    { [LAN]: { before: "1", ours: "1" } },
    noSave,
  );
  expect(journal).toEqual({ [LAN]: { before: "0", ours: "1" } });
});

test("a setting that cannot be written is reported with the command to run", async () => {
  const sysctls = { ...memorySysctls({ [LAN]: "0" }), write: async () => Promise.reject(new Error("EACCES")) };
  const { failures, journal } = await applySysctls(sysctls, [setting(LAN, "1", true)], {}, noSave);
  expect(failures.map((failure) => failure.command)).toEqual([`sysctl -w ${LAN}=1`]);
  expect(commandFor({ path: LAN, value: "1" })).toBe("sysctl -w net/ipv4/conf/lan0/forwarding=1");
  expect(journal).toEqual({});
});

test("a setting that another program has overwritten for all links is not restored, although its value is the same", async () => {
  const ALL = "net/ipv4/conf/all/forwarding";
  const sysctls = memorySysctls({ [LAN]: "0", [ALL]: "0" });
  const wanted = { ...setting(LAN, "1", true), overwrittenBy: ALL };
  const { journal } = await applySysctls(sysctls, [wanted], {}, noSave);
  const base = async () => (await readBaseSysctls(sysctls, journal, [link("lan0", [])]))(LAN);
  expect(await base()).toBe("0");
  // Writing this setting makes the kernel overwrite the setting of every interface.
  sysctls.values[ALL] = "1";
  expect(await base()).toBe("1");
  await applySysctls(sysctls, [], journal, noSave);
  expect(sysctls.values[LAN]).toBe("1");
});
