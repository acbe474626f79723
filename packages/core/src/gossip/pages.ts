import * as LIMITS from "../base/limits.ts";

/**
 * The order in which records are sent: clients, keys and admissions first, then revocations and peers. All other
 * records depend on these.
 */
const ORDER = ["credential", "rotation", "admission", "lease", "revocation", "peer"];

export function inGossipOrder<T extends { readonly kind: string }>(records: readonly T[]): T[] {
  return [...records].sort((a, b) => rank(a.kind) - rank(b.kind));
}

/** A record and its serialized form. */
interface Serialized {
  readonly record: { readonly kind: string };
  readonly text: string;
  readonly chars?: number;
}

/** Sorts records into gossip order, and splits them into pages of limited size. */
export function pagesOf<T extends Serialized>(records: readonly T[]): T[][] {
  const pages: T[][] = [];
  let page: T[] = [];
  let size = 0;
  for (const entry of [...records].sort((a, b) => rank(a.record.kind) - rank(b.record.kind))) {
    const chars = entry.chars ?? entry.text.length;
    if (page.length > 0 && size + chars > LIMITS.pageChars) {
      pages.push(page);
      page = [];
      size = 0;
    }
    page.push(entry);
    size += chars;
  }
  if (page.length > 0) pages.push(page);
  return pages;
}

function rank(kind: string): number {
  const index = ORDER.indexOf(kind);
  return index < 0 ? ORDER.length : index;
}
