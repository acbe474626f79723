/** Lists that show their first items, and the others on request. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

interface FoldedProps<Item> {
  readonly items: readonly Item[];
  readonly shown?: number;
  children(some: readonly Item[]): ComponentChildren;
}

export function Folded<Item>({ items, shown = 5, children }: FoldedProps<Item>) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      {shown > 0 && children(items.slice(0, shown))}
      {items.length > shown && (
        <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
          <summary>{`${items.length - shown} more`}</summary>
          {isOpen && children(items.slice(shown))}
        </details>
      )}
    </>
  );
}

/** A sentence, or many of one kind. Each kind is folded by itself, so that a long list hides no other. */
export type Line = string | readonly string[];

export function Lines({ lines, shown = 10 }: { readonly lines: readonly Line[]; readonly shown?: number }) {
  return (
    <div class="lines">
      {lines.map((line, at) => (
        <Folded key={at} items={[line].flat()} shown={shown}>
          {(some) =>
            some.length > 0 && (
              <ul>
                {some.map((text) => (
                  <li key={text}>{text}</li>
                ))}
              </ul>
            )
          }
        </Folded>
      ))}
    </div>
  );
}
