/** Up to this many changes are spliced into the list one by one. More changes are cheaper to sort in. */
const MOST_SPLICED = 32;

/** A sorted list of keyed values. It rereads only the keys that were invalidated. */
export class SortedView<T, Shown> {
  readonly #read: (key: string) => T | undefined;
  readonly #compare: (a: T, b: T) => number;
  readonly #show: (value: T) => Shown;
  readonly #listedByKey = new Map<string, T>();
  readonly #outdated = new Set<string>();
  /** The values as of the last `update`, and what each of them shows. `update` changes both arrays in place. */
  sorted: T[] = [];
  shown: Shown[] = [];

  /**
   * @param read returns a key's current value, which must be the same object as long as it has not changed
   * @param compare must not consider the values of two keys equal
   */
  constructor(read: (key: string) => T | undefined, compare: (a: T, b: T) => number, show: (value: T) => Shown) {
    this.#show = show;
    this.#read = read;
    this.#compare = compare;
  }

  /** @param isGone true if the key has no value now, so that a key that was never listed can be forgotten */
  invalidate(key: string, isGone = false): void {
    if (isGone && !this.#listedByKey.has(key)) this.#outdated.delete(key);
    else this.#outdated.add(key);
  }

  /** Returns true if a value has changed. Takes constant time if no key was invalidated. */
  update(): boolean {
    if (this.#outdated.size === 0) return false;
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
    const changes = removed.size + added.length;
    if (changes > MOST_SPLICED) {
      // The kept values are already in order, and the runtimes' sort takes advantage of that.
      const kept = this.sorted.filter((value) => !removed.has(value));
      this.sorted = kept.concat(added).sort(this.#compare);
      this.shown = this.sorted.map(this.#show);
      return true;
    }
    for (const value of removed) {
      const successor = added.findIndex((other) => this.#compare(value, other) === 0);
      this.#splice(value, 1, successor < 0 ? [] : added.splice(successor, 1));
    }
    for (const value of added) this.#splice(value, 0, [value]);
    return changes > 0;
  }

  #splice(at: T, count: number, values: readonly T[]): void {
    const place = this.#placeOf(at);
    this.sorted.splice(place, count, ...values);
    this.shown.splice(place, count, ...values.map(this.#show));
  }

  /** Returns the index of the first listed value that is not less than this value. */
  #placeOf(value: T): number {
    let from = 0;
    for (let to = this.sorted.length; from < to;) {
      const middle = (from + to) >> 1;
      if (this.#compare(this.sorted[middle] as T, value) < 0) from = middle + 1;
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
