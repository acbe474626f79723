import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { missingCapabilities } from "../../../src/linux/capabilities.ts";

let folder = "";
afterEach(() => rm(folder, { recursive: true, force: true }));

test.each([
  ["all of them", "000001ffffffffff", []],
  ["all but CAP_SETUID, as after User=root under systemd 257", "000001ffffffff7f", ["CAP_SETUID"]],
  ["those of an older unit", "00000000000031e1", ["CAP_NET_BIND_SERVICE"]],
])("a process with %s knows which it lacks", async (_, mask, expected) => {
  folder = await mkdtemp(join(tmpdir(), "arctic-capabilities-"));
  const status = join(folder, "status");
  await writeFile(status, `Name:\tnode\nCapPrm:\t000001ffffffffff\nCapEff:\t${mask}\nCapBnd:\t000001ffffffffff\n`);
  expect((await missingCapabilities(status)).map(({ name }) => name)).toEqual(expected);
});
