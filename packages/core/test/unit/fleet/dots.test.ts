import { createRandom } from "@arctic/testkit/base/random.ts";
import { expect, it } from "vitest";
import { Dots, MOST_RANGES } from "../../../src/node/fleet/dots.ts";

const range = (run: string, from: number, length: number) => Dots.from([[run, [from, length]]]);

it.each([1, 2, 3])("holds exactly the dots that were added, also after encoding (seed %i)", (seed) => {
  const random = createRandom(seed);
  const dots = new Dots();
  const model = new Set<string>();
  for (let left = 60; left > 0; left -= 1) {
    const [run, from, length] = [left % 2 ? "a" : "b", Math.floor(random.between(0, 200)), 1 + (left % 7)];
    dots.addAll(range(run, from, length));
    for (let at = from; at < from + length; at += 1) model.add(`${run}${at}`);
  }
  const decoded = Dots.from(dots.encoded()[0]);
  for (const run of ["a", "b"])
    for (let at = 0; at < 210; at += 1) expect(decoded.has([run, at])).toBe(model.has(`${run}${at}`));
  expect(dots.beyond(decoded).rangeCount).toBe(0);
});

it("joins neighbours into one range, and splits a large set into parts", () => {
  const dots = new Dots();
  for (let at = 0; at <= MOST_RANGES; at += 1) dots.addAll(range("a", 2 * at, 1));
  const parts = dots.encoded().map(Dots.from);
  expect(parts.map(({ rangeCount }) => rangeCount)).toEqual([MOST_RANGES, 1]);
  expect(parts[1]?.has(["a", 2 * MOST_RANGES])).toBe(true);
  expect(dots.addAll(range("a", 0, 2 * MOST_RANGES)).rangeCount).toBe(1);
});

it.each([undefined, "a", [["a", [-1, 2]]], [["a", [Number.MAX_SAFE_INTEGER, 2]]]])("reads %j as no dots", (value) => {
  expect(Dots.from(value).rangeCount).toBe(0);
});
