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
