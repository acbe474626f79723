/** Each test compares a link with CUBIC, with stock BBR or with the physical limit, on the same path and on virtual time. */
import { describe, expect, test } from "vitest";
import { CongestionController } from "../../../../src/pegasus/link/congestion/controller.ts";
import { PathEstimator } from "../../../../src/pegasus/link/congestion/path-estimator.ts";
import { BbrSender, CubicSender, knownRate, LinkSender, mbitOf } from "./senders.ts";
import { mobileRate, type Path, queueOf, run, segmentsPerMsOf } from "./simulated-path.ts";
import { Tcp } from "./simulated-tcp.ts";

const pathOf = (mbit: number, roundTripMs: number, queueMs: number) => ({
  mbit,
  roundTripMs,
  queueSegments: queueOf(mbit, queueMs),
});

/** Runs a sender alone. Returns the segments that it has delivered, and the median queueing delay. */
function alone(path: Path, sender: BbrSender | CubicSender) {
  const { queueMs } = run(path, [sender]);
  return { queueMs, delivered: sender.tcp.delivered };
}

const yieldingLink = (handshakeMs: number) => new LinkSender({ handshakeMs }, { isYielding: true });
const median = (values: number[]) => values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
const fileTimesOf = (sender: BbrSender | CubicSender, fromMs: number) =>
  sender.files.filter(({ startMs }) => startMs > fromMs).map(({ ms }) => ms);

describe.each([false, true])("a link (yielding: %s)", (isYielding) => {
  test.each([
    [30, 12, 120],
    [20, 20, 200],
    [20, 40, 80],
    [20, 100, 120],
  ])("gets its share beside CUBIC at %i Mbit/s and %i ms, with a queue of %i ms", (mbit, handshakeMs, queueMs) => {
    const link = new LinkSender({ handshakeMs }, { isYielding });
    const neighbour = new CubicSender({ handshakeMs, fromMs: 2000 });
    run(pathOf(mbit, handshakeMs, queueMs), [link, neighbour]);
    const share = link.tcp.delivered / (link.tcp.delivered + neighbour.tcp.delivered);
    expect(share).toBeGreaterThan(0.35);
    expect(share).toBeLessThan(0.75);
  });

  test.each([
    { name: "jitter of 30 ms", handshakeMs: 60, ...pathOf(20, 40, 100), jitterMs: 30 },
    { name: "jitter of 60 ms", handshakeMs: 60, ...pathOf(10, 20, 100), jitterMs: 60 },
    {
      name: "a longer route",
      handshakeMs: 20,
      ...pathOf(20, 0, 50),
      roundTripMs: (ms: number) => (ms < 3000 ? 20 : 120),
    },
    {
      name: "alternating routes",
      handshakeMs: 30,
      ...pathOf(10, 0, 100),
      roundTripMs: (ms: number) => (ms % 14_000 < 7000 ? 30 : 150),
    },
    { name: "random loss", handshakeMs: 150, ...pathOf(20, 150, 100), loss: 0.01 },
  ])("is about as fast as CUBIC, or faster, with $name", ({ handshakeMs, ...path }) => {
    const link = alone(path, new LinkSender({ handshakeMs }, { isYielding }));
    expect(link.delivered).toBeGreaterThan(0.85 * alone(path, new CubicSender({ handshakeMs })).delivered);
  });

  test.each([
    [10, 12, 120],
    [20, 20, 400],
    [10, 50, 300],
  ])(
    "sends files as fast as CUBIC in a neighbour's queue, at %i Mbit/s, %i ms and %i ms",
    (mbit, handshakeMs, queueMs) => {
      const files = { handshakeMs, fileBytes: [5_000_000, 1_000_000] };
      const [link, cubic] = [new LinkSender(files, { isYielding }), new CubicSender(files)].map((sender) => {
        run(pathOf(mbit, handshakeMs, queueMs), [sender, new CubicSender({ handshakeMs, fromMs: 5000 })], {
          untilMs: 60_000,
        });
        return median(fileTimesOf(sender, 8000));
      });
      expect(link).toBeLessThan(1.1 * (cubic ?? 0));
    },
  );
});

test("a neighbour's queue does not lower the path's known rate", () => {
  const link = new LinkSender({ handshakeMs: 12, fileBytes: [5_000_000, 1_000_000] });
  run(pathOf(10, 12, 120), [link, new CubicSender({ handshakeMs: 12, fromMs: 5000 })]);
  expect(mbitOf(link.rate.bytesPerMs)).toBeCloseTo(10, 0);
});

describe("in a queue that is too short to show as a delay", () => {
  const path = pathOf(50, 160, 15);

  test("a neighbour gets more than beside stock BBR", () => {
    const [besideLink, besideBbr] = [new LinkSender({ handshakeMs: 160 }), new BbrSender({ handshakeMs: 160 })].map(
      (sender) => {
        const neighbour = new CubicSender({ handshakeMs: 160, fromMs: 3000 });
        run(path, [sender, neighbour], { untilMs: 60_000 });
        return neighbour.tcp.delivered;
      },
    );
    expect(besideLink).toBeGreaterThan(1.5 * (besideBbr ?? 0));
  });

  test("a link alone keeps nine tenths of BBR's rate, also after the path's rate has doubled", () => {
    for (const mbit of [() => 50, (ms: number) => (ms < 10_000 ? 25 : 50)]) {
      const deliveredBy = (sender: BbrSender) => {
        run({ ...path, mbit }, [sender], { untilMs: 90_000 });
        return sender.tcp.delivered;
      };
      const link = deliveredBy(new LinkSender({ handshakeMs: 160 }));
      expect(link).toBeGreaterThan(0.9 * deliveredBy(new BbrSender({ handshakeMs: 160 })));
    }
  });

  test("a yielding link overflows the queue less than half as often as BBR", () => {
    const droppedBy = (sender: BbrSender) => run(pathOf(6, 40, 8), [sender]).dropped;
    expect(droppedBy(yieldingLink(40))).toBeLessThan(0.5 * droppedBy(new BbrSender({ handshakeMs: 40 })));
  });
});

describe("a yielding link", () => {
  test("learns a rate that has fallen, although its own window keeps the kernel's backlog empty", () => {
    const link = yieldingLink(40);
    run({ ...pathOf(12, 40, 40), mbit: (ms: number) => (ms < 10_000 ? 12 : 2) }, [link]);
    expect(mbitOf(link.rate.bytesPerMs)).toBeCloseTo(2, 0);
  });

  test.each([1, 2, 3, 4])("halves BBR's queue on a mobile uplink, at most of its rate (seed %i)", (seed) => {
    const path = { mbit: mobileRate(seed, 6), roundTripMs: 50, queueSegments: 260, jitterMs: 5, seed };
    const link = alone(path, yieldingLink(50));
    const bbr = alone(path, new BbrSender({ handshakeMs: 50 }));
    expect(link.queueMs).toBeLessThan(0.55 * bbr.queueMs);
    expect(link.delivered).toBeGreaterThan(0.85 * bbr.delivered);
  });

  test("loses no throughput to outages", () => {
    const path = { ...pathOf(6, 50, 500), mbit: (ms: number) => (ms % 6000 > 4000 ? 0 : 6) };
    const bbr = alone(path, new BbrSender({ handshakeMs: 50 }));
    expect(alone(path, yieldingLink(50)).delivered).toBeGreaterThan(0.9 * bbr.delivered);
  });

  test("shortens the queue again after a neighbour has left", () => {
    const neighbour = new CubicSender({ handshakeMs: 50, fromMs: 2000, untilMs: 10_000 });
    expect(run(pathOf(10, 50, 300), [yieldingLink(50), neighbour], { fromMs: 18_000 }).queueMs).toBeLessThan(30);
  });

  test("does not mistake the links of other workers for neighbours", () => {
    const links = [1, 2, 3, 4].map(() => yieldingLink(50));
    const stock = links.map(() => new BbrSender({ handshakeMs: 50 }));
    const path = pathOf(12, 50, 300);
    expect(run(path, links).queueMs).toBeLessThan(0.7 * run(path, stock).queueMs);
    for (const { tcp } of links) expect(tcp.delivered).toBeGreaterThan((0.6 * segmentsPerMsOf(12) * 30_000) / 4);
  });

  test.each([-3_600_000, 3_600_000])("is not disturbed if the clock is set by %i ms", (stepMs) => {
    const path = { mbit: mobileRate(1, 6), roundTripMs: 50, queueSegments: 260 };
    const link = yieldingLink(50);
    link.clockOffsetMs = (nowMs) => 10_000_000 + (nowMs > 10_000 ? stepMs : 0);
    const [disturbed, reference] = [alone(path, link), alone(path, yieldingLink(50))];
    expect(disturbed.queueMs).toBeLessThan(reference.queueMs + 10);
    expect(disturbed.delivered).toBeGreaterThan(0.95 * reference.delivered);
  });
});

describe.each([
  [50, 600, 300],
  [100, 200, 100],
  [20, 80, 60],
])("at %i Mbit/s and %i ms, with a queue of %i ms", (mbit, handshakeMs, queueMs) => {
  const productBytes = 125 * mbit * handshakeMs;
  const files = { handshakeMs, fileBytes: [10 * productBytes, 3 * productBytes] };
  const limitMs = 4 * handshakeMs;

  test("files with pauses take little longer than the physical limit", () => {
    const link = new LinkSender(files);
    run(pathOf(mbit, handshakeMs, queueMs), [link], { untilMs: 40_000 });
    expect(median(fileTimesOf(link, 0))).toBeLessThan(1.1 * limitMs);
  });

  test.each([0.25, 4])("a saved rate of %f times the path's rate is corrected", (factor) => {
    const link = new LinkSender(files, { rate: knownRate(factor * mbit, handshakeMs) });
    run(pathOf(mbit, handshakeMs, queueMs), [link], { untilMs: 40_000 });
    expect(mbitOf(link.rate.bytesPerMs) / mbit).toBeCloseTo(1, 1);
    expect(link.files.at(-1)?.ms).toBeLessThan(1.1 * limitMs);
  });

  test("random loss is not taken for a limit", () => {
    const link = new LinkSender(
      { handshakeMs, fileBytes: [productBytes] },
      { rate: knownRate(mbit / 50, handshakeMs, false) },
    );
    run({ ...pathOf(mbit, handshakeMs, queueMs), loss: 0.03 }, [link], { untilMs: 40_000 });
    expect(mbitOf(link.rate.bytesPerMs)).toBeGreaterThan(mbit / 2);
  });
});

test("a file on a path that has become six times as fast takes less than twice the time of the next file", () => {
  const link = new LinkSender({ handshakeMs: 40, fileBytes: [1e6] }, { rate: knownRate(2, 40) });
  run(pathOf(12, 40, 40), [link], { untilMs: 10_000 });
  const [first = Number.NaN, next = Number.NaN] = fileTimesOf(link, -1);
  expect(first).toBeLessThan(2 * next);
});

test("the pause after a transfer is not a stall of the path", () => {
  const estimator = new PathEstimator(knownRate(10, 50));
  const idle = { ...new Tcp(50).sample(0), sentBytes: 4000, acknowledgedBytes: 4000, deliveredSegments: 3 };
  const last = { ...idle, isIdle: false, inFlightBytes: 2000, acknowledgedBytes: 2000, deliveredSegments: 2 };
  estimator.update({ ...last, deliveredSegments: 1 }, 0);
  estimator.update(last, 5);
  expect(estimator.update(idle, 2000).flight.stallMs).toBe(0);
});

test("a link without BBR keeps its algorithm and its pace", () => {
  const controller = new CongestionController(knownRate(10, 50));
  const sample = { ...new Tcp(50).sample(0), windowBytes: 1_000_000 };
  const observation = { sample, model: undefined, writeBytes: 60_000, isYielding: false, nowMs: 0, wallClockMs: 0 };
  expect(controller.next(observation)).toEqual({ action: undefined, bytesPerMs: undefined, windowBytes: undefined });
});
