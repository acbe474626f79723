import { describe, expect, test } from "vitest";
import { Limiter, type LimiterClock, type Paced, Pacer } from "../../../src/pegasus/splice/limiter.ts";

/** A clock that the test advances. Timers are up to `lateMs` late, as in a busy event loop. */
function fakeClock(lateMs: () => number) {
  let now = 0;
  let timers: { at: number; task: () => void }[] = [];
  const clock: LimiterClock = {
    nowMs: () => now,
    after: (delayMs, task) => {
      const timer = { at: now + Math.ceil(delayMs) + lateMs(), task };
      timers.push(timer);
      return () => {
        timers = timers.filter((other) => other !== timer);
      };
    },
  };
  const advance = (untilMs: number) => {
    for (;;) {
      const next = timers.toSorted((a, b) => a.at - b.at)[0];
      if (next === undefined || next.at > untilMs) break;
      timers = timers.filter((other) => other !== next);
      now = next.at;
      next.task();
    }
    now = untilMs;
  };
  return { clock, advance };
}

/** A flow that always has more to send. */
function greedy(limiter: Limiter): Paced & { sent: number; largest: number } {
  const flow = {
    waitingBytes: Number.MAX_SAFE_INTEGER,
    sent: 0,
    largest: 0,
    release: (bytes: number) => {
      flow.sent += bytes;
      flow.largest = Math.max(flow.largest, bytes);
    },
  };
  limiter.request(flow);
  return flow;
}

describe("a limit", () => {
  test.each([1, 10, 100, 1000])("of %i Mbit/s is exact to 1 percent over 10 s, with timers up to 3 ms late", (mbps) => {
    let turn = 0;
    const { clock, advance } = fakeClock(() => {
      turn += 1;
      return turn % 4;
    });
    const limiter = new Limiter(clock);
    limiter.setRate(mbps * 1e6);
    const flow = greedy(limiter);
    advance(10_000);
    const wanted = (mbps * 1e6 * 10) / 8;
    expect(Math.abs(flow.sent - wanted) / wanted).toBeLessThan(0.01);
  });

  test("is shared equally by the flows that need it, in slices", () => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(10e6);
    const flows = [greedy(limiter), greedy(limiter), greedy(limiter)];
    advance(3000);
    const each = (10e6 * 3) / 8 / 3;
    // The first flow used the whole burst.
    const burst = 10e6 / 8 / 20;
    for (const [at, flow] of flows.entries()) {
      expect(Math.abs(flow.sent - (at === 0 ? burst : 0) - each) / each).toBeLessThan(0.03);
      expect(flow.largest).toBeLessThanOrEqual(burst / 10);
    }
  });

  test.each([2, 20, 200])("of %i Mbit/s delays a request beside 100 downloads by less than 50 ms", (mbps) => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(mbps * 1e6);
    for (let count = 0; count < 100; count += 1) greedy(limiter);
    advance(1000);
    const request = {
      waitingBytes: 3000,
      release: (bytes: number) => {
        request.waitingBytes -= bytes;
      },
    };
    limiter.request(request);
    advance(1049);
    expect(request.waitingBytes).toBe(0);
  });

  test("leaves a download a share beside small messages without end", () => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(2e6);
    for (let count = 0; count < 100; count += 1) limiter.request({ waitingBytes: 1000, release: () => {} });
    const download = greedy(limiter);
    advance(1000);
    expect(download.sent).toBeGreaterThan(2e6 / 8 / 3);
  });

  test("saves at most the bytes of 50 ms while no flow sends", () => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(10e6);
    advance(60_000);
    const flow = greedy(limiter);
    expect(flow.sent).toBeLessThanOrEqual(10e6 / 8 / 20);
  });

  test("can change or end while flows wait", () => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(1e6);
    const flow = greedy(limiter);
    advance(1000);
    const before = flow.sent;
    limiter.setRate(100e6);
    advance(2000);
    expect(flow.sent - before).toBeGreaterThan((100e6 / 8) * 0.95);
    limiter.cancel(flow);
    const last = {
      waitingBytes: 5000,
      release: (bytes: number) => {
        last.waitingBytes -= bytes;
      },
    };
    limiter.request(last);
    limiter.setRate(0);
    expect(last.waitingBytes).toBe(0);
  });
});

describe("a paced flow", () => {
  test("passes on its bytes in order", () => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(1e6);
    const passed: Buffer[] = [];
    const pacer = new Pacer(limiter, ({ bytes, giveBack }) => {
      // Copy the bytes, because their buffer returns to the pool.
      passed.push(Buffer.from(bytes));
      giveBack();
    });
    const bytes = Buffer.from(Array.from({ length: 100_000 }, (_, at) => at % 251));
    let given = 0;
    const giveBack = (): void => {
      given += 1;
    };
    for (let at = 0; at < bytes.length; at += 7000) pacer.push({ bytes: bytes.subarray(at, at + 7000), giveBack });
    expect(pacer.waitingBytes).toBeGreaterThan(0);
    advance(2000);
    expect(Buffer.concat(passed).equals(bytes)).toBe(true);
    expect(given).toBe(Math.ceil(bytes.length / 7000));
  });

  test("passes on nothing after it was cancelled, returns its buffers and does not delay other flows", () => {
    const { clock, advance } = fakeClock(() => 0);
    const limiter = new Limiter(clock);
    limiter.setRate(1e6);
    const pacer = new Pacer(limiter, () => {});
    let given = 0;
    const giveBack = (): void => {
      given += 1;
    };
    pacer.push({ bytes: Buffer.alloc(1_000_000), giveBack });
    pacer.cancel();
    expect(given).toBe(1);
    const other = greedy(limiter);
    advance(1000);
    expect(other.sent).toBeGreaterThan((1e6 / 8) * 0.9);
  });
});
