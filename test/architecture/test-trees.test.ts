import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { findFiles } from "../tiers.ts";

/** The benchmarks measure some topologies of the suites in `test`. */
const ALLOWED = new Set(["bench imports test"]);

const treeOf = (file: string) => /^(packages\/[^/]+\/test|test|testkit|bench)\//.exec(file)?.[1];

it("test trees share code only through the test kit", () => {
  const found = findFiles(["{test,testkit,bench,examples,packages/*/test}/**/*.{ts,tsx}"]).flatMap((file) => {
    const imports = [...readFileSync(file, "utf8").matchAll(/^(?:import .*|\}) from "(\.[^"]+)";$/gm)];
    const targets = imports.map(([, path = ""]) => join(dirname(file), path));
    return targets
      .filter((target) => treeOf(target) !== undefined && treeOf(target) !== treeOf(file))
      .filter((target) => !ALLOWED.has(`${treeOf(file)} imports ${treeOf(target)}`))
      .map((target) => `${file} imports ${target}`);
  });
  expect(found).toEqual([]);
});
