import { randomBytes } from "node:crypto";
import { lstatSync, mkdirSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Inventory, readInventory } from "./host/inventory.ts";
import type { Running } from "./host/processes.ts";
import { removeAll } from "./host/remove.ts";
import type { Screen } from "./view/screen.ts";

export const checkout = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** The state that all parts of a quickstart run share. */
export type Run = {
  id: string;
  directory: string;
  inventory: Inventory;
  screen: Screen;
  /** Aborts when the run must end. */
  signal: AbortSignal;
  processes: Running[];
};

/**
 * Creates the run directory, readable only by its owner, after removing everything that a killed run left. The caller
 * must hold the lock. Throws if the directory has other content.
 */
export async function openRun(directory: string, screen: Screen, signal: AbortSignal): Promise<Run> {
  await removeLeftovers(directory, screen);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const id = randomBytes(3).toString("hex");
  return { id, directory, inventory: new Inventory(directory, id), screen, signal, processes: [] };
}

/** Removes what a killed run left. The caller must hold the lock. Throws if the directory has other content. */
export async function removeLeftovers(directory: string, screen: Screen): Promise<void> {
  const left = readOwned(directory);
  if (left === "foreign")
    throw new Error(`${directory} contains other files: remove it, or choose another directory with --run-dir`);
  if (left !== undefined) {
    await screen.step(`removed what run ${left.run_id} had left behind`, async () => {
      await removeAll(left, directory);
      return undefined;
    });
  }
}

/** Stops the run's processes, then removes everything that the run created. */
export async function closeRun(run: Run): Promise<void> {
  await Promise.all(run.processes.map((running) => running.stop(5_000)));
  await removeAll(run.inventory.state, run.directory);
}

export function logPath(run: Run, name: string): string {
  return join(run.directory, "logs", `${name}.log`);
}

function readOwned(directory: string) {
  const found = lstatSync(directory, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  const own = found.isDirectory() && found.uid === process.getuid?.() && (found.mode & 0o077) === 0;
  if (!own) return "foreign";
  const inventory = readInventory(directory);
  if (inventory !== undefined) return inventory;
  return readdirSync(directory).every((name) => name === "state.json.new") ? undefined : "foreign";
}
