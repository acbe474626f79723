/**
 * Detects whether the application has modified an object that it was given. Readers can therefore return the same
 * object until something changes, as React requires, while a program may still modify its copy before it calls `put`.
 */
export class Snapshot {
  /** Each object that the value contains, followed by the parts that `forEachPart` visits in it, and `END`. */
  readonly #parts: unknown[] = [];

  constructor(value: unknown) {
    const objects = new Set<unknown>(typeof value === "object" ? [value] : []);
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
    for (let at = 0; at < parts.length; at += 1) {
      const object = parts[at++] as Record<string, unknown>;
      // Most objects are plain. Compare them without allocating, because a list may check thousands.
      if (Object.getPrototypeOf(object ?? 0) === Object.prototype) {
        for (const key in object) if (key !== parts[at++] || !Object.is(object[key], parts[at++])) return false;
      } else at = endOfSameParts(object, parts, at);
      if (parts[at] !== END) return false;
    }
    return true;
  }
}

/** Returns the index after the object's parts if they equal the parts at `from`, and otherwise -1. */
function endOfSameParts(object: unknown, parts: readonly unknown[], from: number): number {
  let at = from;
  let isSame = true;
  forEachPart(object, (part) => {
    isSame &&= Object.is(part, parts[at++]);
  });
  return isSame ? at : -1;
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
