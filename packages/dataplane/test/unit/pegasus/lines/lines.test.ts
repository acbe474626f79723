import { describe, expect, test } from "vitest";
import { encodeSegmentHeader } from "../../../../src/pegasus/flows/channel.ts";
import { FrameDecoder, ProtocolError } from "../../../../src/pegasus/flows/frame.ts";
import { type Line, randomFrom, simulate } from "./simulated-lines.ts";

const MB = 1024 * 1024;
const line = (mbit: number, roundTripMs: number): Line => ({ mbit, roundTripMs, dead: [] });
const SEEDS = Array.from({ length: Number(process.env.ARCTIC_TEST_SEEDS ?? 12) }, (_, seed) => seed);

/** Simulated time, so it says nothing about this machine. */
function msToDownload(lines: Line[], bytes: number): number {
  const { time, open } = simulate(lines);
  const [startedAt, { near }] = [time.nowMs(), open(0, bytes)];
  time.run(600_000, () => near.outcome !== "open");
  expect([near.outcome, near.received]).toEqual(["ended", bytes]);
  return time.nowMs() - startedAt;
}

describe("over simulated lines", () => {
  test("one download uses the sum of two lines", () => {
    expect(msToDownload([line(50, 20), line(30, 60)], 15 * MB)).toBeLessThan(
      msToDownload([line(80, 20)], 15 * MB) / 0.9,
    );
  });

  test.each([MB, 10 * MB])("a far slower line does not delay a download of %i bytes", (bytes) => {
    expect(msToDownload([line(100, 10), line(5, 600)], bytes)).toBeLessThan(
      msToDownload([line(100, 10)], bytes) / 0.99,
    );
  });

  test.each([[[0]], [[1]], [[0, 1]]])(
    "flows pause for less than half a second if directions %j of a line die",
    (dead) => {
      const [first, second] = [line(50, 20), line(30, 60)];
      const { time, open, closed } = simulate([first, second]);
      const [down, up] = [open(0, 12 * MB), open(12 * MB, 0)];
      time.run(1000);
      first.dead = dead;
      time.run(60_000, () => down.near.outcome !== "open" && up.far?.outcome !== "open");
      expect([closed, down.near.outcome, up.far?.outcome]).toEqual([[], "ended", "ended"]);
      expect(Math.max(down.near.longestPauseMs, up.far?.longestPauseMs ?? 0)).toBeLessThan(500);
    },
  );

  test.each(SEEDS)("random cuts lose, change and reset nothing, and leak no memory (seed %i)", (seed) => {
    const random = randomFrom(seed);
    const lines = Array.from({ length: 1 + (seed % 3) }, () => line(2 + random(40), 2 + random(200)));
    const version = seed % 4 === 3 ? 2 : 3;
    const memoryBytes = (version === 2 ? 512 : 2 ** (1 + random(9))) * MB;
    const { time, open, closed, entry, exit, memories } = simulate(lines, { version, memoryBytes });
    const flows = Array.from({ length: 40 }, () => {
      Object.assign(lines[random(lines.length)] ?? {}, { dead: [[], [], [0], [1], [0, 1]][random(5)] });
      time.run(random(2) === 0 ? random(100) : random(1500));
      const [up, down] = [random(2 ** random(21)), random(2 ** random(21))];
      const flow = open(up, down);
      flow.near.isStalled = random(4) === 0;
      time.after(random(5000), flow.near.resume);
      return { up, down, flow };
    });
    for (const one of lines) one.dead = [];
    time.run(120_000);
    expect(closed).toEqual([]);
    for (const { up, down, flow } of flows)
      expect([flow.near.outcome, flow.near.received, flow.far?.outcome, flow.far?.received]).toEqual([
        "ended",
        down,
        "ended",
        up,
      ]);
    expect([entry.mux.flowCount, exit.mux.flowCount]).toEqual([0, 0]);
    for (const session of [entry, exit]) session.close("the test is over");
    expect(memories.map(({ freeBytes }) => freeBytes)).toEqual([memoryBytes / 2, memoryBytes / 2]);
  });

  test.each([
    ["at once", 0],
    ["one after the other", 20],
  ])("300 downloads that stall %s stay within the memory, and do not stop a healthy one", (_, gapMs) => {
    const { time, open } = simulate([line(100, 10)], { memoryBytes: 32 * MB });
    const stalled = Array.from({ length: 300 }, () => {
      const { near } = open(0, 20 * MB);
      // The reader's socket takes the first bytes.
      time.after(gapMs + 50, () => Object.assign(near, { isStalled: true }));
      time.run(gapMs);
      return near;
    });
    time.run(5000);
    const healthy = open(0, MB).near;
    time.run(5000);
    expect(stalled.reduce((sum, { unread }) => sum + unread, 0)).toBeLessThanOrEqual(16 * MB);
    expect([healthy.outcome, new Set(stalled.map(({ outcome }) => outcome))]).toEqual(["ended", new Set(["open"])]);
  });

  test("an idle session gives back the credit that a download needed", () => {
    const { time, open, memories } = simulate([line(300, 100)]);
    const idleBytes = memories[0].freeBytes;
    const { near } = open(0, 30 * MB);
    time.run(60_000, () => near.outcome !== "open");
    expect(memories[0].freeBytes).toBeLessThan(idleBytes - 10 * MB);
    time.run(6000);
    expect(memories[0].freeBytes).toBeGreaterThan(idleBytes - 3 * MB);
  });

  test("a small request does not wait behind twenty downloads on a slow line", () => {
    const { time, open } = simulate([line(10, 30)]);
    for (let count = 0; count < 20; count += 1) open(0, 10 * MB);
    time.run(10_000);
    const { near } = open(100, 1000);
    time.run(100);
    expect(near.outcome).toBe("ended");
  });
});

test.each(SEEDS)("damaged frames end a session with a protocol error, or not at all (seed %i)", (seed) => {
  const random = randomFrom(seed);
  const sizes = [0, 1, 4, 6, 7, 8, 11, 44, 52, 76];
  let refused = 0;
  for (let round = 0; round < 300; round += 1) {
    const { exit } = simulate([]);
    const link = { version: 3, roundTripMs: 1, writeBytes: 1000, write: () => {}, close: () => {} } as const;
    const receive = exit.join(0, link, 0);
    const frames = Array.from({ length: 4 }, () => {
      const length = sizes[random(sizes.length)] ?? 0;
      const payload = Array.from({ length }, () => (random(3) === 0 ? random(256) : [0, 0, 4, 1][random(4)]));
      return Buffer.from([random(16), 0, 0, length, 0, 0, 0, 0, 0, random(3), ...payload] as number[]);
    });
    try {
      for (const bytes of [encodeSegmentHeader(random(9), 0, 100 + random(200)), ...frames]) receive(bytes);
      new FrameDecoder().push(Buffer.concat(frames), () => {});
    } catch (error) {
      expect(error).toBeInstanceOf(ProtocolError);
      refused += 1;
    }
  }
  expect(refused).toBeGreaterThan(0);
});
