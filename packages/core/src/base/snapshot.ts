/** Core shares no mutable state with its caller: it keeps frozen copies of its inputs, and returns frozen values. */
import * as LIMITS from "./limits.ts";

/**
 * Returns a deeply frozen copy of arrays and plain objects, or the value itself if it is already deeply frozen. Bytes
 * are copied, because they cannot be frozen. -0 becomes 0, as it does in JSON. Instances of classes, and values that
 * are nested too deep for any message, stay as they are: the validation that follows refuses them.
 */
export function frozenCopy<T>(value: T): T {
  return copy(value, LIMITS.parseDepth, []) as T;
}

function copy(value: unknown, depthLeft: number, ancestors: unknown[]): unknown {
  if (typeof value !== "object" || value === null) return value === 0 ? 0 : value;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  const isList = Array.isArray(value);
  const prototype = Object.getPrototypeOf(value);
  const isPlain = isList || prototype === Object.prototype || prototype === null;
  if (!isPlain || depthLeft === 0 || ancestors.includes(value)) return value;
  // The spread reads each getter once, and keeps a key `__proto__` as an ordinary key.
  const parts = (isList ? [...value] : { ...value }) as Record<string, unknown>;
  let isUnchanged = Object.isFrozen(value);
  ancestors.push(value);
  for (const key of Object.keys(parts)) {
    const part = copy(parts[key], depthLeft - 1, ancestors);
    if (Object.is(part, parts[key])) continue;
    parts[key] = part;
    isUnchanged = false;
  }
  ancestors.pop();
  return isUnchanged ? value : Object.freeze(parts);
}

/** Returns `previous` if it has the same data as `next`, and otherwise a frozen copy of `next`. */
export function nextSnapshot<T>(previous: T | undefined, next: T): T {
  return hasSameData(previous, next) ? (previous as T) : frozenCopy(next);
}

function hasSameData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (!(a instanceof Object && b instanceof Object)) return false;
  const keys = Object.keys(a) as (keyof object)[];
  return keys.length === Object.keys(b).length && keys.every((key) => hasSameData(a[key], b[key]));
}
