import type { Conflict } from "@arctic/client";
import { conflictText } from "@arctic/controlplane";
import { oneLine } from "../view/table.ts";

/** Describes a conflict between edits, with one line for each version. */
export function conflictLines(conflict: Conflict): string[] {
  const { title, kept, discarded } = conflictText(conflict);
  return [
    oneLine(`Concurrent changes of ${title}:`),
    `  kept:       ${oneLine(kept)}`,
    ...discarded.map((version) => `  discarded:  ${oneLine(version)}`),
    `  To accept this: arctic conflicts dismiss ${oneLine(conflict.subject)}`,
  ];
}
