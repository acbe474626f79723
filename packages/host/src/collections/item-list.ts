import { compareTexts, SortedView } from "../base/sorted-view.ts";
import type { Item, ItemCopy } from "./item-copy.ts";

/** Looking for marks takes time, so the items of a longer list keep their marks. */
const MOST_CHECKED = 1_000;

/**
 * The application's copy of a list of items. The application may sort the array or mark its items. The next `list`
 * notices that, and returns a new array.
 */
export class ItemList {
  readonly #view: SortedView<ItemCopy>;
  readonly #onMarked: (copy: ItemCopy) => void;
  #copies: readonly ItemCopy[] = [];
  /** The items of `#copies`: in a private array, and in the application's array. */
  #items: readonly Item<unknown>[] = [];
  #given: readonly Item<unknown>[] = [];

  /** @param onMarked must replace the copy, and invalidate its key */
  constructor(read: (key: string) => ItemCopy | undefined, onMarked: (copy: ItemCopy) => void) {
    this.#view = new SortedView(read, (a, b) => compareTexts(a.id, b.id) || compareTexts(a.by, b.by));
    this.#onMarked = onMarked;
  }

  invalidate(key: string, isGone: boolean): void {
    this.#view.invalidate(key, isGone);
  }

  list(): readonly Item<unknown>[] {
    if (this.#copies.length <= MOST_CHECKED) for (const copy of this.#copies) if (copy.isMarked) this.#onMarked(copy);
    const copies = this.#view.list();
    if (copies !== this.#copies) this.#items = copies.map(({ item }) => item);
    else if (isSameList(this.#given, this.#items)) return this.#given;
    this.#copies = copies;
    this.#given = this.#items.slice();
    return this.#given;
  }
}

function isSameList(a: readonly unknown[], b: readonly unknown[]): boolean {
  // `Object.is` is much faster than `===` here, because V8 then need not read the objects.
  for (let at = 0; at < a.length; at += 1) if (!Object.is(a[at], b[at])) return false;
  return a.length === b.length;
}
