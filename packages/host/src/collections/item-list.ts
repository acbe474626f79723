import { compareTexts, SortedView } from "../base/sorted-view.ts";
import type { Item, ItemCopy } from "./item-copy.ts";

/** Looking for modifications takes time, so the items of a longer list keep them. */
const MOST_CHECKED = 1_000;

/**
 * The application's copy of a list of items. The application may sort the array or modify its items. The next `list`
 * notices that, and returns a new array.
 */
export class ItemList {
  readonly #view: SortedView<ItemCopy, Item<unknown>>;
  readonly #onChanged: (copy: ItemCopy) => void;
  #given: readonly Item<unknown>[] = [];

  /** @param onChanged must replace the copy, and invalidate its key */
  constructor(read: (key: string) => ItemCopy | undefined, onChanged: (copy: ItemCopy) => void) {
    this.#view = new SortedView(
      read,
      (a, b) => compareTexts(a.id, b.id) || compareTexts(a.by, b.by),
      ({ item }) => item,
    );
    this.#onChanged = onChanged;
  }

  invalidate(key: string, isGone: boolean): void {
    this.#view.invalidate(key, isGone);
  }

  list(): readonly Item<unknown>[] {
    const view = this.#view;
    if (view.sorted.length <= MOST_CHECKED) for (const copy of view.sorted) if (copy.isChanged) this.#onChanged(copy);
    if (view.update() || !isSameList(this.#given, view.shown)) this.#given = view.shown.slice();
    return this.#given;
  }
}

function isSameList(a: readonly unknown[], b: readonly unknown[]): boolean {
  // `Object.is` is much faster than `===` here, because V8 then need not read the objects.
  for (let at = 0; at < a.length; at += 1) if (!Object.is(a[at], b[at])) return false;
  return a.length === b.length;
}
