import { compareTexts, SortedView } from "@arctic/host/internal";
import type { Item, ItemCopy } from "./item-copy.ts";

/**
 * The application's copy of a list of items. The application may sort the array or mark its items. The next `list`
 * notices that, and returns a new array.
 */
export class ItemList {
  readonly #view: SortedView<ItemCopy>;
  readonly #onMarked: (copy: ItemCopy) => void;
  /** The copies that `#given` was made from, in an array that is not frozen and therefore faster to read. */
  #copies: readonly ItemCopy[] = [];
  #listed: readonly ItemCopy[] | undefined;
  #given: readonly Item<unknown>[] = [];

  /** @param onMarked must replace the copy, and invalidate its key */
  constructor(read: (key: string) => ItemCopy | undefined, onMarked: (copy: ItemCopy) => void) {
    this.#view = new SortedView(read, (a, b) => compareTexts(a.id, b.id) || compareTexts(a.by, b.by));
    this.#onMarked = onMarked;
  }

  invalidate(key: string): void {
    this.#view.invalidate(key);
  }

  list(): readonly Item<unknown>[] {
    const copies = this.#copies;
    const given = this.#given;
    let isIntact = given.length === copies.length;
    for (let at = 0; at < copies.length; at += 1) {
      const copy = copies[at] as ItemCopy;
      if (copy.isMarked) this.#onMarked(copy);
      isIntact &&= given[at] === copy.item;
    }
    const listed = this.#view.list();
    if (listed === this.#listed && isIntact) return given;
    this.#listed = listed;
    this.#copies = [...listed];
    this.#given = this.#copies.map(({ item }) => item);
    return this.#given;
  }
}
