import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { findFiles } from "../tiers.ts";

/** The benchmarks measure some topologies of the suites in `test`. */
const ALLOWED = new Set(["bench imports test"]);

const treeOf = (file: string) => /^(packages\/[^/]+\/test|test|testkit|bench)\//.exec(file)?.[1];

function importsOf(file: string): string[] {
  const imports = [...readFileSync(file, "utf8").matchAll(/^(?:import .*|\}) from "(\.[^"]+)";$/gm)];
  return imports.map(([, path = ""]) => join(dirname(file), path));
}

it("only the quickstart's own tests import the quickstart", () => {
  const tests = findFiles(["{test,packages/*/test}/**/*.{ts,tsx}"], ["test/system/quickstart*.test.ts"]);
  expect(tests.filter((file) => importsOf(file).some((path) => path.startsWith("examples/quickstart/")))).toEqual([]);
});

it("test trees share code only through the test kit", () => {
  const found = findFiles(["{test,testkit,bench,examples,packages/*/test}/**/*.{ts,tsx}"]).flatMap((file) => {
    return importsOf(file)
      .filter((target) => treeOf(target) !== undefined && treeOf(target) !== treeOf(file))
      .filter((target) => !ALLOWED.has(`${treeOf(file)} imports ${treeOf(target)}`))
      .map((target) => `${file} imports ${target}`);
  });
  expect(found).toEqual([]);
});
