import { Config } from "@oclif/core/config";
import type { Options } from "@oclif/core/interfaces";
import { run as runOclif } from "@oclif/core/run";
import manifest from "../package.json" with { type: "json" };
import { assumeShell } from "./host/environment.ts";

/**
 * oclif finds the commands in `commands/`, which is next to this file in the source tree and next to the built program.
 */
const options = { root: import.meta.dirname, pjson: { ...manifest, name: "arctic" } } as unknown as Options;

/** Runs the command that `argv` names, and propagates its errors. */
export async function run(argv: string[]): Promise<void> {
  assumeShell();
  await runOclif(argv, options);
}

/** oclif's metadata for all commands. */
export function loadConfig(): Promise<Config> {
  assumeShell();
  return Config.load(options);
}
