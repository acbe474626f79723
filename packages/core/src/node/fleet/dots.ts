/**
 * A dot names one write of a shared value: the run of the program that made it, and its number within that run. A set of dots
 * is stored as ranges, so its size follows its gaps instead of its members.
 * Source: Almeida, Shoker, Baquero, "Delta State Replicated Data Types" (JPDC 2018), on compressed causal contexts.
 */
import { hasShape, integer, listOf, type Shaped, text, tuple } from "../../encoding/shape.ts";
import type { LiveRecord } from "../../registry/record.ts";
import { dotOfUnnumbered } from "./stored/unnumbered-writes.ts";

export type Dot = readonly [run: string, number: number];

/** The most ranges in one encoded set. */
export const MOST_RANGES = 1_500;

const runShape = text(0, 16);
const dotShape = tuple(runShape, integer(0));
/** For each run, the lengths of its gaps and ranges in turn, from 0 on. */
export const dotsShape = listOf(tuple(runShape, listOf(integer(0), 2 * MOST_RANGES)), MOST_RANGES);
export type EncodedDots = Shaped<typeof dotsShape>;

export function dotOf(record: LiveRecord): Dot {
  const dot: unknown = record.body.dot;
  return hasShape(dotShape, dot) ? dot : dotOfUnnumbered(record);
}

/** The numbers from `from` up to, but not including, `to`. */
type Range = readonly [run: string, from: number, to: number];

export class Dots {
  /** For each run, the starts and ends of its ranges in ascending order. */
  readonly #boundsByRun = new Map<string, number[]>();

  /** Returns an empty set for a malformed value. */
  static from(encoded: unknown): Dots {
    const dots = new Dots();
    for (const [run, lengths] of hasShape(dotsShape, encoded) ? encoded : [])
      for (let at = 0, end = 0; at + 1 < lengths.length; at += 2) {
        const from = end + (lengths[at] as number);
        end = from + (lengths[at + 1] as number);
        dots.#add([run, from, end]);
      }
    return dots;
  }

  /** Returns the dots of these records, and of the writes that the records replace. */
  static of(records: readonly LiveRecord[]): Dots {
    const dots = new Dots();
    for (const record of records) {
      const [run, number] = dotOf(record);
      dots.#add([run, number, number + 1]);
      if (record.body.replaces !== undefined) dots.addAll(Dots.from(record.body.replaces));
    }
    return dots;
  }

  get rangeCount(): number {
    let bounds = 0;
    for (const { length } of this.#boundsByRun.values()) bounds += length;
    return bounds / 2;
  }

  has([run, number]: Dot): boolean {
    return this.#covers([run, number, number + 1]);
  }

  addAll(other: Dots): this {
    for (const range of other.#ranges()) this.#add(range);
    return this;
  }

  /** Returns the ranges that `other` does not contain as a whole. */
  beyond(other: Dots): Dots {
    const rest = new Dots();
    for (const range of this.#ranges()) if (!other.#covers(range)) rest.#add(range);
    return rest;
  }

  /** Encodes the set in parts of at most {@link MOST_RANGES}. An empty set has no part. */
  encoded(): EncodedDots[] {
    const parts: Map<string, number[]>[] = [];
    let count = 0;
    let end = 0;
    for (const [run, from, to] of this.#ranges()) {
      if (count++ % MOST_RANGES === 0) parts.push(new Map());
      const part = parts.at(-1) as Map<string, number[]>;
      if (part.get(run)?.push(from - end, to - from) === undefined) part.set(run, [from, to - from]);
      end = to;
    }
    return parts.map((part) => [...part]);
  }

  *#ranges(): Generator<Range> {
    for (const [run, bounds] of this.#boundsByRun)
      for (let at = 0; at < bounds.length; at += 2) yield [run, bounds[at] as number, bounds[at + 1] as number];
  }

  #covers([run, from, to]: Range): boolean {
    const bounds = this.#boundsByRun.get(run) ?? [];
    const at = countBelow(bounds, from + 1);
    return at % 2 === 1 && (bounds[at] as number) >= to;
  }

  #add([run, from, to]: Range): void {
    if (!(from < to && Number.isSafeInteger(to))) return;
    const bounds = this.#boundsByRun.get(run) ?? [];
    this.#boundsByRun.set(run, bounds);
    const first = countBelow(bounds, from);
    const last = countBelow(bounds, to + 1);
    // At an odd index, the new range begins or ends within a range that it extends.
    bounds.splice(first, last - first, ...(first % 2 === 0 ? [from] : []), ...(last % 2 === 0 ? [to] : []));
  }
}

function countBelow(sorted: readonly number[], limit: number): number {
  let from = 0;
  for (let to = sorted.length; from < to;) {
    const middle = (from + to) >> 1;
    if ((sorted[middle] as number) < limit) from = middle + 1;
    else to = middle;
  }
  return from;
}
