/** Up to this many changes are spliced into the list one by one. More changes are cheaper to sort in. */
const MOST_SPLICED = 32;

/** A sorted list of keyed values. It rereads only the keys that were invalidated. */
export class SortedView<T> {
  readonly #read: (key: string) => T | undefined;
  readonly #compare: (a: T, b: T) => number;
  readonly #listedByKey = new Map<string, T>();
  readonly #outdated = new Set<string>();
  /** Neither shared nor frozen: the runtimes copy a frozen array much more slowly. */
  #sorted: T[] = [];
  #list: readonly T[] | undefined;

  /**
   * @param read returns a key's current value, which must be the same object as long as it has not changed
   * @param compare must not consider the values of two keys equal
   */
  constructor(read: (key: string) => T | undefined, compare: (a: T, b: T) => number) {
    this.#read = read;
    this.#compare = compare;
  }

  /** @param isGone true if the key has no value now, so that a key that was never listed can be forgotten */
  invalidate(key: string, isGone = false): void {
    if (isGone && !this.#listedByKey.has(key)) this.#outdated.delete(key);
    else this.#outdated.add(key);
  }

  /** Returns the same frozen list until a value changes, and takes constant time if no key was invalidated. */
  list(): readonly T[] {
    if (this.#outdated.size > 0) this.#update();
    this.#list ??= Object.freeze(this.#sorted.slice());
    return this.#list;
  }

  #update(): void {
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
      this.#list = undefined;
    }
    this.#outdated.clear();
    if (removed.size + added.length > MOST_SPLICED) {
      // The kept values are already in order, and the runtimes' sort takes advantage of that.
      const kept = this.#sorted.filter((value) => !removed.has(value));
      this.#sorted = kept.concat(added).sort(this.#compare);
      return;
    }
    for (const value of removed) {
      const successor = added.findIndex((other) => this.#compare(value, other) === 0);
      this.#sorted.splice(this.#placeOf(value), 1, ...(successor < 0 ? [] : added.splice(successor, 1)));
    }
    for (const value of added) this.#sorted.splice(this.#placeOf(value), 0, value);
  }

  /** Returns the index of the first listed value that is not less than this value. */
  #placeOf(value: T): number {
    let from = 0;
    for (let to = this.#sorted.length; from < to; ) {
      const middle = (from + to) >> 1;
      if (this.#compare(this.#sorted[middle] as T, value) < 0) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}

/** Orders strings by their code units, so that the order is the same on every device. */
export function compareTexts(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
