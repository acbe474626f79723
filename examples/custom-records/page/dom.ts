/** Returns the element with this id. Throws if the HTML does not have the expected form. */
export function byId<T extends HTMLElement>(id: string, type: new () => T): T {
  const element = document.getElementById(id);
  if (!(element instanceof type)) throw new Error(`index.html has no ${type.name} #${id}`);
  return element;
}

/** Creates an element. User input is added as text, never as HTML. */
export function el<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  properties: Partial<Omit<HTMLElementTagNameMap[K], "style" | "dataset">>,
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[K] {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/** An item's element, and a function that updates the element without interrupting a user who is editing it. */
export interface Piece<T> {
  readonly element: HTMLElement;
  update(item: T): void;
}

/**
 * Returns a function that updates a list to show the given items. An item keeps its element as long as its key stays
 * the same.
 */
export function keyedList<T>(list: HTMLElement, keyOf: (item: T) => string, create: (item: T) => Piece<T>) {
  const pieceByKey = new Map<string, Piece<T>>();
  return (items: readonly T[]): void => {
    const keys = new Set(items.map(keyOf));
    for (const [key, { element }] of pieceByKey) {
      if (keys.has(key)) continue;
      element.remove();
      pieceByKey.delete(key);
    }
    items.forEach((item, index) => {
      const key = keyOf(item);
      const piece = pieceByKey.get(key) ?? create(item);
      pieceByKey.set(key, piece);
      piece.update(item);
      // A moved element loses its focus, so move it only if necessary.
      if (list.children[index] !== piece.element) list.insertBefore(piece.element, list.children[index] ?? null);
    });
  };
}

/** Creates an element that shows a time of day, and also the date if it is not today. */
export function timeElement(at: number): HTMLTimeElement {
  const date = new Date(at);
  const isToday = date.toDateString() === new Date().toDateString();
  const text = isToday
    ? date.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" })
    : date.toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  return el("time", { dateTime: date.toISOString(), title: date.toLocaleString() }, text);
}
