import { spawnSync } from "node:child_process";
import { describe, test } from "vitest";
import { asUser } from "./programs.ts";

declare module "vitest" {
  interface TaskMeta {
    /** What the host lacks for a skipped test. `npm test` lists these reasons in its last line. */
    missing?: string;
  }
}

/**
 * A test suite with requirements on the host. `missing` says what the host lacks and how to add it, or is undefined.
 * If something is missing, the suite is skipped with the reason in its name. With ARCTIC_REQUIRE_SYSTEM=1 it fails
 * instead, so that CI never passes by skipping.
 */
export function describeUnlessMissing(missing: string | undefined, name: string, body: () => void): void {
  if (missing === undefined) describe(name, body);
  else if (process.env.ARCTIC_REQUIRE_SYSTEM !== "1")
    describe.skip(`${name} (skipped: ${missing})`, { meta: { missing } }, body);
  else
    describe(name, () => {
      test("the host has what it needs", () => {
        throw new Error(`ARCTIC_REQUIRE_SYSTEM=1, but ${missing}`);
      });
    });
}

/** Returns why `asUser` cannot start a program as this user, or undefined if it can. */
export function missingForUser(uid: number): string | undefined {
  if (process.getuid?.() !== 0) return "not root";
  const [command = "", ...args] = asUser(uid, ["true"]);
  return spawnSync(command, args).status === 0 ? undefined : "no mount namespaces: they need CAP_SYS_ADMIN";
}
