import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { writeLauncher } from "../../packaging/bundle/launcher.ts";

function launchOn(version: string) {
  const folder = mkdtempSync(join(tmpdir(), "arctic-launch-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "program.mjs"), "console.log(process.argv[2]);");
  writeLauncher(join(folder, "main.mjs"), "sample", "program.mjs");
  const pretend = `data:text/javascript,Object.defineProperty(process.versions, "node", { value: "${version}" })`;
  return spawnSync(process.execPath, ["--import", pretend, join(folder, "main.mjs"), "a b"], { encoding: "utf8" });
}

it("a program starts on Node 26, and gets its arguments", () => {
  expect(launchOn("26.0.0")).toMatchObject({ status: 0, stdout: "a b\n", stderr: "" });
});

it("a program refuses an older Node in one line", () => {
  const stderr = expect.stringMatching(/^sample: Node 24\.21\.0 is too old\. Put Node 26 or newer first on PATH.*\n$/);
  expect(launchOn("24.21.0")).toMatchObject({ status: 1, stdout: "", stderr });
});
