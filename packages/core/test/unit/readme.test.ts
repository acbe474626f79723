import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { examplesIn } from "../../../../scripts/installs/readme-examples.mjs";

const examples = examplesIn(new URL("../../README.md", import.meta.url));

describe("the README", () => {
  it("has a program for each primitive, and one for a node", () => {
    const titles = examples.map(({ title }) => title);
    expect(titles).toEqual([
      "Identity",
      "Handshake",
      "A whole exchange over a socket",
      "Vouchers",
      "Merge",
      "Tombstones",
      "A node",
    ]);
  });

  it.each(examples)("shows the output of its program: $title", ({ program, output }) => {
    const options = ["--conditions=arctic-source", "--input-type=module-typescript", "--eval", program];
    const cwd = fileURLToPath(new URL("../..", import.meta.url));
    expect(execFileSync(process.execPath, options, { cwd, encoding: "utf8" })).toBe(output);
  });
});
