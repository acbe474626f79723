import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

it("a fleet's members and records follow the model through a seeded churn", async () => {
  // The simulator replaces a module and the clock, so it needs its own process.
  const main = fileURLToPath(new URL("main.ts", import.meta.url));
  const args = ["--conditions=arctic-source", main, "--from", "2", "--replacements", "20"];
  const said = await new Promise((resolve) => execFile(process.execPath, args, (_, out, err) => resolve(err + out)));
  expect(said).toMatch(/^seed 2: as the model; crash \d+, leave \d+, partition \d+, removal \d+, withdrawal \d+\n$/);
}, 180_000);
