import { setTimeout as sleep } from "node:timers/promises";
import * as Flags from "@oclif/core/flags";
import { type GlobalFlags, outputFormat } from "../oclif/base-command.ts";
import { integerFlag } from "../oclif/read-flags.ts";

const DEFAULT_INTERVAL_SECONDS = 2;
export const CLEAR_SCREEN = "\u001b[2J\u001b[H";

export const watchFlags = {
  watch: Flags.boolean({ char: "w", summary: "Repeat until Ctrl-C." }),
  interval: integerFlag({
    min: 1,
    max: 3600,
    helpValue: "SECONDS",
    summary: "Refresh interval for --watch. Default: 2.",
    dependsOn: ["watch"],
  }),
};

interface WatchFlags extends GlobalFlags {
  readonly watch: boolean;
  readonly interval?: number | undefined;
}

/** Calls `showOnce` once, or repeatedly with `--watch`. On a terminal, each table replaces the previous table. */
export async function watch(flags: WatchFlags, showOnce: () => Promise<void>): Promise<void> {
  const isScreen = process.stdout.isTTY && outputFormat(flags) === "table";
  while (true) {
    if (flags.watch && isScreen) process.stdout.write(CLEAR_SCREEN);
    await showOnce();
    if (!flags.watch) return;
    await sleep((flags.interval ?? DEFAULT_INTERVAL_SECONDS) * 1000);
  }
}
