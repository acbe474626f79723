import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { type Bottleneck, type Capacity, Policer, Shaper, TraceReplay } from "./bottlenecks.ts";
import { Jitter } from "./jitter.ts";
import { lossModel } from "./loss.ts";
import { parseSettings, readCommandLine } from "./settings.ts";
import { longestGapMs, OPPORTUNITY_BYTES, parseTrace, type Trace } from "./trace.ts";
import { varyingTrace } from "./varying-rate.ts";

const FULL = OPPORTUNITY_BYTES;
/** One full-size packet per millisecond, and a queue of ten packets. */
const CAPACITY: Capacity = { rateMbit: (FULL * 8) / 1000, queueMs: 10 };

/** Offers four times the rate for a second. Returns the queueing delays of the packets that pass. */
function overload(bottleneck: Bottleneck): number[] {
  const arrivals = Array.from({ length: 4_000 }, (_, index) => index / 4);
  return arrivals.flatMap((now) => {
    const leavesAt = bottleneck.admit(FULL, now, CAPACITY);
    return leavesAt === undefined ? [] : leavesAt - now;
  });
}

describe("a bottleneck under overload", () => {
  test.each([
    { name: "shaper", bottleneck: new Shaper(), longestWaitMs: 11 },
    { name: "policer", bottleneck: new Policer(), longestWaitMs: 0 },
    { name: "trace", bottleneck: new TraceReplay([1], 0), longestWaitMs: 10 },
  ])("a $name passes its rate and its buffer, with waits of up to $longestWaitMs ms", (sample) => {
    const waits = overload(sample.bottleneck);
    expect(Math.abs(waits.length - 1_010)).toBeLessThanOrEqual(1);
    expect(Math.max(...waits)).toBeCloseTo(sample.longestWaitMs);
  });

  test("a policer saves no more tokens than its bucket holds, and a dropped packet takes none", () => {
    const policer = new Policer();
    policer.admit(FULL, 0, CAPACITY);
    const burst = Array.from({ length: 20 }, () => policer.admit(1_500, 60_000, CAPACITY));
    expect(burst.filter((leavesAt) => leavesAt !== undefined)).toHaveLength(10);
    expect(policer.admit(100, 60_000, CAPACITY)).toBe(60_000);
  });
});

describe("replaying a trace", () => {
  const admitAll = (replay: TraceReplay, now: number, sizes: readonly number[]) =>
    sizes.map((bytes) => replay.admit(bytes, now, CAPACITY));

  test("each opportunity carries one full-size packet, and the trace repeats", () => {
    const replay = new TraceReplay([2, 2, 10], 100);
    expect(admitAll(replay, 100, [FULL, FULL, FULL, FULL, FULL, FULL])).toEqual([102, 102, 110, 112, 112, 120]);
  });

  test("small packets share an opportunity, and a packet may span two", () => {
    expect(admitAll(new TraceReplay([5, 10, 15], 0), 0, [700, 700, 700, 900, 100])).toEqual([5, 5, 10, 10, 15]);
  });

  test("opportunities that pass unused are lost", () => {
    expect(admitAll(new TraceReplay([5, 10], 0), 1_001, [FULL, FULL])).toEqual([1_005, 1_010]);
  });

  test("the queue holds the same bytes however long an outage lasts", () => {
    const replay = new TraceReplay([5_000], 0);
    const admitted = admitAll(replay, 0, new Array(100).fill(500)).filter((leavesAt) => leavesAt !== undefined);
    expect(admitted).toHaveLength(Math.floor((10 * FULL) / 500));
    expect(admitted[0]).toBe(5_000);
  });

  test("a rewind repeats the first trial", () => {
    const replay = new TraceReplay([3, 7, 20, 500], 0);
    const sizes = new Array(12).fill(FULL);
    const first = admitAll(replay, 0, sizes);
    replay.rewind(11);
    expect(admitAll(replay, 11, sizes)).toEqual(first.map((leavesAt) => leavesAt && leavesAt + 11));
  });
});

describe("a varying rate", () => {
  const SEEDS = [0, 1, 2, 3, 77, 123_456];
  const mbitBySecond = (trace: Trace) => {
    const bySecond = Map.groupBy(trace, (time) => Math.floor(time / 1000));
    return Array.from({ length: 60 }, (_, second) => ((bySecond.get(second)?.length ?? 0) * FULL * 8) / 1e6);
  };

  test("depends only on its seed and direction", () => {
    const generate = (seed: number, direction: string) => varyingTrace({ seed, hasOutages: false }, 1, direction);
    expect(generate(1, "up")).toEqual(generate(1, "up"));
    expect(generate(1, "up")).not.toEqual(generate(2, "up"));
    expect(generate(1, "up")).not.toEqual(generate(1, "down"));
  });

  test.each(SEEDS)("has its mean, spans an order of magnitude within 20 s, and never stops (seed %i)", (seed) => {
    const trace = varyingTrace({ seed, hasOutages: false }, 6, "down");
    const rates = mbitBySecond(trace);
    expect(parseTrace(trace.join("\n"), "generated")).toEqual(trace);
    expect(rates.reduce((sum, mbit) => sum + mbit) / 60 / 6).toBeCloseTo(1, 1);
    expect(Math.max(...rates.slice(0, 20)) / Math.min(...rates.slice(0, 20))).toBeGreaterThan(8);
    expect(longestGapMs(trace)).toBeLessThan(500);
  });

  test.each(SEEDS)("has an outage of seconds in both directions within 20 s (seed %i)", (seed) => {
    const [up = [], down = []] = ["up", "down"].map((name) => varyingTrace({ seed, hasOutages: true }, 6, name));
    const together = [...up, ...down].filter((time) => time < 20_000).sort((a, b) => a - b);
    expect(longestGapMs(together)).toBeGreaterThanOrEqual(2_000);
    expect(longestGapMs(together)).toBeLessThan(4_500);
  });
});

test("burst loss drops its share of packets in runs", () => {
  // A constant that makes each exponential length equal to its mean.
  const loses = lossModel(0.1, 50, 0, () => 1 - Math.exp(-1));
  const lost = Array.from({ length: 1_000 }, (_, ms) => ms).filter((ms) => loses(ms + 0.5));
  expect(lost).toEqual([450, 950].flatMap((start) => Array.from({ length: 50 }, (_, ms) => start + ms)));
});

test("jitter delays packets within its bound, and keeps their order", () => {
  const jitter = new Jitter({ jitterMs: 30, reorderPercent: 0 }, Math.random);
  const arrivals = Array.from({ length: 10_000 }, (_, ms) => jitter.delay(ms));
  const delays = arrivals.map((arrival, ms) => arrival - ms);
  expect(arrivals).toEqual(arrivals.toSorted((a, b) => a - b));
  expect(Math.min(...delays)).toBeLessThan(10);
  expect(Math.max(...delays)).toBeGreaterThan(25);
  expect(Math.max(...delays)).toBeLessThanOrEqual(30);
  expect(jitter.lateness()).toBe(0);
});

describe("the emulator's input", () => {
  test("a trace may have Windows line endings and empty lines", () => {
    expect(parseTrace("0\r\n0\r\n\r\n7\r\n", "a.up")).toEqual([0, 0, 7]);
  });

  test.each([
    ["", "a.up is empty"],
    ["0\n0\n", "a.up ends at 0 ms"],
    ["1\n2.5\n", 'a.up, line 2: "2.5" is not a time'],
    ["-1\n", 'a.up, line 1: "-1" is not a time'],
    ["1 1500\n", 'a.up, line 1: "1 1500" is not a time'],
    ["5\n\n4\n", "a.up, line 3: 4 follows 5"],
  ])("the trace %j is refused", (text, message) => {
    expect(() => parseTrace(text, "a.up")).toThrow(message);
  });

  test("one trace serves both directions, and two serve one each", () => {
    const folder = mkdtempSync(join(tmpdir(), "arctic-traces-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const firstDepartures = (...times: string[]) => {
      for (const time of times) writeFileSync(join(folder, time), time);
      const flags = times.flatMap((time) => ["--trace", join(folder, time)]);
      return readCommandLine(["a", "b", ...flags], 0).bottlenecks.map((one) => one.admit(100, 0, CAPACITY));
    };
    expect(firstDepartures("3")).toEqual([3, 3]);
    expect(firstDepartures("3", "8")).toEqual([3, 8]);
    const missing = join(folder, "missing");
    expect(() => readCommandLine(["a", "b", "--trace", missing], 0)).toThrow(`Cannot read the trace ${missing}`);
  });

  test("numbers that are given twice set the directions apart", () => {
    expect(parseSettings("5 0 1 50 6 2 16 60".split(" "))).toEqual([
      { delayMs: 5, lossPercent: 0, rateMbit: 1, queueMs: 50, burstMs: 0 },
      { delayMs: 6, lossPercent: 2, rateMbit: 16, queueMs: 60, burstMs: 0 },
    ]);
  });

  test.each([
    ["a", "Specify the two interfaces"],
    ["a b 5 0 fast", '"fast" is not a number'],
    ["a b 5 0 0", "The rate must be above 0"],
    ["a b 1 2 3 4 5 6 7", "has 7 numbers"],
    ["a b --policer --varying 1", "only one of"],
    ["a b --jitter much", '"much" is not a number'],
    ["a b --outages", "--outages needs --varying"],
    ["a b --varying x", "is not a whole number"],
  ])("the command line %j is refused", (line, message) => {
    expect(() => readCommandLine(line.split(" "), 0)).toThrow(message);
  });
});
