import { expect, it } from "vitest";
import { isUnknownQuery } from "../../src/compat/old-agents.ts";

it.each([
  ["a 0.4 agent", { issues: [{ path: "query", code: "unrecognized_keys" }] }, true],
  ["a 0.3 agent", { issues: [{ path: "query" }] }, true],
  ["a wrong value", { issues: [{ path: "query.successor_name", code: "too_small" }] }, false],
  ["a refusal without details", undefined, false],
])("tells an unknown query parameter from other refusals: %s", (_, details, isUnknown) => {
  expect(isUnknownQuery({ details })).toBe(isUnknown);
});
