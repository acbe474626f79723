/**
 * A batch identifies one run of a CLI command. Its records carry the batch, so every peer shows them as one history
 * entry.
 */
import type { Change } from "@arctic/client/schema";
import { renameSentenceOf } from "./sentences.ts";

/** Parses a batch. Returns `undefined` if the value is not a batch. */
export function batchFrom(value: unknown): Change["batch"] {
  const [, id, command] = (typeof value === "string" && /^([0-9a-f]{8}) ([a-z -]{1,32})$/.exec(value)) || [];
  return id === undefined || command === undefined ? undefined : { id, command };
}

/** The changes that one command made. */
export interface HistoryEntry extends Pick<Change, "id" | "at" | "by" | "by_name" | "summary"> {
  /** The newest first. */
  readonly steps: readonly Change[];
}

/** Groups changes, given newest first, into entries. Entries are ordered by their newest step. */
export function entriesOf(changes: readonly Change[]): HistoryEntry[] {
  const groups = Map.groupBy(changes, ({ id, batch, by }) => (batch === undefined ? id : `${batch.id} ${by}`));
  return [...groups.values()].map((steps) => {
    const { id, at, by, by_name, summary, batch } = steps.at(-1) as Change;
    if (batch === undefined || steps.length === 1) return { id, at, by, by_name, summary, steps };
    return {
      id: batch.id,
      at,
      by,
      by_name,
      summary: renameSentenceOf(steps) ?? `${batch.command}: ${steps.length} steps`,
      steps,
    };
  });
}

/**
 * Returns the changes that rolling back an entry undoes: its own, all later changes, and the other steps of their
 * commands.
 */
export function changesSince(changes: readonly Change[], entry: HistoryEntry): Change[] {
  const oldestOf = ({ steps }: HistoryEntry) => changes.indexOf(steps.at(-1) as Change);
  let oldest = oldestOf(entry);
  // Entries are ordered by their newest step, so one pass finds all overlapping entries.
  for (const other of entriesOf(changes))
    if (changes.indexOf(other.steps[0] as Change) <= oldest) oldest = Math.max(oldest, oldestOf(other));
  return changes.slice(0, oldest + 1);
}
