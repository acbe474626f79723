/**
 * Orders the changes to one item with a hybrid logical clock that also keeps the device's wall-clock time. The order is
 * total, so a change that beats another change also beats every change that the loser replaced.
 * Source: Kulkarni et al., "Logical Physical Clocks" (OPODIS 2014).
 */

/** A change's position among the changes to its item. It is in the record's body, so renewal does not alter it. */
export interface Stamp {
  /** The device's time. If the device knew of a change dated in its future, it is at least that change's era. */
  readonly era: number;
  /** The device's time in milliseconds. It orders the changes within an era. */
  readonly at: number;
  /** Greater than all counts that the device knew, and at least the era. */
  readonly count: number;
}

export interface ItemChange extends Stamp {
  readonly version: number;
  readonly device: string;
}

/** The highest era. No era can follow it, so its changes are ordered by count, and then by record version. */
const LAST = Number.MAX_SAFE_INTEGER;

/** Positive if `a` beats `b`, negative if `b` beats `a`. */
export function compareStamps(a: Stamp, b: Stamp): number {
  return a.era - b.era || (a.era < LAST && a.at - b.at) || a.count - b.count;
}

/** Returns the winning change. */
export function winnerOf<C extends ItemChange>(changes: readonly C[]): C | undefined {
  return ranked(changes)[0];
}

/** Returns the changes with the winner first. */
export function ranked<C extends ItemChange>(changes: readonly C[]): readonly C[] {
  if (changes.length < 2) return changes;
  return changes.toSorted((a, b) => compareStamps(b, a) || b.version - a.version || (a.device < b.device ? 1 : -1));
}

/** Returns a stamp that beats all known stamps. */
export function stampAfter(known: readonly Stamp[], now: number): Stamp {
  const above = (numberOf: (stamp: Stamp) => number) => Math.min(Math.max(1, now, ...known.map(numberOf)), LAST);
  return { era: above(({ era, at }) => (at > now ? era + 1 : era)), at: now, count: above(({ count }) => count + 1) };
}
