import * as fc from "fast-check";
import { expect, test } from "vitest";
import { buffers, keep } from "../../../../src/pegasus/buffers/buffer-pool.ts";
import { ByteQueue } from "../../../../src/pegasus/buffers/byte-queue.ts";
import { createPair, filled } from "../mux/pair.ts";

/** The memory behind the queue's pieces, as V8 sees it. */
const pinnedBytes = ({ pieces }: ByteQueue): number =>
  [...new Set(pieces.map(({ bytes }) => bytes.buffer))].reduce((sum, { byteLength }) => sum + byteLength, 0);

test("the queue returns the stream unchanged, gives each piece back once, and counts all memory that it keeps alive", async () => {
  const size = fc.oneof(fc.integer({ min: 1, max: 300 }), fc.integer({ min: 1, max: 100_000 }));
  const step = fc.tuple(fc.constantFrom("pooled", "foreign", "shift"), size);
  const property = fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const queue = new ByteQueue();
    const written: Buffer[] = [];
    const read: Buffer[] = [];
    let lent = 0;
    const shift = (count: number) =>
      queue.shift(count, ({ bytes, giveBack }) => {
        read.push(Buffer.from(bytes));
        giveBack();
      });
    for (const [kind, length] of steps) {
      if (kind === "shift") shift(Math.min(length, queue.length));
      else {
        const data = filled(length, written.length);
        const piece = kind === "pooled" ? buffers.copy(data) : { bytes: Buffer.from(data), giveBack: keep };
        written.push(data);
        lent += 1;
        const giveBack = (): void => {
          lent -= 1;
          piece.bytes.fill(0);
          piece.giveBack();
        };
        queue.push({ bytes: piece.bytes, giveBack });
      }
      expect(queue.heldBytes).toBeGreaterThanOrEqual(pinnedBytes(queue));
    }
    shift(queue.length);
    expect(Buffer.concat(read).equals(Buffer.concat(written))).toBe(true);
    expect([lent, queue.heldBytes]).toEqual([0, 0]);
  });
  await fc.assert(property);
});

test.each([1, 16, 3000, 4097, 16_385])("waiting writes of %i bytes hold about twice their length at most", (length) => {
  const queue = new ByteQueue();
  while (queue.length < 200_000) {
    queue.push({ bytes: Buffer.from(filled(length)), giveBack: keep });
    if (queue.heldBytes > 2.5 * queue.length + 4096) expect.fail(`${queue.length} bytes hold ${queue.heldBytes}`);
  }
  expect(queue.pieces.length).toBeLessThan(40);
});

test("the budget counts the memory of a stalled reader's bytes, until the flow is reset", () => {
  const { open, run, memory } = createPair({ consume: false });
  const { entry, exit } = open();
  entry.flow.write(filled(16));
  run();
  exit.flow.reportOverhead(752);
  expect(memory.waitingBytes).toBe(768);
  entry.flow.reset("cancelled");
  run();
  expect(memory.waitingBytes).toBe(0);
});
