/**
 * Reads reports that contain values from the kernel or from a child process. The kernel reports odd values while an
 * interface changes, such as an MSS of 36 bytes. Such a value costs its optional field or its list entry, and the rest
 * of the report stays usable.
 */

import type * as z from "zod";

export interface Plausible<T> {
  /** Undefined if the report as a whole does not match the schema. */
  readonly value: T | undefined;
  /** The places of the implausible values, such as `samples.segmentBytes`. A place contains no values. */
  readonly dropped: readonly string[];
}

type Path = readonly PropertyKey[];

/** Each round removes one level, and no report is nested deeper than this. */
const MAX_ROUNDS = 8;

/** Parses a report, and drops the smallest parts that the schema refuses. Ignores unknown fields. */
export function readPlausible<T>(schema: z.ZodType<T>, report: unknown): Plausible<T> {
  let parsed = schema.safeParse(report);
  if (parsed.success) return { value: parsed.data, dropped: [] };
  const dropped = parsed.error.issues.flatMap(({ code, path }) => (code === "unrecognized_keys" ? [] : placeOf(path)));
  const rest: unknown = structuredClone(report);
  for (let round = 0; round < MAX_ROUNDS && !parsed.success; round += 1) {
    const parts = parsed.error.issues.flatMap(pathsOf).map((path) => innermostPart(rest, path));
    if (!parts.every((part) => part !== undefined)) break;
    remove(parts);
    parsed = schema.safeParse(rest);
  }
  return { value: parsed.data, dropped };
}

const placeOf = (path: Path): string => path.filter((key) => typeof key === "string").join(".");

function pathsOf(issue: z.core.$ZodIssue): Path[] {
  return issue.code === "unrecognized_keys" ? issue.keys.map((key) => [...issue.path, key]) : [issue.path];
}

/** A field of an object, or an entry of a list. */
interface Part {
  readonly container: object;
  readonly key: PropertyKey;
}

/** Follows the path as far as it exists. A required field that is missing thus selects the object that lacks it. */
function innermostPart(report: unknown, path: Path): Part | undefined {
  let part: Part | undefined;
  let container = report;
  for (const key of path) {
    if (typeof container !== "object" || container === null || !Object.hasOwn(container, key)) break;
    part = { container, key };
    container = Reflect.get(container, key);
  }
  return part;
}

function remove(parts: readonly Part[]): void {
  for (const { container, key } of parts) Reflect.deleteProperty(container, key);
  for (const container of new Set(parts.map((part) => part.container))) {
    if (!Array.isArray(container)) continue;
    // Deleting an entry leaves a hole, which `filter` skips.
    const entries = container.filter(() => true);
    container.length = 0;
    for (const entry of entries) container.push(entry);
  }
}

const MAX_PLACES = 100;

/** Counts the dropped values of a process, and names each place once. */
export class DroppedValues {
  total = 0;
  readonly #places = new Set<string>();
  readonly #onNewPlace: (place: string) => void;

  constructor(onNewPlace: (place: string) => void) {
    this.#onNewPlace = onNewPlace;
  }

  /** Like {@link readPlausible}. `source` names the report in the log. */
  read<T>(source: string, schema: z.ZodType<T>, report: unknown): T | undefined {
    const { value, dropped } = readPlausible(schema, report);
    for (const place of dropped) this.count(place === "" ? source : `${source}: ${place}`);
    return value;
  }

  count(place: string): void {
    this.total += 1;
    if (this.#places.has(place) || this.#places.size >= MAX_PLACES) return;
    this.#places.add(place);
    this.#onNewPlace(place);
  }
}
