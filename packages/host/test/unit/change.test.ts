import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type ItemChange, stampAfter, winnerOf } from "../../src/collections/change.ts";

/** Returns a change made by a device that has seen the `known` changes and whose clock reads `now`. */
function change(device: string, now: number, ...known: ItemChange[]): ItemChange {
  return { ...stampAfter(known, now), device, version: now };
}

describe("the winner among changes", () => {
  it.each([
    ["right", 5],
    ["far ahead", 1_000_000],
  ])("is the later of two made apart, however often each saved, after one by a clock that was %s", (_, firstAt) => {
    const first = change("carl", firstAt);
    const often = change("anna", 12, first, change("anna", 11, first, change("anna", 10, first)));
    const earlier = change("ben", 11, first);
    const later = change("ben", 13, first);
    expect([winnerOf([first, often, earlier]), winnerOf([later, often, first])]).toEqual([often, later]);
  });

  it("is one that knew the others, even if its clock is behind", () => {
    const first = change("anna", 100);
    const second = change("ben", 200, first);
    // Carl has received only the second change.
    const slow = change("carl", 1, second);
    expect(winnerOf([first, second, slow])).toBe(slow);
  });

  it("never is one that any other change has known, whichever of them are left", async () => {
    const step = fc.record({ now: fc.integer({ min: 0, max: 20 }), knows: fc.array(fc.nat(), { maxLength: 2 }) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
        const pastByChange = new Map<ItemChange, readonly ItemChange[]>();
        for (const [index, { now, knows }] of steps.entries()) {
          const known = knows.flatMap((at) => [...pastByChange.keys()][at % index] ?? []);
          const past = new Set(known.flatMap((one) => [one, ...(pastByChange.get(one) ?? [])]));
          pastByChange.set(change(`device ${index}`, now, ...known), [...past]);
        }
        for (const [later, past] of pastByChange) for (const one of past) expect(winnerOf([one, later])).toBe(later);
      }),
    );
  });
});
