import { describe, expect, onTestFinished, test, vi } from "vitest";
import { buffers } from "../../../src/pegasus/buffers/buffer-pool.ts";
import {
  type ByteSink,
  Channel,
  MAX_UNACKNOWLEDGED_BYTES,
  SEGMENT_HEADER_BYTES,
  segmentReader,
} from "../../../src/pegasus/flows/channel.ts";
import { MemoryBudget } from "../../../src/pegasus/flows/memory-budget.ts";
import { encodeAck, encodeCredit, type Frame, ProtocolError } from "../../../src/pegasus/frames/frame.ts";
import { systemClock } from "../../../src/pegasus/link/system-network.ts";

/** A link that records its writes. `take` tells the channel that the kernel has accepted them. */
function linkThat(): { link: ByteSink; sent: Buffer[]; take: () => void; isClosed: () => boolean } {
  const sent: Buffer[] = [];
  let written: (() => void) | undefined;
  let isClosed = false;
  const link = {
    write: (bytes: Buffer, done: () => void) => {
      sent.push(Buffer.from(bytes));
      written = done;
    },
    close: () => {
      isClosed = true;
    },
  };
  const take = () => {
    const done = written;
    written = undefined;
    done?.();
  };
  return { link: link as unknown as ByteSink, sent, take, isClosed: () => isClosed };
}

function createChannel(memory = new MemoryBudget()) {
  const frames: Frame[] = [];
  let ready = 0;
  const channel = new Channel(0, {
    clock: systemClock,
    memory,
    onFrame: (frame) => void frames.push(frame),
    onReady: () => {
      ready += 1;
    },
  });
  const receive = (bytes: Buffer) => channel.receive(bytes, channel.received);
  return { channel, receive, frames, ready: () => ready };
}

/** The offset and the text of each segment. */
function segmentsOf(writes: Buffer[]): [number, string][] {
  const segments: [number, string][] = [];
  writes.forEach(segmentReader((_channel, offset, bytes) => segments.push([offset, bytes.toString()])));
  return segments;
}

describe("a channel", () => {
  test("continues over the next link with the first segment that has not fully arrived", () => {
    const { channel } = createChannel();
    const first = linkThat();
    const second = linkThat();
    channel.join(first.link, 0);
    channel.write([Buffer.from("one "), Buffer.from("two ")], 8);
    first.take();
    channel.write([Buffer.from("three")], 5);
    first.take();
    channel.write([Buffer.from(" four")], 5);
    channel.join(second.link, 10);
    expect(first.isClosed()).toBe(true);
    second.take();
    second.take();
    expect(segmentsOf(second.sent)).toEqual([
      [8, "three"],
      [13, " four"],
    ]);
    expect(channel.isReady).toBe(true);
  });

  test("does not reuse the memory of a write that the socket still reads, whatever the other side acknowledges", () => {
    const { channel, receive } = createChannel();
    const pending: Buffer[] = [];
    const link = { write: (bytes: Buffer) => void pending.push(bytes), close: () => {} };
    channel.join(link as unknown as ByteSink, 0);
    channel.write([Buffer.alloc(50_000, "mine")], 50_000);
    receive(encodeAck(50_000));
    buffers.copy(Buffer.alloc(50_000, "somebody else's"));
    expect(pending[0]?.subarray(SEGMENT_HEADER_BYTES).equals(Buffer.alloc(50_000, "mine"))).toBe(true);
  });

  test("continues a frame that the loss of a link interrupted", () => {
    const { channel, receive, frames } = createChannel();
    const credit = encodeCredit(1, 7);
    channel.join(linkThat().link, 0);
    receive(credit.subarray(0, 5));
    expect(channel.received).toBe(5);
    channel.join(linkThat().link, 0);
    receive(credit.subarray(5));
    expect(frames).toEqual([{ type: "credit", flowId: 1, bytes: 7 }]);
    channel.close("the test is over");
  });

  test.each([
    { acks: 1, answers: 0 },
    { acks: 100, answers: 1 },
  ])("answers $acks ACKs with $answers, so that a side that only receives frees its copies", ({ acks, answers }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const { channel, receive } = createChannel();
    const { link, sent } = linkThat();
    channel.join(link, 0);
    for (let count = 0; count < acks; count += 1) receive(encodeAck(0));
    vi.advanceTimersByTime(60_000);
    expect(sent).toHaveLength(answers);
  });

  test("resumes after the acknowledged bytes, and refuses an offset beyond the sent bytes", () => {
    const { channel, receive } = createChannel();
    const { link, take } = linkThat();
    channel.join(link, 0);
    channel.write([Buffer.alloc(100)], 100);
    take();
    channel.write([Buffer.alloc(100)], 100);
    take();
    receive(encodeAck(100));
    const next = linkThat();
    channel.join(next.link, 99);
    expect(segmentsOf(next.sent).map(([offset]) => offset)).toEqual([100]);
    expect(() => channel.join(linkThat().link, 201)).toThrow(ProtocolError);
  });

  test("refuses an ACK of bytes that were not sent, and ignores an outdated one", () => {
    const { channel, receive } = createChannel();
    const { link, take } = linkThat();
    channel.join(link, 0);
    channel.write([Buffer.alloc(100)], 100);
    take();
    receive(encodeAck(100));
    receive(encodeAck(50));
    expect(() => receive(encodeAck(101))).toThrow(ProtocolError);
  });

  /** Writes until the channel refuses. Returns the number of bytes. */
  const fill = (channel: Channel, take: () => void): number => {
    let written = 0;
    for (; channel.isReady; written += 1_000_000) {
      channel.write([Buffer.alloc(1_000_000)], 1_000_000);
      take();
    }
    return written;
  };

  test("allows fewer unacknowledged bytes while the worker is short of memory, and frees them when closed", () => {
    const memory = new MemoryBudget();
    const channels = Array.from({ length: 20 }, () => createChannel(memory).channel);
    const kept = channels.map((channel) => {
      const { link, take } = linkThat();
      channel.join(link, 0);
      return fill(channel, take);
    });
    expect(kept[0]).toBeGreaterThanOrEqual(MAX_UNACKNOWLEDGED_BYTES);
    expect(kept.at(-1)).toBeLessThan(MAX_UNACKNOWLEDGED_BYTES / 2);
    for (const channel of channels) channel.close("the test is over");
    expect(memory.isSendingShort).toBe(false);
  });

  test("stops at a number of unacknowledged bytes, and continues after an ACK", () => {
    const { channel, receive, ready } = createChannel();
    const { link, take } = linkThat();
    channel.join(link, 0);
    const written = fill(channel, take);
    expect(written).toBeGreaterThanOrEqual(MAX_UNACKNOWLEDGED_BYTES);
    expect(written).toBeLessThan(MAX_UNACKNOWLEDGED_BYTES + 1_000_001);
    const before = ready();
    receive(encodeAck(written));
    expect([channel.isReady, ready() - before]).toEqual([true, 1]);
  });
});
