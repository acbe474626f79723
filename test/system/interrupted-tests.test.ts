import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { makeHosts, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";

/** Starts a host whose program has a child in another namespace, and never removes that host. */
const INTERRUPTED_RUN = `
  import { makeHosts } from "@arctic/testkit/hosts/world.ts";
  import { withTestFolder } from "./scripts/support/test-folder.mjs";
  await withTestFolder(async () => {
    const world = await makeHosts(["a"]);
    const program = world.start("a", "sh", "-c", "unshare -n sh -c 'echo $PPID $$; exec sleep 30' & wait");
    console.log(world.name("a"), await program.waitFor(/\\d+ \\d+\\n/));
  });
  process.exit();`;

describeUnlessMissing(await missingForWorld(), "an interrupted test run", () => {
  test("removes its hosts and their processes, but not the hosts of another run", async () => {
    const other = await makeHosts(["a"]);
    onTestFinished(other.destroy);
    const { stdout, stderr } = spawnSync(
      process.execPath,
      ["--conditions=arctic-source", "--input-type=module", "--eval", INTERRUPTED_RUN],
      { cwd: join(import.meta.dirname, "../.."), encoding: "utf8" },
    );
    const [namespace, ...pids] = stdout.trim().split(" ");
    expect(pids, stderr).toHaveLength(2);
    expect(existsSync(`/run/netns/${namespace}`)).toBe(false);
    await expect.poll(() => pids.filter(isRunning)).toEqual([]);
    expect(existsSync(`/run/netns/${other.name("a")}`)).toBe(true);
  });
});

/** Only the main thread leaves, as when a data plane works in its inner namespace. The flag is CLONE_NEWNET. */
const VISITOR = `
  console.log(require("koffi").load("libc.so.6").func("int unshare(int)")(0x40000000), process.pid);
  setTimeout(() => {}, 110_000);`;

describeUnlessMissing(await missingForWorld(), "the removal of a host", () => {
  test("ends a background program whose main thread is in another namespace", async () => {
    const world = await makeHosts(["a"]);
    onTestFinished(world.destroy);
    const inBackground = ["sh", "-c", '("$@" 2>&1 &) | head -n 1', "sh"];
    const output = await world.inside("a", ...inBackground, process.execPath, "--eval", VISITOR);
    const [result, pid = ""] = output.trim().split(" ");
    expect([result, isRunning(pid)], output).toEqual(["0", true]);
    await world.destroy();
    await expect.poll(() => isRunning(pid)).toBe(false);
  });
});

function isRunning(pid: string): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return false;
  }
}
