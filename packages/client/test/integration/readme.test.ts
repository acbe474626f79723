import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runReadmePrograms } from "../support/readme-programs.ts";

it("the programs of the README print what it shows, and then end", async () => {
  const project = mkdtempSync(join(tmpdir(), "arctic-client-"));
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  mkdirSync(join(project, "node_modules/@arctic"), { recursive: true });
  symlinkSync(join(import.meta.dirname, "../.."), join(project, "node_modules/@arctic/client"));
  expect(await runReadmePrograms(project, ["--conditions=arctic-source"])).toBe(2);
});
