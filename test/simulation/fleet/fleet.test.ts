import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { testBeyondSample } from "@arctic/testkit/base/repeats.ts";
import { expect, it } from "vitest";

/** The simulator replaces a module and the clock, so it needs its own process. */
function simulate(...flags: string[]): Promise<string> {
  const args = ["--conditions=arctic-source", fileURLToPath(new URL("main.ts", import.meta.url)), ...flags];
  return new Promise((resolve) => execFile(process.execPath, args, (_, out, err) => resolve(err + out)));
}

it("a fleet's members and records follow the model through a seeded churn", async () => {
  const said = await simulate("--from", "2", "--replacements", "20");
  expect(said).toMatch(/^seed 2: as the model; crash \d+, leave \d+, partition \d+, removal \d+, withdrawal \d+\n$/);
}, 180_000);

it("no removal is lost when admins replace each other without a pause", async () => {
  const said = await simulate("--succession", "--from", "4", "--replicas", "3", "--replacements", "27");
  expect(said).toMatch(/^seed 4: as the model; close and remove \d+, leave \d+, remove and close \d+, script \d+\n$/);
}, 180_000);

it("shared values, members and removals outlast deploys, restarts and wrong clocks", async () => {
  const said = await simulate("--deploys", "--replicas", "3", "--replacements", "30");
  expect(said).toMatch(
    /^seed 1: as the model; deploy \d+, removal in a partition \d+, restart \d+, wrong clock \d+\n$/,
  );
}, 180_000);

testBeyondSample("each call keeps its promise in drawn histories", { timeout: 180_000 }, async () => {
  const said = await simulate("--promises", "--from", "97", "--seeds", "12");
  expect(said).toMatch(/^(seed \d+: as the model; .*\n){12}$/);
  for (const event of ["absence", "dead machine", "deploy", "job", "partition", "race", "restart", "rotation", "visit"])
    expect(said).toContain(event);
});

it("the messages about a replica that has left end, also on long lines", async () => {
  const said = await simulate("--long-lines", "--replicas", "8", "--replacements", "10", "--seeds", "2");
  expect(said).toMatch(/^(seed \d: as the model; leave 10\n){2}$/);
}, 180_000);
