/** A sorted, frozen list of keyed values. It rereads only the keys that were invalidated. */
export class SortedView<T> {
  readonly #read: (key: string) => T | undefined;
  readonly #compare: (a: T, b: T) => number;
  readonly #listedByKey = new Map<string, T>();
  readonly #outdated = new Set<string>();
  #list: readonly T[] = Object.freeze([]);

  /** @param read returns a key's current value, which must be the same object as long as it has not changed */
  constructor(read: (key: string) => T | undefined, compare: (a: T, b: T) => number) {
    this.#read = read;
    this.#compare = compare;
  }

  invalidate(key: string): void {
    this.#outdated.add(key);
  }

  /** Returns the same list until a value changes, and takes constant time if no key was invalidated. */
  list(): readonly T[] {
    if (this.#outdated.size === 0) return this.#list;
    const removed = new Set<T>();
    const added: T[] = [];
    for (const key of this.#outdated) {
      const before = this.#listedByKey.get(key);
      const after = this.#read(key);
      if (after === before) continue;
      if (before !== undefined) removed.add(before);
      if (after === undefined) this.#listedByKey.delete(key);
      else {
        this.#listedByKey.set(key, after);
        added.push(after);
      }
    }
    this.#outdated.clear();
    if (removed.size + added.length === 0) return this.#list;
    // The kept values are already in order, and the runtimes' sort takes advantage of that.
    const kept = this.#list.filter((value) => !removed.has(value));
    this.#list = Object.freeze(kept.concat(added).sort(this.#compare));
    return this.#list;
  }
}

/** Orders strings by their code units, so that the order is the same on every device. */
export function compareTexts(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
