import { expect, test } from "vitest";
import { BufferPool } from "../../../../src/pegasus/buffers/buffer-pool.ts";

const LARGE = 64 * 1024;

test("the pool reuses the buffer that was returned last, also for a copy that is a little smaller", () => {
  const pool = new BufferPool();
  const one = pool.copy(Buffer.alloc(LARGE, 1));
  const other = pool.copy(Buffer.alloc(LARGE, 2));
  one.giveBack();
  other.giveBack();
  const next = pool.copy(Buffer.alloc(LARGE - 100, 3));
  expect(next.bytes.buffer).toBe(other.bytes.buffer);
  expect(next.bytes.equals(Buffer.alloc(LARGE - 100, 3))).toBe(true);
});

test("the pool does not reuse a buffer that was not returned", () => {
  const pool = new BufferPool();
  const kept = Array.from({ length: 50 }, (_, at) => pool.copy(Buffer.alloc(LARGE, at)));
  expect(kept.every(({ bytes }, at) => bytes.equals(Buffer.alloc(LARGE, at)))).toBe(true);
});

test("a copy does not take a buffer of more than twice its size", () => {
  const pool = new BufferPool();
  pool.copy(Buffer.alloc(LARGE, 1)).giveBack();
  for (const length of [5_000, LARGE / 2, LARGE + 1, 600_000])
    expect(pool.copy(Buffer.alloc(length, 2)).bytes.buffer.byteLength).toBeLessThan(2 * length);
});

test.each([
  { kibibytes: 64, keptMebibytes: 8 },
  { kibibytes: 256, keptMebibytes: 32 },
])("the pool keeps $keptMebibytes MiB, however many buffers of $kibibytes KiB are returned", (sizes) => {
  const pool = new BufferPool();
  const length = sizes.kibibytes * 1024;
  const returned = Array.from({ length: 200 }, () => pool.take(length));
  for (const { giveBack } of returned) giveBack();
  const known = new Set(returned.map(({ bytes }) => bytes.buffer));
  const reused = returned.filter(() => known.has(pool.take(length).bytes.buffer)).length;
  expect(reused * length).toBe(sizes.keptMebibytes * 1024 * 1024);
});
