import { expect, test } from "vitest";
import { PathMtu } from "../../../src/tempest/path-mtu.ts";

/**
 * Runs the probes over a busy path that returns only the packets that `passes` accepts. Returns whether the probes
 * found the path's MTU too small.
 */
function run(path: PathMtu, fromS: number, toS: number, passes: (size: number, second: number) => boolean): boolean {
  let wasNarrow = false;
  for (let second = fromS; second < toS; second += 1) {
    path.noteTraffic(100_000);
    const { sizes, isNarrow } = path.advance(second * 1000);
    wasNarrow ||= isNarrow;
    for (const size of sizes) if (passes(size, second)) path.receive(size, second * 1000);
  }
  return wasNarrow;
}

test.each([
  [1500, 1350],
  [1349, 1338],
  [1310, 1306],
  [1280, 1280],
])("a path that passes %i bytes gets an MTU of %i, and the largest one when it has widened", (most, mtu) => {
  const path = new PathMtu();
  expect(run(path, 0, 5, (size) => size <= most)).toBe(false);
  expect(path.mtu).toBe(mtu);
  run(path, 5, 25, () => true);
  expect(path.mtu).toBe(1350);
});

test("a path that drops even the smallest MTU is too narrow", () => {
  expect(run(new PathMtu(), 0, 5, (size) => size < 1280)).toBe(true);
});

test("single lost probes do not lower the MTU", () => {
  const path = new PathMtu();
  for (let second = 0; second < 200; second += 1) {
    run(path, second, second + 1, (size) => size < 1350 || second % 3 === 2);
    expect(path.mtu).toBe(1350);
  }
});

test("a path that falls silent keeps its MTU, and has no answer until it is back", () => {
  const path = new PathMtu();
  expect(path.answeredAt).toBeUndefined();
  run(path, 0, 2, () => true);
  expect(path.answeredAt).toBe(0);
  expect(run(path, 2, 25, () => false)).toBe(false);
  expect([path.answeredAt, path.mtu]).toEqual([undefined, 1350]);
  run(path, 25, 30, () => true);
  expect(path.answeredAt).toBeGreaterThanOrEqual(25_000);
});
