import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Inventory, readInventory } from "../../examples/quickstart/host/inventory.ts";
import { takeLock } from "../../examples/quickstart/host/lock.ts";
import { startProcess } from "../../examples/quickstart/host/processes.ts";
import { removeAll, startTicksOf } from "../../examples/quickstart/host/remove.ts";
import { openRun } from "../../examples/quickstart/run.ts";
import { Screen } from "../../examples/quickstart/view/screen.ts";

/** Tests how the quickstart cleans up after an earlier run, with real processes and without root. */
let folder = "";
let directory = "";
const started: ChildProcess[] = [];

beforeEach(() => {
  folder = mkdtempSync("/tmp/arctic-removal-test-");
  directory = join(folder, "run");
  mkdirSync(directory, { mode: 0o700 });
});
afterEach(() => {
  for (const child of started.splice(0)) child.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

describe("cleaning up after a killed run", () => {
  test("kills a process that has the pid and start time of the inventory", async () => {
    const { child, pid, ended } = sleeper();
    const inventory = new Inventory(directory, "000000");
    inventory.addProcess({ name: "sleeper", pid, start_ticks: startTicksOf(pid) ?? "" });
    await removeAll(readInventory(directory) ?? inventory.state, directory);
    await ended;
    expect(child.signalCode).toBe("SIGKILL");
    expect(existsSync(directory)).toBe(false);
  });

  test("spares a process that only has the same pid", async () => {
    const { child, pid } = sleeper();
    const inventory = new Inventory(directory, "000000");
    inventory.addProcess({ name: "another's by now", pid, start_ticks: "1" });
    await removeAll(inventory.state, directory);
    expect(startTicksOf(pid)).toBeDefined();
    expect(child.signalCode).toBe(null);
  });

  test("removes a directory that the run made, unless it has other files", async () => {
    const empty = join(folder, "empty");
    const used = join(folder, "used");
    const inventory = new Inventory(directory, "000000");
    for (const path of [empty, used, join(folder, "never made")]) inventory.addDirectory(path);
    mkdirSync(empty);
    mkdirSync(used);
    writeFileSync(join(used, "another's"), "");
    await removeAll(inventory.state, directory);
    expect([existsSync(empty), existsSync(used)]).toEqual([false, true]);
  });

  test("can be repeated", async () => {
    const inventory = new Inventory(directory, "000000");
    inventory.addNamespace("arctic-000000-never-made");
    await removeAll(inventory.state, directory);
    await removeAll(inventory.state, directory);
    expect(existsSync(directory)).toBe(false);
  });
});

describe("starting a process", () => {
  test("the inventory lists a process before its program runs", async () => {
    const proof = join(folder, "ran");
    const inventory = new Inventory(directory, "000000");
    const argv = ["sh", "-c", `cp "$1" "$2"`, "sh", join(directory, "state.json"), proof];
    const running = startProcess(inventory, { name: "copier", argv, logPath: join(folder, "logs", "copier.log") });
    await running.ended;
    expect(existsSync(proof)).toBe(true);
    expect(readInventory(directory)?.processes.map(({ name }) => name)).toEqual(["copier"]);
  });
});

describe("opening a run", () => {
  const screen = new Screen(process.stderr);
  const signal = new AbortController().signal;

  test("refuses a directory that holds something else", async () => {
    writeFileSync(join(directory, "someone's work"), "");
    await expect(openRun(directory, screen, signal)).rejects.toThrow("contains other files");
    expect(existsSync(join(directory, "someone's work"))).toBe(true);
  });

  test("refuses a directory that other users can read", async () => {
    rmSync(directory, { recursive: true });
    mkdirSync(directory);
    await expect(openRun(directory, screen, signal)).rejects.toThrow("contains other files");
  });
});

describe("the lock of a run directory", () => {
  test("is refused with its owner's pid until the owner releases it", async () => {
    const first = await takeLock(directory);
    if ("heldBy" in first) throw new Error("it was not free");
    expect(await takeLock(directory, 300)).toEqual({ heldBy: String(process.pid) });
    first.release();
    const second = await takeLock(directory, 300);
    expect(second).not.toHaveProperty("heldBy");
    if (!("heldBy" in second)) second.release();
  });

  test("is awaited while its owner cleans up", async () => {
    const first = await takeLock(directory);
    if ("heldBy" in first) throw new Error("it was not free");
    first.stopping();
    setTimeout(first.release, 700);
    const second = await takeLock(directory, 100);
    expect(second).not.toHaveProperty("heldBy");
    if (!("heldBy" in second)) second.release();
  });
});

function sleeper() {
  const child = spawn("sleep", ["60"], { stdio: "ignore" });
  started.push(child);
  const ended = new Promise<void>((resolve) => child.on("exit", () => resolve()));
  if (child.pid === undefined) throw new Error("sleep could not be started");
  return { child, pid: child.pid, ended };
}
