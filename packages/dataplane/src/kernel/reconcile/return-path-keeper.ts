import { createHash } from "node:crypto";
import { closeSync, writeSync } from "node:fs";
import { endKeeper, findKeepers, isKeeping, type Keeper, startKeeper } from "../../base/linux/keeper.ts";
import { LastFailure, type Log } from "../../base/linux/log.ts";
import { openPipe, type Runner } from "../../base/linux/runner.ts";
import { RETURN_PATH_TABLE } from "../../plan/desired/names.ts";
import type { TableParts } from "../../plan/nftables/nft.ts";
import { hookText, setText } from "../../plan/nftables/nft-objects.ts";

/**
 * Keeps a copy of the chains that an exit's open connections need, in a table with the flag `owner`. Such a table
 * survives `nft flush ruleset`, and lasts as long as the process that created it. Without the copy, the host would
 * reset masqueraded connections, or send their replies through its default route, until the data plane has restored its
 * main table. Linux before 5.13 refuses the flag.
 */
export interface ReturnPathKeeper {
  /** `undefined` removes the table. */
  set(parts: TableParts | undefined): Promise<void>;
}

/** All releases use this prefix, so that they find each other's keepers. */
const PREFIX = "way-back";

export function returnPathKeeper(runner: Runner, log: Log): ReturnPathKeeper {
  let keepers: readonly Keeper[] | undefined;
  const lastRefusal = new LastFailure();
  return {
    set: async (parts) => {
      const command = parts && commandFor(parts, RETURN_PATH_TABLE);
      const found = (keepers ?? findKeepers(PREFIX)).filter(isKeeping);
      const kept = command === undefined ? undefined : found.find(({ label }) => label === labelOf(command));
      await Promise.all(found.filter((keeper) => keeper !== kept).map(endKeeper));
      keepers = [kept ?? (command === undefined ? undefined : start(command))].filter((keeper) => keeper !== undefined);
      if (parts !== undefined && kept === undefined) await logRefusal(parts, runner, log, lastRefusal);
    },
  };
}

/**
 * Logs why nft refuses the table, using a dry run under another name. The keeper outlives this process, so its own
 * errors are not read.
 */
async function logRefusal(parts: TableParts, runner: Runner, log: Log, lastRefusal: LastFailure): Promise<void> {
  const command = commandFor(parts, `${RETURN_PATH_TABLE}_check`);
  const { code, stderr } = await runner.run(["nft", "--check", "-f", "-"], command);
  if (code === 0) return lastRefusal.clear();
  if (!lastRefusal.isNew(command, stderr)) return;
  const reason = "nft flush ruleset may end this exit's connections. The table that prevents it needs Linux 5.13";
  log.warn({ reason, error: stderr.trim().split("\n")[0] }, "return_path_not_kept");
}

/** Builds the table as a single line, because `nft -i` reads one command per line. */
function commandFor({ sets, chains }: TableParts, table: string): string {
  const texts = [
    ...sets.map((set) => `${setText(set)};`),
    ...chains.map(({ name, hook, rules }) => {
      const statements = hook === undefined ? rules : [hookText(hook), ...rules];
      return `chain ${name} { ${statements.join("; ")}; };`;
    }),
  ];
  return `table inet ${table} { flags owner; ${texts.join(" ")} }\n`;
}

/** The label includes a hash of the command, so that changed chains get a new keeper. */
const labelOf = (command: string): string =>
  `${PREFIX} ${createHash("sha256").update(command).digest("hex").slice(0, 16)}`;

function start(command: string): Keeper | undefined {
  const [read, write] = openPipe();
  writeSync(write, command);
  // nft holds both ends of the pipe, so its input never ends.
  const keeper = startKeeper(labelOf(command), ["nft", "-i"], [read, "ignore", "ignore", write]);
  for (const fd of [read, write]) closeSync(fd);
  return keeper;
}
