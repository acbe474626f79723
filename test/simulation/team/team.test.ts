import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { FAULTS } from "./history.ts";

it("seeded histories of a team end with nothing lost and nothing revived", async () => {
  // The simulator replaces a module and the clock, so it needs its own processes.
  const args = ["--conditions=arctic-source", fileURLToPath(new URL("main.ts", import.meta.url)), "--seeds", "8"];
  const said = await new Promise((resolve) => execFile(process.execPath, args, (_, out, err) => resolve(err + out)));
  expect(said).toMatch(/^8 histories, 0 failed/);
  for (const fault of FAULTS) expect(said).toMatch(new RegExp(` ${fault} \\d`));
});
