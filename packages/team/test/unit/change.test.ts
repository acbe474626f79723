import { describe, expect, it } from "vitest";
import { type Change, stampAfter, winnerOf } from "../../src/collections/change.ts";

/** A change by a device that knows these changes, at this time of its clock. */
function change(device: string, now: number, ...known: Change[]): Change {
  const others = known.filter((one) => one.device !== device);
  const ownCount = known.find((one) => one.device === device)?.count ?? 0;
  return { ...stampAfter(others, ownCount, now), device, version: now };
}

describe("the winner among changes", () => {
  it.each([
    ["right", 5],
    ["far ahead", 1_000_000],
  ])("is the later of two made apart, however often each saved, after one by a clock that was %s", (_, firstAt) => {
    const first = change("carl", firstAt);
    const often = change("anna", 12, first, change("anna", 11, first, change("anna", 10, first)));
    const [earlier, later] = [change("ben", 11, first), change("ben", 13, first)];
    expect([winnerOf([first, often, earlier]), winnerOf([later, often, first])]).toEqual([often, later]);
  });

  it("is one that knew the others, even if its clock is behind", () => {
    const first = change("anna", 100);
    const second = change("ben", 200, first);
    // Carl has received only the second one.
    const slow = change("carl", 1, second);
    expect(winnerOf([first, second, slow])).toBe(slow);
  });

  it("is the one with the highest count if version 0.2 wrote it", () => {
    const first = change("anna", 100);
    const old = { count: 101, at: 101, after: 0, device: "ben", version: 1 };
    expect(winnerOf([first, old])).toBe(old);
  });
});
