import { expect, test } from "vitest";
import { isLoopedPacket, LoopDetector } from "../../../src/pegasus/ends/loop-detector.ts";

const DESTINATION = { address: { family: 4, value: 0x0a470909n }, port: 80 } as const;

function isReported(hopLimits: readonly number[]): boolean {
  const detector = new LoopDetector();
  return hopLimits.some((hopLimit) => detector.isLastRound(DESTINATION, hopLimit, 0));
}

test("a loop of 2 to 16 hops is recognised, whatever the client's hop limit", () => {
  for (let length = 2; length <= 16; length += 1)
    for (const first of [60, 61, 62, 63, 127, 254]) {
      const rounds = Array.from({ length: Math.ceil(first / length) }, (_, round) => first - round * length);
      expect(isReported(rounds), `${length} hops from ${first}`).toBe(true);
    }
});

test("traceroute and clients at different distances are no loop", () => {
  const trace = Array.from({ length: 30 }, (_, at) => at + 1);
  expect(isReported([...trace, ...trace])).toBe(false);
  expect(isReported([63, 61, 59, 48, 46, 44, 42, 40])).toBe(false);
});

test("a packet has looped if it is another one with a lower hop limit, not if the client repeats it or begins anew", () => {
  const first = { sequence: 1, hopLimit: 63 };
  const next = [
    { sequence: 2, hopLimit: 57 },
    { sequence: 1, hopLimit: 60 },
    { sequence: 2, hopLimit: 63 },
  ];
  expect(next.map((one) => isLoopedPacket(first, one))).toEqual([true, false, false]);
});
