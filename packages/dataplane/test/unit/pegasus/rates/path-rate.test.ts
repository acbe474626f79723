import { describe, expect, test } from "vitest";
import { CarefulResume } from "../../../../src/pegasus/link/congestion/careful-resume.ts";
import { DeliveryMeter } from "../../../../src/pegasus/link/congestion/delivery-meter.ts";
import { PathRate } from "../../../../src/pegasus/link/congestion/path-rate.ts";
import { randomFrom } from "../lines/simulated-network.ts";

const SEGMENT_BYTES = 1448;
const ENDS = { fingerprint: "peer", localAddress: "192.0.2.1", address: "192.0.2.2" };

interface Path {
  readonly mbit: number;
  readonly roundTripMs: number;
  /** 0 for a policer, which drops instead of queueing. */
  readonly queueMs: number;
  /** The share of the packets that are lost at random. */
  readonly loss?: number;
}

const mbitOf = (bytesPerMs = Number.NaN): number => bytesPerMs / 125;
const known = (mbit: number, baseMs: number, isLimit = true) =>
  new PathRate({ ...ENDS, bytesPerMs: 125 * mbit, baseMs, isLimit });

/**
 * Sends a file over a fluid model of a path in steps of 1 ms, at the pace that the link gets. Ends early when BBR takes over.
 * Returns the pace of each step.
 */
function send(rate: PathRate, { mbit, roundTripMs, queueMs, loss = 0 }: Path, fileBytes: number) {
  const meter = new DeliveryMeter();
  const resume = new CarefulResume(rate);
  const capacity = 125 * mbit;
  const reports: { delivered: number; lost: number; roundTripMs: number }[] = [];
  const total = { sent: 0, delivered: 0, lost: 0, queued: 0 };
  const paces: number[] = [];
  const random = randomFrom(mbit);
  const drawn = { segments: 0, lost: 0 };
  const lostAtRandom = (bytes: number): number => {
    for (; drawn.segments < bytes / SEGMENT_BYTES; drawn.segments += 1)
      drawn.lost += Number(random(1000) < 1000 * loss);
    return drawn.lost;
  };
  let pace: number | undefined = 0;
  for (let now = 0; pace !== undefined && now < 60_000; now += 1) {
    const heard = reports[now - roundTripMs] ?? { delivered: 0, lost: 0, roundTripMs };
    if (heard.delivered + heard.lost >= fileBytes - 1) break;
    if (now % 10 === 0) {
      const sample = {
        roundTripMs: heard.roundTripMs,
        leastRoundTripMs: roundTripMs,
        segmentBytes: SEGMENT_BYTES,
        windowBytes: 10 * SEGMENT_BYTES,
        unsentBytes: fileBytes - total.sent,
        inFlightBytes: total.sent - heard.delivered - heard.lost,
        deliveredSegments: Math.floor(heard.delivered / SEGMENT_BYTES),
        lostSegments: Math.floor(heard.lost / SEGMENT_BYTES) + lostAtRandom(heard.delivered),
        isIdle: false,
        silentMs: 0,
      };
      const delivery = meter.read(sample, now);
      if (delivery !== undefined) rate.note(delivery);
      pace = resume.limit({ gain: 2.89 }, sample, meter.isPathFull);
    }
    const sent = Math.min(pace ?? 0, fileBytes - total.sent);
    const delivered = Math.min(capacity, total.queued + sent);
    const queued = Math.min(capacity * queueMs, total.queued + sent - delivered);
    total.lost += total.queued + sent - delivered - queued;
    Object.assign(total, { sent: total.sent + sent, delivered: total.delivered + delivered, queued });
    reports.push({ delivered: total.delivered, lost: total.lost, roundTripMs: roundTripMs + queued / capacity });
    if (pace !== undefined) paces.push(mbitOf(pace));
  }
  return { paces, lostBytes: total.lost, hasHandedOver: pace === undefined };
}

const PATHS: readonly Path[] = [
  { mbit: 50, roundTripMs: 600, queueMs: 300 },
  { mbit: 100, roundTripMs: 200, queueMs: 100 },
  { mbit: 20, roundTripMs: 80, queueMs: 60 },
  { mbit: 300, roundTripMs: 300, queueMs: 150 },
];

describe.each(PATHS)("on a path of $mbit Mbit/s and $roundTripMs ms", (path) => {
  const { mbit, roundTripMs } = path;
  const productBytes = 125 * mbit * roundTripMs;

  test("a link resumes the known rate at once, and loses nothing", () => {
    const rate = known(mbit, roundTripMs);
    const { paces, lostBytes } = send(rate, path, 5 * productBytes);
    expect(Math.min(...paces)).toBeGreaterThan(0.9 * mbit);
    expect(Math.round(lostBytes)).toBe(0);
    expect(mbitOf(rate.bytesPerMs) / mbit).toBeCloseTo(1, 1);
  });

  test.each([
    ["a queue", path.queueMs],
    ["a policer", 0],
  ])(
    "a link retreats soon after its first round trip if the path has a quarter of the rate, behind %s",
    (_, queueMs) => {
      const { paces } = send(known(4 * mbit, roundTripMs), { ...path, queueMs }, 20 * productBytes);
      expect(paces.findIndex((pace) => pace < 1.15 * mbit)).toBeLessThan(1.5 * roundTripMs + 150);
      expect(paces.at(-1)).toBeLessThan(1.15 * mbit);
    },
  );

  test("a file loses next to nothing behind a policer that an earlier file has met", () => {
    const rate = known(0.9 * mbit, roundTripMs, false);
    const lost = [1, 2].map(() => send(rate, { ...path, queueMs: 0 }, 5 * productBytes).lostBytes / productBytes);
    expect(lost[0]).toBeGreaterThan(0.05);
    expect(lost[1]).toBeLessThan(0.02);
  });

  test.each([0.01, 0.05])("a random loss of %d is not taken for a limit", (loss) => {
    const rate = known(mbit / 50, roundTripMs, false);
    for (let file = 0; file < 4; file += 1) send(rate, { ...path, loss }, 2 * productBytes);
    expect(rate.isLimit).toBe(false);
    expect(mbitOf(rate.bytesPerMs)).toBeGreaterThan(mbit / 10);
  });

  test("BBR takes over within a few round trips if the path has become faster", () => {
    const rate = known(mbit / 4, roundTripMs);
    const { paces, hasHandedOver } = send(rate, path, 20 * productBytes);
    expect([hasHandedOver, rate.isLimit]).toEqual([true, false]);
    expect(paces.length).toBeLessThan(3 * roundTripMs + 600);
  });

  test("files that are shorter than a round trip reveal the rate", () => {
    const rate = known(mbit / 4, roundTripMs, false);
    for (let file = 0; file < 6; file += 1) send(rate, path, productBytes + 125 * mbit * 100);
    expect(mbitOf(rate.bytesPerMs) / mbit).toBeCloseTo(1, 1);
  });
});

test.each([
  ["a steady stream", 10_000],
  ["a single file", 30],
])("%s is measured on a path that is so short that the link is always idle", (_, durationMs) => {
  const meter = new DeliveryMeter();
  const rate = new PathRate();
  const idle = {
    roundTripMs: 0.3,
    leastRoundTripMs: 0.03,
    segmentBytes: 1250,
    unsentBytes: 0,
    lostSegments: 0,
    isIdle: true,
    silentMs: 0,
  };
  for (let now = 0; now <= durationMs; now += 10) {
    const delivery = meter.read({ ...idle, deliveredSegments: 1 + 40 * now }, now);
    if (delivery !== undefined) rate.note(delivery);
  }
  expect([mbitOf(rate.bytesPerMs), rate.isLimit]).toEqual([400, false]);
});

test("bursts of loss between good deliveries do not lower the rate", () => {
  const rate = known(100, 50);
  for (let count = 0; count < 20; count += 1) {
    rate.note({ bytesPerMs: 1250, isPathFull: true, wasBacklogged: true });
    expect(mbitOf(rate.bytesPerMs)).toBe(100);
    rate.note({ bytesPerMs: 12_000, isPathFull: false, wasBacklogged: true });
  }
});

test("little traffic in another sender's queue does not lower the rate", () => {
  const rate = known(100, 50);
  for (let count = 0; count < 20; count += 1) rate.note({ bytesPerMs: 125, isPathFull: true, wasBacklogged: false });
  expect(mbitOf(rate.bytesPerMs)).toBe(100);
});

test.each([
  [100, 100],
  [190, 100],
  [600, 0],
  [20, 0],
])("a new link with a round trip of %i ms instead of 100 ms resumes %i Mbit/s", (roundTripMs, mbit) => {
  const rate = known(100, 100);
  rate.confirm(roundTripMs);
  expect(mbitOf(rate.bytesPerMs)).toBe(mbit);
});

describe("BBR restarts", () => {
  const RESTED = {
    leastRoundTripMs: 100,
    segmentBytes: SEGMENT_BYTES,
    windowBytes: 2_000_000,
    inFlightBytes: 100,
    unsentBytes: 0,
  };

  test("after a pause, which acknowledgements of the other direction do not end", () => {
    const resume = new CarefulResume(known(100, 100));
    const restartsAt = (nowMs: number, bytes: number) => resume.needsRestart(RESTED, bytes, nowMs);
    expect([restartsAt(0, 60_000), restartsAt(500, 60_000), restartsAt(1400, 30), restartsAt(1600, 60_000)]).toEqual([
      true,
      false,
      false,
      true,
    ]);
  });

  test.each([
    { inFlightBytes: 1_000_000 },
    { unsentBytes: 8000 },
    { windowBytes: 4 * SEGMENT_BYTES },
    { windowBytes: 100 * SEGMENT_BYTES },
    { leastRoundTripMs: 1 },
  ])("not with %j", (change) => {
    expect(new CarefulResume(known(100, 100)).needsRestart({ ...RESTED, ...change }, 60_000, 0)).toBe(false);
  });

  test.each([0.1, 0.5, 0.9])("not during BBR's measurement, even if that window would do for %f Mbit/s", (mbit) => {
    const restartsWith = (segments: number) =>
      new CarefulResume(known(mbit, 100)).needsRestart({ ...RESTED, windowBytes: segments * SEGMENT_BYTES }, 60_000, 0);
    expect([restartsWith(4), restartsWith(10)]).toEqual([false, true]);
  });
});
