/** Splits one rate limit among the workers. The kernel chooses the worker of each connection, so their load differs. */

export interface WorkerUse {
  /** Rate of the bytes that the worker let through. */
  readonly bitsPerSecond: number;
  /** Flows that wait for the limit. */
  readonly waiting: number;
}

/** The least share of a worker, as a part of the limit. A new flow can use it until the next split. */
const FLOOR = 0.05;
/** If no flow of a worker waits, its share is its current rate times this factor, so that the rate can grow. */
const ROOM = 1.25;

/**
 * Returns each worker's share of a limit, in bits per second. Workers without waiting flows get what they use. The
 * waiting flows share the rest equally, on whichever worker they are.
 */
export function sharesOf(limit: number, uses: readonly WorkerUse[]): number[] {
  if (uses.length === 1) return [limit];
  const waiting = uses.reduce((sum, use) => sum + use.waiting, 0);
  const floor = limit * FLOOR;
  if (waiting === 0) {
    const used = uses.reduce((sum, use) => sum + use.bitsPerSecond, 0);
    const spare = Math.max(0, limit - used) / uses.length;
    return uses.map((use) => Math.min(limit, Math.max(floor, use.bitsPerSecond + spare)));
  }
  const modest = uses.reduce((sum, use) => sum + (use.waiting === 0 ? use.bitsPerSecond : 0), 0);
  const left = Math.max(0, limit - modest);
  return uses.map((use) =>
    use.waiting === 0
      ? Math.min(limit, Math.max(floor, use.bitsPerSecond * ROOM))
      : Math.max(floor, (left * use.waiting) / waiting),
  );
}
