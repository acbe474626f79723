import { join } from "node:path";
import { expect, it } from "vitest";
// @ts-expect-error The scripts have no types.
import { errorsIn, programsOf } from "../../scripts/released/programs.mjs";

it("every example of the READMEs compiles", () => {
  const programs = programsOf(join(import.meta.dirname, "../.."));
  expect(programs.size).toBeGreaterThan(12);
  expect(errorsIn(programs)).toEqual([]);
}, 120_000);
