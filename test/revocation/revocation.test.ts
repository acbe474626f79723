import { execFile } from "node:child_process";
import { join } from "node:path";
import { isSampling } from "@arctic/testkit/base/repeats.ts";
import { expect, test } from "vitest";

const HISTORIES = isSampling ? 2 : 10;

// The search runs in its own process, because it replaces the clock, the working directory and the standard streams.
test("revoked access stays revoked in seeded histories, and all other devices keep working", async ({ signal }) => {
  const args = ["--conditions=arctic-source", join(import.meta.dirname, "main.ts"), "--histories", `${HISTORIES}`];
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, { signal }, (_, stdout, stderr) => resolve(stdout + stderr));
  });
  expect(output).toContain(`\n${HISTORIES} passed, 0 failed\n`);
}, 600_000);
