/** The navigation. On a phone it folds into a menu. */
import { useEffect, useRef, useState } from "preact/hooks";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";
import { signOut } from "../state/session.ts";

/** Each link's address and text, and the scope that its page needs. */
const NAVIGATION: readonly (readonly [string, string, string?])[] = [
  ["#/", "Overview"],
  ["#/access", "Access", "access.read"],
  ["#/devices", "Devices", "access.read"],
  ["#/people", "People", "access.read"],
  ["#/names", "Names", "access.read"],
  ["#/peers", "Peers"],
  ["#/traffic", "Traffic", "access.read"],
  ["#/flows", "Flows", "access.read"],
  ["#/trace", "Trace", "access.read"],
  ["#/history", "History"],
  ["#/services", "Services"],
];

export function Header({ state, path }: { readonly state: State; readonly path: string }) {
  const [isOpen, setOpen] = useState(false);
  const menu = useRef<HTMLButtonElement>(null);
  useEffect(() => setOpen(false), [path]);
  const closeOnEscape = ({ key }: KeyboardEvent): void => {
    if (key !== "Escape" || !isOpen) return;
    setOpen(false);
    menu.current?.focus();
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: it handles only Escape, for the controls inside it.
    <header class={isOpen ? "open" : undefined} onKeyDown={closeOnEscape}>
      <a class="brand" href="#/">
        Arctic
      </a>
      <button type="button" class="menu" ref={menu} aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Menu
      </button>
      <nav aria-label="Pages">
        {NAVIGATION.filter(([, , scope]) => scope === undefined || hasScope(state, scope)).map(([href, text]) => (
          <a
            key={href}
            href={href}
            aria-current={isWithin(path, href) ? "page" : undefined}
            onClick={() => setOpen(false)}
          >
            {text}
          </a>
        ))}
        <button type="button" class="quiet" onClick={() => void signOut()}>
          Sign out
        </button>
      </nav>
    </header>
  );
}

function isWithin(path: string, href: string): boolean {
  return href === "#/" ? path === href : path.startsWith(href);
}
