import { expect, test } from "vitest";
import {
  filesOf,
  findFiles,
  PROJECTS,
  REAL_CLUSTER,
  RELEASE_TIER,
  SLOW_FILES,
  SYSTEM_TIER,
  type Tier,
} from "../tiers.ts";

/** A project with a layout repeats files of the other projects. */
const filesIn = (tier: Tier) =>
  PROJECTS.filter(({ layout }) => layout === undefined).flatMap((project) => filesOf(project, tier));

test("every test file runs exactly once, in npm test or in .ci/run release", () => {
  const name = "*.{test,spec}.{ts,tsx,mts,js,mjs}";
  const all = findFiles([name, `{bench,docs,examples,packages,packaging,scripts,test}/**/${name}`]);
  expect([...filesIn("default"), ...filesIn("release")].sort()).toEqual(all.sort());
});

test("npm run test:system has all files of .ci/run release but the listed ones, and one sample of each layout", () => {
  expect([...filesIn("system"), ...findFiles(RELEASE_TIER)].sort()).toEqual(filesIn("release").sort());
  for (const project of PROJECTS.filter(({ layout }) => layout !== undefined))
    expect(filesOf(project, "system")).toEqual([project.sample]);
});

test("each entry of a tier, and of the slow files, names an existing file", () => {
  expect(
    [...SYSTEM_TIER, ...RELEASE_TIER, ...SLOW_FILES].filter((pattern) => findFiles([pattern]).length === 0),
  ).toEqual([]);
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
