import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ownUserNamespace } from "./user-namespace.ts";

/** A process, identified by its pid and its start time in clock ticks since boot. The kernel may reuse a pid. */
export type ProcessEntry = { name: string; pid: number; start_ticks: string };

export type InventoryState = {
  format: 1;
  run_id: string;
  /** The user namespace that the run created, if it had no privileges. */
  user_namespace?: string | undefined;
  namespaces: string[];
  processes: ProcessEntry[];
  /** Directories that the run created outside the run directory. They are removed if they are empty. */
  directories: string[];
};

/**
 * Lists on disk every resource that a run creates on the host, before the resource is created. The next run can then
 * remove everything, no matter how this run ended. A reboot removes namespaces and processes anyway.
 */
export class Inventory {
  readonly #path: string;
  readonly #state: InventoryState;

  constructor(runDirectory: string, runId: string) {
    this.#path = inventoryPath(runDirectory);
    this.#state = {
      format: 1,
      run_id: runId,
      user_namespace: ownUserNamespace(),
      namespaces: [],
      processes: [],
      directories: [],
    };
    this.#write();
  }

  get state(): InventoryState {
    return this.#state;
  }

  addNamespace(name: string): void {
    this.#state.namespaces.push(name);
    this.#write();
  }

  addProcess(entry: ProcessEntry): void {
    this.#state.processes.push(entry);
    this.#write();
  }

  addDirectory(path: string): void {
    this.#state.directories.push(path);
    this.#write();
  }

  #write(): void {
    writeFileSync(`${this.#path}.new`, `${JSON.stringify(this.#state, undefined, 2)}\n`, { mode: 0o600 });
    renameSync(`${this.#path}.new`, this.#path);
  }
}

/** Reads the inventory in a run directory. Returns undefined if there is none. */
export function readInventory(runDirectory: string): InventoryState | undefined {
  let text: string;
  try {
    text = readFileSync(inventoryPath(runDirectory), "utf8");
  } catch {
    return undefined;
  }
  const state = JSON.parse(text) as InventoryState;
  if (state.format !== 1)
    throw new Error(`${inventoryPath(runDirectory)} was written by another version: remove what it lists`);
  return state;
}

function inventoryPath(runDirectory: string): string {
  return join(runDirectory, "state.json");
}
