import { expect, test } from "vitest";
import { Burst } from "../../../../src/pegasus/flows/burst.ts";
import { PathShare } from "../../../../src/pegasus/flows/path-share.ts";

/** Sends 20 pieces of 16 kB. Each waits for the path, and the next is read after a pause. */
function isBulkAfter({ waitMs, pauseMs }: { waitMs: number; pauseMs: number }): boolean {
  const burst = new Burst();
  for (let piece = 0, now = 0; piece < 20; piece += 1, now += waitMs + pauseMs) {
    burst.resume(now, 100);
    burst.noteSent(16_000, now + waitMs);
  }
  return burst.isBulk(0);
}

test.each([1, 400, 5000])("a transfer is bulk data, even if each piece waits %i ms for the path", (waitMs) => {
  expect(isBulkAfter({ waitMs, pauseMs: 1 })).toBe(true);
});

test("answers to requests are not bulk data", () => {
  expect(isBulkAfter({ waitMs: 1, pauseMs: 100 })).toBe(false);
});

test("transfers share their path until a while after they have ended", () => {
  const share = new PathShare();
  expect([share.of(600, 6, 0), share.of(600, 1, 1500), share.of(600, 1, 2600)]).toEqual([100, 100, 600]);
  expect(share.of(1600, 1000, 9000)).toBe(100);
});
