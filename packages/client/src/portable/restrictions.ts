/**
 * A write replaces the whole resource, so an agent refuses or ignores the omission of a restricting field. A caller removes
 * such a field with a keyword.
 */

/** For each type of resource: the fields that an omission does not remove, and the keyword that does. */
const REMOVAL_KEYWORDS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  rule: { expires_at: "never", except: [] },
};

/** Returns the input, with the removal keyword for each restricting field that the resource has and that the input omits. */
export function withExplicitRemovals<T extends object>(type: string, before: object | undefined, input: T): T {
  const has = (item: object | undefined, field: string) => Reflect.get(item ?? {}, field) !== undefined;
  const omitted = Object.entries(REMOVAL_KEYWORDS[type] ?? {}).filter(
    ([field]) => has(before, field) && !has(input, field),
  );
  return { ...input, ...Object.fromEntries(omitted) };
}
