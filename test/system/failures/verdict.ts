/** Classifies the cells of a failure as equal, explained by the manual, or faulty. Pure. */
import { type Cell, differs } from "./judge.ts";
import { KNOWN_DIFFERENCES, type KnownDifference } from "./known.ts";
import type { Failure } from "./matrix.ts";

export type Verdict =
  | { readonly kind: "equal" | "fault"; readonly cell: Cell }
  | { readonly kind: "known"; readonly cell: Cell; readonly difference: KnownDifference };

export function verdictOf(failure: Failure, cell: Cell, toleranceS: number): Verdict {
  if (!differs(cell, toleranceS)) return { kind: "equal", cell };
  const difference = KNOWN_DIFFERENCES.find(({ explains }) => explains(failure, cell));
  return difference === undefined ? { kind: "fault", cell } : { kind: "known", cell, difference };
}
