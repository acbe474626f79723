import type { ComponentChildren } from "preact";

const SHOWN = 5;

interface FoldedProps<Item> {
  readonly items: readonly Item[];
  children(some: readonly Item[]): ComponentChildren;
}

/** Shows the first items of a list, and the others on request. */
export function Folded<Item>({ items, children }: FoldedProps<Item>) {
  return (
    <>
      {children(items.slice(0, SHOWN))}
      {items.length > SHOWN && (
        <details>
          <summary>{`${items.length - SHOWN} more`}</summary>
          {children(items.slice(SHOWN))}
        </details>
      )}
    </>
  );
}
