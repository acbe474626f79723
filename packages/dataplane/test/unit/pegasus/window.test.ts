import { describe, expect, test } from "vitest";
import { MAX_WINDOW_BYTES, ReceiveWindow, SendWindow } from "../../../src/pegasus/flows/window.ts";
import { INITIAL_WINDOW_BYTES, ProtocolError } from "../../../src/pegasus/frames/frame.ts";

describe("a sender", () => {
  test("cannot spend more than its credit", () => {
    const window = new SendWindow(INITIAL_WINDOW_BYTES);
    window.spend(INITIAL_WINDOW_BYTES);
    expect(window.available).toBe(0);
    expect(() => window.spend(1)).toThrow(RangeError);
    window.grant(10);
    expect(window.available).toBe(10);
  });

  test("refuses credit above the largest window", () => {
    const window = new SendWindow(INITIAL_WINDOW_BYTES);
    expect(() => window.grant(MAX_WINDOW_BYTES)).toThrow(ProtocolError);
  });
});

function passOn(window: ReceiveWindow, bytes: number, nowMs: number, roundTripMs: number): number {
  window.consume(bytes);
  return window.credit(0, nowMs, roundTripMs);
}

describe("a receiver", () => {
  test("refuses data that exceeds the credit", () => {
    const window = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    window.receive(INITIAL_WINDOW_BYTES);
    expect(() => window.receive(1)).toThrow(ProtocolError);
  });

  test("sends credit in quarters of the window, not for every piece", () => {
    const window = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    window.receive(INITIAL_WINDOW_BYTES);
    const quarter = INITIAL_WINDOW_BYTES / 4;
    expect(passOn(window, quarter - 1, 0, 0)).toBe(0);
    expect(passOn(window, 1, 0, 0)).toBe(quarter);
  });

  test.each([
    [100, 1.5],
    [20, 20],
  ])("grows its window to several times the bandwidth-delay product of %i ms and %f MB/s", (roundTripMs, rate) => {
    const receiver = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    const sender = new SendWindow(INITIAL_WINDOW_BYTES);
    const onTheWay = roundTripMs * rate * 1000;
    const stepMs = 5;
    for (let now = 0; now < 20_000; now += stepMs) {
      const bytes = Math.min(sender.available, rate * 1000 * stepMs);
      sender.spend(bytes);
      receiver.receive(bytes);
      const credit = passOn(receiver, bytes, now, roundTripMs);
      if (credit > 0) sender.grant(credit);
    }
    expect(receiver.size).toBeGreaterThanOrEqual(4 * onTheWay);
    expect(receiver.size).toBeLessThanOrEqual(16 * onTheWay);
  });

  test("grows its window while data waits for a lost packet, but not while it waits for the reader", () => {
    const window = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    window.receive(INITIAL_WINDOW_BYTES);
    expect(window.credit(0, 0, 100)).toBe(0);
    expect(window.credit(INITIAL_WINDOW_BYTES, 0, 100)).toBe(INITIAL_WINDOW_BYTES);
  });

  test("shrinks a large window whose data waits for a slower reader, and never leaves that reader without data", () => {
    const receiver = new ReceiveWindow(16 << 20);
    const sender = new SendWindow(16 << 20);
    const read = 32 * 1024;
    for (let now = 0; now < 10_000; now += 1) {
      const bytes = Math.min(sender.available, 2 * read);
      sender.spend(bytes);
      receiver.receive(bytes);
      expect(receiver.buffered).toBeGreaterThanOrEqual(read);
      sender.grant(passOn(receiver, read, now, 2));
    }
    expect(receiver.size).toBeLessThanOrEqual(2 * INITIAL_WINDOW_BYTES);
  });

  test("allows a megabyte after the first round trip", () => {
    const window = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    let allowed = INITIAL_WINDOW_BYTES;
    for (let piece = 0; piece < 16; piece += 1) {
      window.receive(INITIAL_WINDOW_BYTES / 16);
      allowed += passOn(window, INITIAL_WINDOW_BYTES / 16, 5000 + piece, 100);
    }
    expect(allowed).toBeGreaterThan(1_000_000);
  });

  test("does not grow its window if the worker is short of memory", () => {
    const poor = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    for (let now = 0; now < 10; now += 1) {
      poor.receive(INITIAL_WINDOW_BYTES);
      expect(passOn(poor, INITIAL_WINDOW_BYTES, now, 0)).toBe(INITIAL_WINDOW_BYTES);
    }
  });

  test("limits the bytes in flight to the window, in any order of events", () => {
    const receiver = new ReceiveWindow(INITIAL_WINDOW_BYTES);
    const sender = new SendWindow(INITIAL_WINDOW_BYTES);
    let seed = 7;
    const random = (below: number) => {
      seed = (seed * 1103515245 + 12345) % 2 ** 31;
      return seed % below;
    };
    for (let turn = 0; turn < 5000; turn++) {
      const bytes = random(sender.available + 1);
      sender.spend(bytes);
      receiver.receive(bytes);
      const credit = passOn(receiver, random(receiver.buffered + 1), turn, random(2) * 100);
      if (credit > 0) sender.grant(credit);
      expect(sender.available + receiver.buffered).toBeLessThanOrEqual(MAX_WINDOW_BYTES);
    }
  });
});
