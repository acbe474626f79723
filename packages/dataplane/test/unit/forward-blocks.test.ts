import { expect, test } from "vitest";
import { addBlock, type ForwardBlock, keepOnly } from "../../src/planning/forward-blocks.ts";

const block = (source: string): ForwardBlock => ({ source, destination: "0.0.0.0/0" });

test("the remaining XFRM policies block without a gap while others are deleted", () => {
  /** The kernel's policies: the priority by selector. */
  const policies = new Map<string, string>();
  const run = (line: string) => {
    const priority = / priority (\d+)/.exec(line)?.[1] ?? "";
    const selector = / update src (\S+)/.exec(line)?.[1];
    if (selector !== undefined) policies.set(selector, priority);
    else for (const [held, its] of policies) if (its === priority) policies.delete(held);
  };
  for (const source of ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16"]) run(addBlock(block(source)));
  for (const line of keepOnly([block("10.1.0.0/16"), block("10.3.0.0/16")]).flat()) {
    run(line);
    expect([...policies.keys()]).toEqual(expect.arrayContaining(["10.1.0.0/16", "10.3.0.0/16"]));
  }
  expect(Object.fromEntries(policies)).toEqual({ "10.1.0.0/16": "97", "10.3.0.0/16": "97" });
});
