import { describe, test } from "vitest";

/**
 * A test suite with requirements on the host. `missing` says what the host lacks and how to add it, or is undefined. If
 * something is missing, the suite is skipped with the reason in its name. With ARCTIC_REQUIRE_SYSTEM=1 it fails
 * instead, so that CI never passes by skipping.
 */
export function describeUnlessMissing(missing: string | undefined, name: string, body: () => void): void {
  if (missing === undefined) describe(name, body);
  else if (process.env.ARCTIC_REQUIRE_SYSTEM !== "1") describe.skip(`${name} (skipped: ${missing})`, body);
  else
    describe(name, () => {
      test("the host has what it needs", () => {
        throw new Error(`ARCTIC_REQUIRE_SYSTEM=1, but ${missing}`);
      });
    });
}
