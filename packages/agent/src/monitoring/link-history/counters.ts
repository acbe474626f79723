/** Turns readings of cumulative counters into increases. Pure: the caller passes the time. */

/** Two counters that restart together, such as the bytes that a service has sent and received. */
export type CounterPair = readonly [number, number];

export interface Increase {
  /** The sum over all sources. */
  readonly amounts: CounterPair;
  readonly durationMs: number;
}

interface Source {
  readonly values: CounterPair;
  /** The values before the counters dropped. Kept until the counters reach these values again. */
  readonly beforeFall: CounterPair | undefined;
}

/** An increase over a longer time cannot be assigned to a minute. */
const MAX_DURATION_MS = 60_000;

export class Counters {
  #sourceByName = new Map<string, Source>();
  #readAtMs = 0;

  /**
   * Takes the current values by source, and returns their increase since the previous call. A new source counts from
   * its first reading. Returns `undefined` if the increase is unknown: a counter was reset, or the previous reading is
   * too old.
   */
  advance(valuesByName: ReadonlyMap<string, CounterPair>, elapsedMs: number): Increase | undefined {
    const known = this.#sourceByName;
    const durationMs = elapsedMs - this.#readAtMs;
    this.#sourceByName = new Map();
    this.#readAtMs = elapsedMs;
    const amounts: [number, number] = [0, 0];
    let isCompared = false;
    let hasJumped = false;
    for (const [name, values] of valuesByName) {
      const source = known.get(name);
      let beforeFall = source?.beforeFall;
      if (source !== undefined && isBelow(values, source.values)) {
        beforeFall = source.values;
        hasJumped = true;
      } else if (beforeFall !== undefined && !isBelow(values, beforeFall)) {
        // An unreadable counter shows 0 for a while. The jump back to its old value is not traffic.
        beforeFall = undefined;
        hasJumped = true;
      } else if (source !== undefined) {
        amounts[0] += values[0] - source.values[0];
        amounts[1] += values[1] - source.values[1];
        isCompared = true;
      }
      this.#sourceByName.set(name, { values, beforeFall });
    }
    return isCompared && !hasJumped && durationMs <= MAX_DURATION_MS ? { amounts, durationMs } : undefined;
  }
}

function isBelow(values: CounterPair, other: CounterPair): boolean {
  return values[0] < other[0] || values[1] < other[1];
}
