import { expect, test } from "vitest";
import { filesOf, findFiles, PROJECTS, REAL_CLUSTER, SLOW_FILES, SYSTEM_TIER, TIERS, type Tier } from "../tiers.ts";

/** A project with a layout repeats files of the other projects. */
const filesIn = (tier: Tier) =>
  PROJECTS.filter(({ layout }) => layout === undefined).flatMap((project) => filesOf(project, tier));

test("every test file runs exactly once, in npm test or in npm run test:system", () => {
  const name = "*.{test,spec}.{ts,tsx,mts,js,mjs}";
  const all = findFiles([name, `{bench,docs,examples,packages,packaging,scripts,test}/**/${name}`]);
  expect(TIERS.flatMap(filesIn).sort()).toEqual(all.sort());
});

test("each entry of the system tier, and of the slow files, names an existing file", () => {
  expect([...SYSTEM_TIER, ...SLOW_FILES].filter((pattern) => findFiles([pattern]).length === 0)).toEqual([]);
});

test("npm test covers every package, and a real cluster", () => {
  const files = filesIn("default");
  const testsOf = (folder: string) => (folder === "packages/dashboard" ? "test/browser/dashboard" : `${folder}/`);
  const uncovered = findFiles(["packages/*"]).filter(
    (folder) => !files.some((file) => file.startsWith(testsOf(folder))),
  );
  expect(uncovered).toEqual([]);
  expect(files).toContain(REAL_CLUSTER);
});
