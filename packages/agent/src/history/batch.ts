/** A batch names one run of a command. Its records carry the name, so every peer shows them as one entry of the history. */
import type { Change } from "@arctic/client/schema";

/** A new batch for a command such as `compose apply`. */
export function createBatch(command: string): string {
  const id = crypto.getRandomValues(new Uint32Array(1))[0]?.toString(16).padStart(8, "0");
  return `${id} ${command}`;
}

/** `undefined` if the value is no batch. */
export function batchFrom(value: unknown): Change["batch"] {
  const [, id, command] = (typeof value === "string" && /^([0-9a-f]{8}) ([a-z -]{1,32})$/.exec(value)) || [];
  return id === undefined || command === undefined ? undefined : { id, command };
}

/** What one command has changed. */
export interface HistoryEntry extends Pick<Change, "id" | "at" | "by" | "by_name" | "summary"> {
  /** The newest first. */
  readonly steps: readonly Change[];
}

/** Groups changes, which come newest first. An entry stands where its newest step stands. */
export function entriesOf(changes: readonly Change[]): HistoryEntry[] {
  const groups = Map.groupBy(changes, ({ id, batch, by }) => (batch === undefined ? id : `${batch.id} ${by}`));
  return [...groups.values()].map((steps) => {
    const { id, at, by, by_name, summary, batch } = steps.at(-1) as Change;
    if (batch === undefined || steps.length === 1) return { id, at, by, by_name, summary, steps };
    return { id: batch.id, at, by, by_name, summary: `${batch.command}: ${steps.length} steps`, steps };
  });
}

/** The changes that a rollback of an entry undoes: its own, all later ones, and the rest of their commands. */
export function changesSince(changes: readonly Change[], entry: HistoryEntry): Change[] {
  const oldestOf = ({ steps }: HistoryEntry) => changes.indexOf(steps.at(-1) as Change);
  let oldest = oldestOf(entry);
  // The entries come in the order of their newest steps, so one pass finds all that overlap.
  for (const other of entriesOf(changes))
    if (changes.indexOf(other.steps[0] as Change) <= oldest) oldest = Math.max(oldest, oldestOf(other));
  return changes.slice(0, oldest + 1);
}
