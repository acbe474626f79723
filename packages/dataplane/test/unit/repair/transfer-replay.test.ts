import { expect, test } from "vitest";
import { TransferReplay } from "../../../src/paths/repair/transfer-replay.ts";

const ROUND_TRIP_MS = 600;

/** Sends a packet at each of these times. Returns when each packet was sent again, by the time of its original. */
function replayOf(sentAt: readonly number[], packetBytes = 60_000, mayBeLast = true): Map<number, number> {
  const replay = new TransferReplay();
  const replayedAt = new Map<number, number>();
  for (let now = 0; now < 5000; now += 1) {
    if (sentAt.includes(now))
      replay.hold({ packet: Buffer.from(String(now).padEnd(packetBytes)), mayBeLast, atMs: now }, ROUND_TRIP_MS);
    if (now >= replay.dueAt) for (const packet of replay.take(now)) replayedAt.set(Number(packet), now);
  }
  return replayedAt;
}

const transfer = (fromMs: number, durationMs: number): number[] =>
  Array.from({ length: durationMs / 10 + 1 }, (_, at) => fromMs + 10 * at);

test.each([50, 160, 480])(
  "a transfer of %i ms is repeated after its end, at its own pace, and before TCP would",
  (durationMs) => {
    const replayedAt = replayOf(transfer(100, durationMs));
    expect([...replayedAt.keys()]).toEqual(transfer(100, durationMs));
    const [delayMs, ...others] = new Set([...replayedAt].map(([original, again]) => again - original));
    expect(others).toEqual([]);
    expect(delayMs).toBeGreaterThan(durationMs);
    expect(delayMs).toBeLessThan(ROUND_TRIP_MS);
  },
);

test.each([490, 600, 3000])("a transfer of %i ms is not repeated, but the next transfer is", (durationMs) => {
  expect([...replayOf([...transfer(0, durationMs), ...transfer(4000, 50)]).keys()]).toEqual(transfer(4000, 50));
});

test("a small transfer is not repeated", () => {
  expect(replayOf(transfer(0, 100), 10_000).size).toBe(0);
});

test("a transfer that waits for its window is not repeated", () => {
  expect(replayOf(transfer(0, 100), 60_000, false).size).toBe(0);
});

test("a replay yields to a transfer that continues", () => {
  const replayedAt = [...replayOf([...transfer(0, 100), ...transfer(160, 100)]).values()];
  expect(replayedAt.filter((at) => at >= 160 && at <= 260)).toEqual([]);
  expect(replayedAt).toHaveLength(22);
});
