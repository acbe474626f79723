/**
 * The order of the changes of one item: a hybrid logical clock, which also keeps the time of the device's own clock. The order is total, so
 * a change that beats another also beats all that the other has replaced.
 * Source: Kulkarni et al., "Logical Physical Clocks" (OPODIS 2014).
 */

/** A change's place among the changes of its item. It is part of the record's body, so a renewal does not move it. */
export interface Stamp {
  /** The device's clock, unless the device knew a change from that clock's future. Then it is no less than the era of that change. */
  readonly era: number;
  /** The device's clock in milliseconds. It decides within an era. */
  readonly at: number;
  /** Above all counts that the device knew, and no less than the era. Version 0.2 orders by this alone. */
  readonly count: number;
}

export interface Change extends Stamp {
  readonly version: number;
  readonly device: string;
}

/** No later era can follow this one, so in it the counts and then the records' versions decide. */
const LAST = Number.MAX_SAFE_INTEGER;

/** Positive if `a` beats `b`, negative if `b` beats `a`. */
export function compareStamps(a: Stamp, b: Stamp): number {
  return a.era - b.era || (a.era < LAST && a.at - b.at) || a.count - b.count;
}

/** The change that counts. */
export function winnerOf<C extends Change>(changes: readonly C[]): C | undefined {
  if (changes.length < 2) return changes[0];
  return changes.toSorted((a, b) => compareStamps(b, a) || b.version - a.version || (a.device < b.device ? 1 : -1))[0];
}

/** The stamp of a change that beats the known ones. */
export function stampAfter(known: readonly Stamp[], now: number): Stamp {
  const above = (numberOf: (stamp: Stamp) => number) => Math.min(Math.max(1, now, ...known.map(numberOf)), LAST);
  return { era: above(({ era, at }) => (at > now ? era + 1 : era)), at: now, count: above(({ count }) => count + 1) };
}
