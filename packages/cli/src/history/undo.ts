/** Lets a command undo somebody's change only if the operator names that change. */

import type { ClientAuth, UndoneChange } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { ALL_CHANGES, idsOf, undoneText, unnamed } from "@arctic/controlplane";
import * as Flags from "@oclif/core/flags";
import { EXIT, Failure } from "../host/failure.ts";
import { confirm } from "../host/prompt.ts";
import { oneLine } from "../view/table.ts";

const SHOWN = 20;

export const undoFlags = {
  undo: Flags.string({
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ",",
    helpValue: "CHANGES",
    summary: `Ids of other people's changes that this may undo, separated by commas, or ${ALL_CHANGES}. --yes does not confirm those.`,
  }),
};

export const renameFlags = {
  undo: Flags.string({
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ",",
    helpValue: "SITES",
    summary: "Rename although these sites are down. A restriction that was made there under the former name is lost.",
  }),
};

interface UndoFlags {
  readonly undo?: readonly string[] | undefined;
  readonly yes: boolean;
}

/**
 * Returns the ids of the changes that the command may undo. Asks on a terminal about those that `--undo` does not name,
 * and otherwise throws a Failure.
 * @param remedy how to keep the changes
 */
export async function confirmUndoing(
  undone: readonly UndoneChange[],
  flags: UndoFlags,
  remedy: string,
): Promise<string[]> {
  const named = (flags.undo ?? []).map((id) => id.trim().toLowerCase());
  const open = unnamed(undone, named);
  if (open.length === 0) return named;
  if (flags.yes || !process.stdin.isTTY)
    throw new Failure(EXIT.general, "UNDOES_CHANGES", undoneLines(open).join("\n"), {
      next: `Nothing was changed. ${remedy}, or add --undo ${idsOf(open).join(",")}`,
      details: open,
    });
  await confirm(`Undo ${countText(open.length, "change")} that you did not name?`, flags);
  return [...named, ...idsOf(open)];
}

export function undoneLines(undone: readonly UndoneChange[]): string[] {
  const lines = undone.slice(0, SHOWN).map((one) => oneLine(`this undoes ${undoneText(one)}`));
  return undone.length > SHOWN ? [...lines, `this undoes ${undone.length - SHOWN} more changes`] : lines;
}

/** Returns the author that the history names for this caller. An access token does not reveal its author. */
export function authorOf(auth: ClientAuth): string | undefined {
  if (auth.type === "credentials") return auth.clientId;
  return auth.type === "recovery" ? "root" : undefined;
}
