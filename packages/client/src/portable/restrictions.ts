/**
 * Keeps a caller from dropping a restricting field that it does not know. A write replaces the whole resource, so the
 * omission of such a field would widen access. A caller removes the field with a keyword.
 */

/** For each type of resource: the fields that an omission does not remove, and the keyword that does. */
const REMOVAL_KEYWORDS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  rule: { expires_at: "never", except: [] },
};

/**
 * Returns the name of a restricting field that the resource has and that the input omits, or `undefined`.
 * @param before the present resource, or `undefined` if the input creates it
 */
export function droppedRestriction(type: string, before: object | undefined, input: object): string | undefined {
  return omitted(type, before, input)[0]?.[0];
}

/** Returns the input, with the removal keyword for each restricting field that the resource has and that the input omits. */
export function withExplicitRemovals<T extends object>(type: string, before: object | undefined, input: T): T {
  return { ...input, ...Object.fromEntries(omitted(type, before, input)) };
}

function omitted(type: string, before: object | undefined, input: object): [field: string, keyword: unknown][] {
  const has = (item: object | undefined, field: string) => Reflect.get(item ?? {}, field) !== undefined;
  return Object.entries(REMOVAL_KEYWORDS[type] ?? {}).filter(([field]) => has(before, field) && !has(input, field));
}
