/**
 * Many slow tests repeat one check with other inputs. `npm run test:system` runs a sample of them. `.ci/run release` runs all, and
 * so does a command that names their file.
 */
import { type TestFunction, type TestOptions, test } from "vitest";

export const isSampling: boolean = process.env.ARCTIC_TEST_TIER === "system";

/** Returns the first cases, or all of them. */
export function sampleOrAll<T>(cases: readonly T[], count = 1): readonly T[] {
  return isSampling ? cases.slice(0, count) : cases;
}

/** Defines a test that the sample leaves out. */
export function testBeyondSample(name: string, options: TestOptions, body: TestFunction): void {
  if (!isSampling) test(name, options, body);
}
