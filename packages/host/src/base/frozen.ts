/** Makes snapshots read-only, so that a reader can return the same object again without checking it. */

/**
 * Freezes a value in place, including the arrays, plain objects, dates, maps and sets in it. Instances of other classes
 * are not frozen, because their own methods may need to change them.
 */
export function frozen<T>(value: T): T {
  const objects = new Set<unknown>([value]);
  // The loop also visits the objects that it adds. Recursion could overflow the stack on a deeply nested value.
  for (const object of objects) {
    if (typeof object !== "object" || object === null) continue;
    const prototype: unknown = Object.getPrototypeOf(object);
    const readOnly = READ_ONLY_BY_PROTOTYPE.get(prototype);
    if (readOnly !== undefined) Object.setPrototypeOf(object, readOnly);
    else if (!Array.isArray(object) && prototype !== Object.prototype && prototype !== null) continue;
    Object.freeze(object);
    const parts = object instanceof Map || object instanceof Set ? [...object.entries()].flat() : Object.values(object);
    for (const part of parts) if (typeof part === "object") objects.add(part);
  }
  return value;
}

/** Prototypes that disable the mutating methods of dates, maps and sets, which `Object.freeze` does not block. */
const READ_ONLY_BY_PROTOTYPE = new Map<unknown, object>(
  [Date.prototype, Map.prototype, Set.prototype].map((prototype) => [prototype, withoutMutators(prototype)]),
);

function withoutMutators(prototype: object): object {
  const mutators = Object.getOwnPropertyNames(prototype).filter((name) =>
    /^(set|add|delete|clear|getOrInsert)/.test(name),
  );
  return Object.create(prototype, Object.fromEntries(mutators.map((name) => [name, { value: refuseChange }])));
}

function refuseChange(): never {
  throw new TypeError("this value is read-only: change a copy of it");
}
