/**
 * Detects whether the application has modified an object that it was given. Readers can therefore return the same
 * object until something changes, as React requires, while a program may still modify its copy before it calls `put`.
 */
export class Snapshot<T> {
  readonly value: T;
  /** Each object that the value contains, followed by the parts that `forEachPart` visits in it, and `END`. */
  readonly #parts: unknown[] = [];

  constructor(value: T) {
    this.value = value;
    const objects = new Set<unknown>([value]);
    // The loop also visits the objects that it adds.
    for (const object of objects) {
      this.#parts.push(object);
      forEachPart(object, (part) => {
        this.#parts.push(part);
        if (typeof part === "object" && part !== null) objects.add(part);
      });
      this.#parts.push(END);
    }
  }

  get isIntact(): boolean {
    const parts = this.#parts;
    let at = 0;
    let isSame = true;
    const compare = (part: unknown) => {
      isSame &&= Object.is(part, parts[at++]);
    };
    while (isSame && at < parts.length) {
      forEachPart(parts[at++], compare);
      compare(END);
    }
    return isSame;
  }
}

const END = Symbol("end");

/** Visits an object's direct contents. Handles dates, maps and sets, because a schema may produce them from JSON. */
function forEachPart(object: unknown, visit: (part: unknown) => void): void {
  if (object instanceof Date) visit(object.getTime());
  else if (object instanceof Map || object instanceof Set) for (const pair of object.entries()) pair.forEach(visit);
  else if (Array.isArray(object)) object.forEach(visit);
  else
    for (const key in object as object) {
      visit(key);
      visit((object as Record<string, unknown>)[key]);
    }
}
