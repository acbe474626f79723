/**
 * Tells whether the application has changed an object that it was given. So readers can return the same object until something changes,
 * as React needs it, and a program may still change its copy before it puts it.
 */
export class Snapshot<T> {
  readonly value: T;
  /** Each object that the value contains, followed by what `forEachPart` gives for it, and `END`. */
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

/** A schema may turn JSON into dates, maps and sets. */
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
