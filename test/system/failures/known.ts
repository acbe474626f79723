/**
 * The differences that the matrix still finds. The table "when something fails" in docs/firewalls.md has exactly these
 * rows, and a run of the whole matrix fails if it finds another difference, or misses one of these.
 */
import type { Cell } from "./judge.ts";
import type { Failure } from "./matrix.ts";

export interface KnownDifference {
  /** The first column of the table. */
  readonly text: string;
  explains(failure: Failure, cell: Cell): boolean;
}

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [];
