/** Groups items by the key that `keyOf` returns, in the order of first appearance. */
export function groupBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, T[]> {
  const itemsByKey = new Map<K, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = itemsByKey.get(key);
    if (group === undefined) itemsByKey.set(key, [item]);
    else group.push(item);
  }
  return itemsByKey;
}

/** Removes the oldest entries of a map or set until at most `most` are left. */
export function keepLatest<K>(held: Pick<Map<K, unknown>, "keys" | "delete" | "size">, most: number): void {
  for (const oldest of held.keys()) {
    if (held.size <= most) return;
    held.delete(oldest);
  }
}

/** Returns the median, or 0 for an empty list. For an even count, returns the higher of the two middle values. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

/** Makes this the latest entry of the map, and removes the oldest entries beyond `most`. */
export function setLatest<K, V>(held: Map<K, V>, key: K, value: V, most: number): void {
  held.delete(key);
  held.set(key, value);
  keepLatest(held, most);
}

/** Bounds the memory of a cache that lives as long as its process. */
const MOST_RESULTS = 32_768;

/** Caches the results of a pure function. `keyOf` derives the cache key, which defaults to the first argument. */
export function memoized<A extends readonly unknown[], R>(
  compute: (...args: A) => R,
  keyOf: (...args: A) => unknown = (...args) => args[0],
): (...args: A) => R {
  const resultByKey = new Map<unknown, R>();
  return (...args) => {
    const key = keyOf(...args);
    const known = resultByKey.get(key);
    if (known !== undefined || resultByKey.has(key)) return known as R;
    if (resultByKey.size >= MOST_RESULTS) resultByKey.clear();
    const result = compute(...args);
    resultByKey.set(key, result);
    return result;
  };
}
