/**
 * Each test compares a sender behind the window with the same sender without it, on the same path and on virtual time.
 */
import { expect, test } from "vitest";
import { type Bottleneck, FixedSender, LossBasedSender, run, wanderingRate, YieldingSender } from "./bottleneck.ts";

const STEADY: Bottleneck = { roundTripMs: 50, queueSegments: 250, segmentsPerMs: () => 1 };

/** BBR keeps twice the path's best capacity in flight. */
const bbrSegments = ({ roundTripMs }: Bottleneck) => 2 * roundTripMs + 20;

test.each([1, 2, 3, 4, 5, 6].flatMap((seed) => [30, 50, 100].map((roundTripMs) => ({ seed, roundTripMs }))))(
  "a wandering rate (seed $seed, $roundTripMs ms) has half the queue, and most of the throughput",
  ({ seed, roundTripMs }) => {
    const path = { ...STEADY, roundTripMs, segmentsPerMs: wanderingRate(seed) };
    const plain = new FixedSender(bbrSegments(path));
    const yielding = new YieldingSender(bbrSegments(path));
    expect(run(path, [yielding])).toBeLessThan(0.55 * run(path, [plain]));
    expect(yielding.delivered).toBeGreaterThan(0.85 * plain.delivered);
  },
);

test("a path without a queue gets no limit", () => {
  const sender = new YieldingSender(55);
  const limits = new Set();
  run(STEADY, [sender], { onStep: () => limits.add(sender.limitBytes) });
  expect([...limits]).toEqual([undefined]);
});

test("the limit ends when the queue has gone", () => {
  const sender = new YieldingSender(55);
  let wasLimited = false;
  const onStep = () => {
    wasLimited ||= sender.limitBytes !== undefined;
  };
  run({ ...STEADY, segmentsPerMs: (nowMs) => (nowMs < 5000 ? 0.2 : 1) }, [sender], { onStep });
  expect(wasLimited).toBe(true);
  expect(sender.limitBytes).toBeUndefined();
});

test("outages of seconds cost no more throughput than they do without the window", () => {
  const path = { ...STEADY, segmentsPerMs: (nowMs: number) => (nowMs % 6000 > 4000 ? 0 : 0.5) };
  const plain = new FixedSender(120);
  const yielding = new YieldingSender(120);
  expect(run(path, [yielding])).toBeLessThanOrEqual(run(path, [plain]));
  expect(yielding.delivered).toBeGreaterThan(0.95 * plain.delivered);
});

test.each([
  { roundTripMs: 20, queueSegments: 50 },
  { roundTripMs: 30, queueSegments: 60 },
  { roundTripMs: 30, queueSegments: 250 },
  { roundTripMs: 100, queueSegments: 300 },
])("beside a neighbour that fills $queueSegments segments at $roundTripMs ms, the link keeps its share", (queue) => {
  const path = { ...STEADY, ...queue };
  const plain = new FixedSender(bbrSegments(path));
  const yielding = new YieldingSender(bbrSegments(path));
  run(path, [plain, new LossBasedSender()]);
  run(path, [yielding, new LossBasedSender()]);
  const halfOfThePath = 15_000;
  expect(yielding.delivered).toBeGreaterThan(0.8 * Math.min(plain.delivered, halfOfThePath));
});

test("the queue is short again after the neighbour has left", () => {
  const alone = run(STEADY, [new YieldingSender(200)], { fromMs: 15_000 });
  const afterwards = run(STEADY, [new YieldingSender(200), new LossBasedSender(10_000)], { fromMs: 15_000 });
  expect(afterwards).toBeLessThan(alone + 10);
});

test("the links of several workers do not mistake each other for neighbours", () => {
  const plain = [1, 2, 3, 4].map(() => new FixedSender(60));
  const yielding = [1, 2, 3, 4].map(() => new YieldingSender(60));
  expect(run(STEADY, yielding)).toBeLessThan(0.55 * run(STEADY, plain));
  for (const { delivered } of yielding) expect(delivered).toBeGreaterThan(0.7 * (plain[0]?.delivered ?? 0));
});

test.each([-3_600_000, 3_600_000])("setting the clock by %i ms changes little", (stepMs) => {
  const reference = new YieldingSender(200);
  const sender = new YieldingSender(200);
  sender.clockOffsetMs += 3_600_000;
  const onStep = (nowMs: number) => {
    if (nowMs === 10_000) sender.clockOffsetMs += stepMs;
  };
  expect(run(STEADY, [sender], { onStep })).toBeLessThan(run(STEADY, [reference]) + 5);
  expect(sender.delivered).toBeGreaterThan(0.98 * reference.delivered);
});
