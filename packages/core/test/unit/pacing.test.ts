import { backoffMs, TokenBucket } from "@arctic/core/internal/base";
import { expect, test } from "vitest";

test("a pause doubles up to its limit, however often an attempt fails", () => {
  expect([0, 1, 2, 3, 5_000].map((pauses) => backoffMs(pauses, 100, 500))).toEqual([100, 200, 400, 500, 500]);
});

test.each([3, 7, 49, 200])("a bucket gives its depth at once, and then one token every %i ms", (everyMs) => {
  const bucket = new TokenBucket(2, 1 / everyMs);
  const takenAt = [];
  for (let now = 0; now <= 3 * everyMs; now += 1) while (bucket.take(1, now)) takenAt.push(now / everyMs);
  expect(takenAt).toEqual([0, 0, 1, 2, 3]);
  expect(bucket.waitMs(3, 1e9)).toBeCloseTo(everyMs);
});
