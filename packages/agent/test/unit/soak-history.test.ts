import { describe, expect, it } from "vitest";
import { History, type Value } from "../../../../test/soak/history.ts";

/** A history of acknowledged writes, in order, then perhaps one whose outcome is not known. */
function historyOf(acknowledged: readonly (readonly [string, Value])[], open?: readonly [string, Value]): History {
  const history = new History();
  for (const [name, value] of acknowledged) {
    history.begun(name, value);
    history.acknowledge(name);
  }
  if (open !== undefined) history.begun(...open);
  return history;
}

const kinds = (history: History, found: Record<string, number>) =>
  history.check("here", new Map(Object.entries(found))).map(({ kind, name }) => `${kind} ${name}`);

describe("the verdict of a soak", () => {
  it("passes if all acknowledged writes are present", () => {
    expect(
      kinds(
        historyOf([
          ["a", 1],
          ["a", 2],
          ["b", 1],
          ["b", "absent"],
        ]),
        { a: 2 },
      ),
    ).toEqual([]);
  });

  it("reports a lost item or a lost change", () => {
    const history = historyOf([
      ["a", 1],
      ["b", 1],
      ["b", 2],
    ]);
    expect(kinds(history, { b: 1 })).toEqual(["lost a", "lost b"]);
  });

  it("reports resurrected items, unknown items and versions that were never written", () => {
    const history = historyOf([
      ["a", 1],
      ["a", "absent"],
      ["b", 1],
    ]);
    expect(kinds(history, { a: 1, b: 7, c: 1 })).toEqual(["resurrected a", "wrong b", "unknown c"]);
  });

  it("accepts either outcome of an unanswered write, and no other", () => {
    const history = historyOf([["a", 1]], ["a", 2]);
    expect(kinds(history, { a: 1 })).toEqual([]);
    expect(kinds(history, { a: 2 })).toEqual([]);
    expect(kinds(history, {})).toEqual(["lost a"]);
    expect(kinds(historyOf([], ["b", 1]), {})).toEqual([]);
  });

  it("requires that a refused write changed nothing", () => {
    const history = historyOf([["a", 1]], ["a", 2]);
    history.refuse("a");
    expect(kinds(history, { a: 2 })).toEqual(["wrong a"]);
  });
});
