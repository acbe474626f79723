/**
 * The order of the changes of one item: a hybrid logical clock, which also keeps the time of the device's own clock.
 * Source: Kulkarni et al., "Logical Physical Clocks" (OPODIS 2014).
 */

/** A change's place among the changes of its item. It is part of the record's body, so a renewal does not move it. */
export interface Stamp {
  /** The device's clock in milliseconds, or else one more than the highest count that it knew. Version 0.2 orders by this alone. */
  readonly count: number;
  /** The device's clock in milliseconds. */
  readonly at: number;
  /** The change beats those up to this count, whatever their time. 0 unless the device knew a change from its clock's future. */
  readonly after: number;
}

export interface Change extends Stamp {
  readonly version: number;
  readonly device: string;
}

/** The change that counts: the latest one by the clocks, of those that no other has replaced. */
export function winnerOf<C extends Change>(changes: readonly C[]): C | undefined {
  if (changes.length < 2) return changes[0];
  const byCount = changes.toSorted(
    (a, b) => b.count - a.count || b.version - a.version || (a.device < b.device ? 1 : -1),
  );
  let winner: C | undefined;
  let replacedUpTo = 0;
  for (const change of byCount) {
    if (change.count <= replacedUpTo) break;
    if (winner === undefined || change.at > winner.at) winner = change;
    replacedUpTo = Math.max(replacedUpTo, change.after);
  }
  return winner;
}

/**
 * The stamp of a change that beats the others. At the highest count the record's version decides.
 * @param ownCount the count of the record that the change overwrites, or 0
 */
export function stampAfter(others: readonly Stamp[], ownCount: number, now: number): Stamp {
  const highestOf = (stamps: readonly Stamp[]) => Math.max(0, ...stamps.map(({ count }) => count));
  const count = Math.min(Math.max(now, highestOf(others) + 1, ownCount + 1), Number.MAX_SAFE_INTEGER);
  return { count, at: now, after: highestOf(others.filter(({ at }) => at > now)) };
}
