import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

it("the program in the README runs unchanged", () => {
  const readme = readFileSync(new URL("../../README.md", import.meta.url), "utf8");
  const [, program = ""] = /```ts\n(.*?)```/s.exec(readme) ?? [];
  const options = ["--conditions=arctic-source", "--input-type=module-typescript", "--eval", program];
  const cwd = fileURLToPath(new URL("../..", import.meta.url));
  const output = execFileSync(process.execPath, options, { cwd, encoding: "utf8" });
  expect(output.trimEnd().split("\n")).toEqual(["persist", "notify", "[ 'Hello' ]"]);
});
