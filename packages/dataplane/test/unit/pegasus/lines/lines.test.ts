import { describe, expect, test } from "vitest";
import { encodeSegmentHeader } from "../../../../src/pegasus/flows/channel.ts";
import type { PeerLink } from "../../../../src/pegasus/flows/lane.ts";
import { MemoryBudget } from "../../../../src/pegasus/flows/memory-budget.ts";
import { Session } from "../../../../src/pegasus/flows/session.ts";
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";
import { ProtocolError } from "../../../../src/pegasus/frames/frame.ts";
import { FrameDecoder } from "../../../../src/pegasus/frames/frame-decoder.ts";
import { KEPT_PEERS } from "../../../../src/pegasus/peers/links-by-peer.ts";
import { simulate } from "./simulated-lines.ts";
import { type Line, randomFrom, Time } from "./simulated-network.ts";

const MB = 1024 * 1024;
const line = (mbit: number, roundTripMs: number): Line => ({ mbit, roundTripMs, dead: [] });
const SEEDS = Array.from({ length: Number(process.env.ARCTIC_TEST_SEEDS ?? 12) }, (_, seed) => seed);

/** Returns the download's duration in simulated time, which does not depend on this machine's speed. */
function msToDownload(lines: Line[], bytes: number): number {
  const { time, open } = simulate(lines);
  const startedAt = time.nowMs();
  const { near } = open(0, bytes);
  time.run(600_000, () => near?.outcome !== "open");
  expect([near?.outcome, near?.received]).toEqual(["ended", bytes]);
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
      const first = line(50, 20);
      const second = line(30, 60);
      const { time, open } = simulate([first, second]);
      const down = open(0, 12 * MB);
      const up = open(12 * MB, 0);
      time.run(1000);
      first.dead = dead;
      time.run(60_000, () => down.near?.outcome !== "open" && up.far?.outcome !== "open");
      expect([down.near?.outcome, up.far?.outcome]).toEqual(["ended", "ended"]);
      expect(Math.max(down.near?.longestPauseMs ?? Number.NaN, up.far?.longestPauseMs ?? 0)).toBeLessThan(500);
    },
  );

  test.each(SEEDS)("random cuts lose, change and reset nothing, and all links return (seed %i)", (seed) => {
    const random = randomFrom(seed);
    const lines = Array.from({ length: 1 + (seed % 3) }, () => line(2 + random(40), 2 + random(200)));
    const memoryBytes = 2 ** (1 + random(9)) * MB;
    const places = { owner: random(2), ...[{}, { hidden: 0 }, { hidden: 1 }][random(3)] };
    const { time, open, entry, memories, dials, stop } = simulate(lines, {
      seed,
      memoryBytes,
      ...places,
    });
    const flows = Array.from({ length: 40 }, () => {
      Object.assign(lines[random(lines.length)] ?? {}, { dead: [[], [], [0], [1], [0, 1]][random(5)] });
      time.run(random([100, 100, 1500, 1500, 15_000][random(5)] ?? 0));
      const up = random(2 ** random(21));
      const down = random(2 ** random(21));
      const flow = open(up, down);
      if (flow.near) flow.near.isStalled = random(4) === 0;
      time.after(random(5000), () => flow.near?.resume());
      return { up, down, flow };
    });
    for (const one of lines) one.dead = [];
    time.run(120_000);
    for (const { up, down, flow } of flows)
      expect([flow.near?.outcome, flow.near?.received, flow.far?.outcome, flow.far?.received]).toEqual([
        "ended",
        down,
        "ended",
        up,
      ]);
    expect(entry.linksTo("exit")?.mux?.flowCount).toBe(0);
    // Expect one link for small requests, and one link on each uplink that its owner can dial from. These links stay
    // up, and extra dials are rare.
    const linkCount = places.hidden !== 1 - places.owner ? 1 + lines.length : 2;
    const dialsBefore = dials[0] + dials[1];
    time.run(150_000, () => entry.counts[0]?.open !== linkCount);
    expect(entry.counts[0]?.open).toBe(linkCount);
    if (places.hidden === undefined) expect(dials[0] + dials[1] - dialsBefore).toBeLessThanOrEqual(10);
    stop();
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
      time.after(gapMs + 50, () => Object.assign(near ?? {}, { isStalled: true }));
      time.run(gapMs);
      return near;
    });
    time.run(5000);
    const healthy = open(0, MB).near;
    time.run(5000);
    expect(stalled.reduce((sum, near) => sum + (near?.unread ?? Number.NaN), 0)).toBeLessThanOrEqual(16 * MB);
    expect([healthy?.outcome, new Set(stalled.map((near) => near?.outcome))]).toEqual(["ended", new Set(["open"])]);
  });

  test("an idle session gives back the credit that a download needed", () => {
    const { time, open, memories } = simulate([line(300, 100)]);
    const idleBytes = memories[0].freeBytes;
    const { near } = open(0, 30 * MB);
    time.run(60_000, () => near?.outcome !== "open");
    expect(memories[0].freeBytes).toBeLessThan(idleBytes - 10 * MB);
    time.run(6000);
    expect(memories[0].freeBytes).toBeGreaterThan(idleBytes - 3 * MB);
  });

  test("with many peers, links open on first use, close when idle, and are not dialled back", () => {
    const { time, open, entry, exit, dials } = simulate([line(100, 10)], { otherPeers: KEPT_PEERS });
    const flow = open(0, 10 * MB);
    time.run(10_000, () => flow.near !== undefined);
    Object.assign(flow.near ?? {}, { isStalled: true });
    time.run(3 * TIMERS.idleLinksMs);
    expect(entry.counts.map(({ peerId }) => peerId)).toEqual(["exit"]);
    flow.near?.resume();
    time.run(2 * TIMERS.idleLinksMs + 5000);
    const dialsBefore = [...dials];
    time.run(10 * TIMERS.idleLinksMs);
    expect([flow.near?.outcome, entry.counts, exit.links.size, dials]).toEqual(["ended", [], 0, dialsBefore]);
    const again = open(0, 1000);
    time.run(100);
    expect(again.near?.outcome).toBe("ended");
  });

  test.each([
    ["a long path", 600, 1],
    ["a short path", 150, 0],
  ] as const)("padding for %s (%i ms) is sent once, also if the line dies and returns", (_, roundTripMs, mb) => {
    const only = line(10, roundTripMs);
    const { time, sentBytes } = simulate([only]);
    for (const dead of [[], [0, 1], [], [1], []]) {
      only.dead = dead;
      time.run(30_000);
    }
    expect(sentBytes() / MB).toBeCloseTo(mb, 1);
  });

  test("links that open on each use are not padded each time", () => {
    const { time, open, sentBytes } = simulate([line(10, 600)], { otherPeers: KEPT_PEERS });
    for (let count = 0; count < 10; count += 1) {
      open(100, 100);
      time.run(5 * TIMERS.idleLinksMs);
    }
    expect(sentBytes()).toBeLessThan(0.6 * MB);
  });

  test("a small request does not wait behind twenty downloads on a slow line", () => {
    const { time, open } = simulate([line(10, 30)]);
    for (let count = 0; count < 20; count += 1) open(0, 10 * MB);
    time.run(10_000);
    const { near } = open(100, 1000);
    time.run(100);
    expect(near?.outcome).toBe("ended");
  });
});

test.each(SEEDS)("damaged frames end a session with a protocol error, or not at all (seed %i)", (seed) => {
  const random = randomFrom(seed);
  const sizes = [0, 1, 2, 4, 6, 7, 8, 11, 44, 52, 76];
  let refused = 0;
  for (let round = 0; round < 300; round += 1) {
    const exit = new Session({
      id: "00",
      clock: new Time(),
      memory: new MemoryBudget(),
      onOpen: () => {},
      onClosed: () => {},
    });
    const link = {
      roundTripMs: 1,
      writeBytes: 1000,
      write: () => {},
      close: () => {},
    } as unknown as PeerLink;
    const receive = exit.join(0, link, 0);
    const frames = Array.from({ length: 4 }, () => {
      const length = sizes[random(sizes.length)] ?? 0;
      const payload = Array.from({ length }, () => (random(3) === 0 ? random(256) : [0, 0, 4, 1][random(4)]));
      return Buffer.from([random(18), 0, 0, length, 0, 0, 0, 0, 0, random(3), ...payload] as number[]);
    });
    try {
      for (const bytes of [encodeSegmentHeader(random(18), 0, 100 + random(200)), ...frames]) receive(bytes);
      new FrameDecoder().push(Buffer.concat(frames), () => {});
    } catch (error) {
      expect(error).toBeInstanceOf(ProtocolError);
      refused += 1;
    }
  }
  expect(refused).toBeGreaterThan(0);
});
