import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { lastCrashIn } from "../../src/base/linux/last-crash.ts";

/** Runs one process for each of these last statements. Returns the crash that the folder has afterwards. */
function crashAfter(...endings: string[]) {
  const folder = mkdtempSync(join(tmpdir(), "arctic-crash-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const start = `
    import { recordCrashes } from "${new URL("../../src/base/linux/last-crash.ts", import.meta.url)}";
    recordCrashes(${JSON.stringify(folder)}, { text: "the last line\\n" }, (text) => text.replaceAll("hunter2", "[hidden]"));`;
  for (const ending of endings) spawnSync(process.execPath, ["--input-type=module", "--eval", start + ending]);
  return lastCrashIn(folder);
}

test("a clean end is no crash", () => {
  expect(crashAfter("", "process.exit(1)", "")).toBeUndefined();
});

test.each(["throw new Error('no hunter2')", "Promise.reject(new Error('no hunter2'))"])(
  "%s outlasts later runs",
  (ending) => {
    expect(crashAfter(ending, "")).toMatch(/^Crashed at .*Error: no \[hidden\]\n +at .*the last line/s);
  },
);

test("a kill is noticed at the next start", () => {
  expect(crashAfter("process.kill(process.pid, 'SIGKILL')", "")).toContain("ended without a message");
});
