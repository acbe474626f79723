/** Loads all pages of a list and returns their items. */
export async function allPages<P extends { readonly next_cursor?: string | undefined }, T>(
  load: (cursor: { readonly cursor?: string }) => Promise<P>,
  itemsOf: (page: P) => readonly T[],
): Promise<T[]> {
  const items: T[] = [];
  let page = await load({});
  items.push(...itemsOf(page));
  while (page.next_cursor !== undefined) {
    page = await load({ cursor: page.next_cursor });
    items.push(...itemsOf(page));
  }
  return items;
}
