/** Tests the windows of a fast, long path: the frames NEED and EXTRA. */
import { describe, expect, test } from "vitest";
import { INITIAL_WINDOW_BYTES, ProtocolError } from "../../../../src/pegasus/frames/frame.ts";
import { createPair, filled, type PairOptions } from "../mux/pair.ts";

const MB = 1024 * 1024;

/** The readers read only when a test lets them. */
function pairOn(productBytes: number, options: PairOptions = {}) {
  const pair = createPair({ consume: false, channels: 2, ...options });
  for (const mux of [pair.dialler, pair.dialled]) mux.announceNeed(productBytes);
  pair.run();
  const connect = () => {
    const ends = pair.open();
    ends.exit.flow.accept();
    pair.run();
    return ends;
  };
  return { ...pair, connect };
}

describe.each([
  ["entry", "exit"],
  ["exit", "entry"],
] as const)("from the %s to the %s, a new flow sends before its first credit", (from, to) => {
  const sentBy = (pair: ReturnType<typeof pairOn>): number => {
    const ends = pair.connect();
    ends[from].flow.write(filled(20 * MB));
    pair.run();
    return ends[to].received().length;
  };

  test("four times the bandwidth-delay product", () => {
    expect(sentBy(pairOn(2 * MB)) / MB).toBeCloseTo(8.25, 1);
  });

  test("the usual window on a slow path", () => {
    expect(sentBy(pairOn(20_000))).toBe(INITIAL_WINDOW_BYTES);
  });
});

test("a flow that the exit has not accepted keeps the usual window", () => {
  const { open, run } = pairOn(2 * MB);
  const { entry, exit } = open();
  entry.flow.write(filled(4 * MB));
  run();
  expect(exit.received()).toHaveLength(INITIAL_WINDOW_BYTES);
});

test("a session keeps its large pool while it has flows, and no longer", () => {
  const { connect, dialler, memory, run } = pairOn(2 * MB);
  const idleBytes = memory.freeBytes;
  const review = (): number => {
    for (let count = 0; count < 3; count += 1) dialler.returnUnusedCredit();
    run();
    return idleBytes - memory.freeBytes;
  };
  const { entry } = connect();
  expect(review()).toBeGreaterThan(4 * MB);
  entry.flow.reset("cancelled");
  run();
  expect(review()).toBe(0);
});

test.each(["at once", "one after the other"])("2,000 open flows that stall %s leave room for another flow", (order) => {
  const { connect, dialled, run } = pairOn(4 * MB, { memoryBytes: 128 * MB });
  const data = filled(12 * MB);
  const flows = Array.from({ length: 2000 }, connect);
  for (const { entry } of flows) {
    entry.flow.write(data);
    if (order !== "at once") run();
  }
  run();
  expect(dialled.waitingBytes).toBeLessThanOrEqual(64 * MB);
  expect(flows.flatMap(({ exit }) => exit.told)).toEqual([]);
  const { entry, exit } = connect();
  entry.flow.write(filled(1000));
  run();
  expect(exit.received()).toHaveLength(1000);
});

test("stalled flows lose their extra window, finish when they read, and the next flow has it again", () => {
  const { connect, dialled, run } = pairOn(MB / 2, { memoryBytes: 64 * MB });
  const data = filled(4 * MB);
  const stall = () => {
    const ends = connect();
    ends.entry.flow.write(data);
    run();
    return ends.exit;
  };
  const exits = Array.from({ length: 20 }, stall);
  const first = exits.map((exit) => exit.received().length);
  expect(first[0]).toBeGreaterThan(2 * MB);
  expect(first.at(-1)).toBeLessThanOrEqual(INITIAL_WINDOW_BYTES);
  for (let turn = 0; turn < 1000 && dialled.waitingBytes > 0; turn += 1) {
    for (const exit of exits) exit.read();
    run();
  }
  expect(exits.filter((exit) => !exit.received().equals(data))).toHaveLength(0);
  expect(stall().received().length).toBeGreaterThan(MB);
});

test("data beyond every extra window is an error", () => {
  const { connect, dialler, run } = pairOn(MB);
  const { entry } = connect();
  dialler.receive({ type: "extra", bytes: 8 * MB });
  entry.flow.write(filled(8 * MB));
  expect(run).toThrow(ProtocolError);
});
