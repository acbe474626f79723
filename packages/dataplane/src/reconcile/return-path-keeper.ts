import { createHash } from "node:crypto";
import { closeSync, writeSync } from "node:fs";
import { ANSWER_GUARD, RETURN_PATH_CHAINS, RETURN_PATH_SETS } from "../gateway/return-path.ts";
import { endKeeper, findKeepers, isKeeping, type Keeper, startKeeper } from "../linux/keeper.ts";
import { openPipe } from "../linux/runner.ts";
import { setText } from "../nftables/nft-objects.ts";
import { RETURN_PATH_TABLE } from "../planning/names.ts";

/**
 * Keeps a copy of the chains that an exit's open connections need, in a table with the flag `owner`. `nft flush ruleset` spares
 * such a table, and it lasts as long as the process that created it. Without the copy, the host would reset masqueraded
 * connections, or send their replies by its default route, until the data plane has restored its own table. Linux before 5.13
 * refuses the flag.
 */
export interface ReturnPathKeeper {
  set(isWanted: boolean): Promise<void>;
}

const SETS = [...RETURN_PATH_SETS, ANSWER_GUARD.set].map((set) => `${setText(set)};`);
const CHAINS = [...RETURN_PATH_CHAINS, ANSWER_GUARD.chain].map(
  ({ name, rules }) => `chain ${name} { ${rules.map((rule) => rule.replace(/;?$/, ";")).join(" ")} };`,
);
/** `nft -i` reads one command from each line. */
const COMMAND = `table inet ${RETURN_PATH_TABLE} { flags owner; ${[...SETS, ...CHAINS].join(" ")} }\n`;
/** Every release finds the keepers of the others by this prefix. */
const PREFIX = "way-back";
/** A release with other chains replaces the keeper. */
const LABEL = `${PREFIX} ${createHash("sha256").update(COMMAND).digest("hex").slice(0, 16)}`;

export function returnPathKeeper(): ReturnPathKeeper {
  let keepers: readonly Keeper[] | undefined;
  return {
    set: async (isWanted) => {
      const found = (keepers ?? findKeepers(PREFIX)).filter(isKeeping);
      const kept = found.find(({ label }) => isWanted && label === LABEL);
      await Promise.all(found.filter((keeper) => keeper !== kept).map(endKeeper));
      keepers = [kept ?? (isWanted ? start() : undefined)].filter((keeper) => keeper !== undefined);
    },
  };
}

function start(): Keeper | undefined {
  const [read, write] = openPipe();
  writeSync(write, COMMAND);
  // nft holds both ends, so its input never ends.
  const keeper = startKeeper(LABEL, ["nft", "-i"], [read, "ignore", "ignore", write]);
  for (const fd of [read, write]) closeSync(fd);
  return keeper;
}
