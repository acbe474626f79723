/**
 * Returns a function that computes each result once. `keyOf` derives the cache key, which defaults to the first
 * argument.
 */
export function memoized<A extends readonly unknown[], R>(
  compute: (...args: A) => R,
  keyOf: (...args: A) => unknown = (...args) => args[0],
): (...args: A) => R {
  const resultByKey = new Map<unknown, R>();
  return (...args) => {
    const key = keyOf(...args);
    if (!resultByKey.has(key)) resultByKey.set(key, compute(...args));
    return resultByKey.get(key) as R;
  };
}
