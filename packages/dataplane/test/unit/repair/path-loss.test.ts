import { expect, test } from "vitest";
import { type Flow, SimulatedPath, type Wan } from "./simulated-path.ts";

const SEEDS = Array.from({ length: 10 }, (_, index) => index + 1);
const CLEAN: Wan = { roundTripMs: 40 };
const LOSSY: Wan = { ...CLEAN, loss: 0.02, returnLoss: 0.02 };
const CALL: Flow = { via: "tunnel", everyMs: 20, bytes: 320 };
const REQUESTS: Flow = { via: "link", everyMs: 20, bytes: 380 };

test("a clean path gets no duplicates, at most two probes a second for its tunnel, and no probes for TCP", () => {
  const call = new SimulatedPath(1).run(60, CLEAN, [CALL]);
  expect(call.repairedShare).toBe(0);
  expect(call.probeBytes).toBeLessThanOrEqual(120 * 160);
  expect(new SimulatedPath(1).run(60, CLEAN, [REQUESTS]).probeBytes).toBe(0);
});

test.each([CLEAN, LOSSY])("an idle path gets no probes, whatever its loss was", (wan) => {
  const simulated = new SimulatedPath(1);
  expect(simulated.run(100, wan, []).probeBytes).toBe(0);
  simulated.run(20, wan, [CALL, REQUESTS]);
  simulated.run(10, wan, []);
  expect(simulated.run(400, wan, []).probeBytes).toBe(0);
  expect(simulated.path.loss.phase).toBe("clean");
});

test.each<[string, Wan]>([
  ["random loss", { ...CLEAN, loss: 0.03 }],
  ["rare loss", { ...CLEAN, loss: 0.002 }],
  ["a full queue", { ...CLEAN, foreignQueue: () => ({ ms: 60, isFull: true }) }],
  ["blocked UDP", { ...LOSSY, peer: "blocks UDP" }],
])("with %s, probes cost less than half of the traffic at any rate", (_, wan) => {
  for (const via of ["tunnel", "link"] as const)
    for (const everyMs of [5_000, 1_000, 100, 10]) {
      const simulated = new SimulatedPath(1);
      const flows = [{ via, everyMs, bytes: 200 }];
      // Skip the first probe bursts, which are sent before traffic has earned the budget for them.
      simulated.run(100, wan, flows);
      const { probeBytes, userBytes } = simulated.run(everyMs < 1_000 ? 200 : 900, wan, flows);
      expect(probeBytes / userBytes, `${via}, every ${everyMs} ms`).toBeLessThan(0.5);
    }
});

test.each([CALL, REQUESTS])(
  "duplicates in the $via begin within five seconds of a loss, last, and end with it",
  (flow) => {
    for (const seed of SEEDS) {
      const simulated = new SimulatedPath(seed);
      const { loss } = simulated.path;
      simulated.run(5, CLEAN, [flow]);
      expect(simulated.run(20, LOSSY, [flow]).reactionMs).toBeLessThan(5_000);
      expect(simulated.run(60, LOSSY, [flow]).repairedShare).toBeGreaterThan(0.9);
      expect(loss.measured.loss).toBeGreaterThan(0.005);
      expect(loss.measured.loss).toBeLessThan(0.04);
      simulated.run(90, CLEAN, [flow]);
      expect(loss.phase).toBe("clean");
      expect(loss.measured.loss).toBe(0);
    }
  },
);

test.each([0.005, 0.01, 0.03, 0.1])(
  "at a random loss of %f, calls lose at most a fifth of what they lose without repair",
  (loss) => {
    const lossesOf = (hasRepair: boolean): number =>
      SEEDS.reduce((sum, seed) => {
        const simulated = new SimulatedPath(seed, hasRepair);
        const wan: Wan = { roundTripMs: 100, loss, returnLoss: loss };
        simulated.run(10, wan, [CALL]);
        return sum + (simulated.run(120, wan, [CALL]).losses[0] ?? 1);
      }, 0);
    expect(lossesOf(true)).toBeLessThan(lossesOf(false) / 5);
  },
);

test.each<[string, Wan]>([
  ["only the return path loses packets", { ...CLEAN, returnLoss: 0.03 }],
  ["the peer is on its backup", { ...CLEAN, loss: 0.03, peer: "on its backup" }],
  ["a neighbour keeps the queue full", { ...CLEAN, foreignQueue: () => ({ ms: 60, isFull: true }) }],
  [
    "a download fills the queue in a sawtooth",
    { ...CLEAN, foreignQueue: (now) => ({ ms: (now % 3000) / 50, isFull: now % 3000 > 2900 }) },
  ],
  [
    "a short queue overflows now and then",
    { ...CLEAN, foreignQueue: (now) => ({ ms: now % 320 < 60 ? 5 : 0, isFull: now % 320 < 60 && now % 320 > 20 }) },
  ],
])("nothing is duplicated if %s", (_, wan) => {
  for (const seed of SEEDS) {
    const simulated = new SimulatedPath(seed);
    simulated.run(2, CLEAN, [CALL]);
    expect(simulated.run(60, wan, [CALL]).repairedShare).toBe(0);
  }
});

test.each<[string, Wan, Flow]>([
  ["where UDP does not pass", { ...LOSSY, peer: "blocks UDP" }, REQUESTS],
  ["beside a download", { ...LOSSY, foreignQueue: (now) => ({ ms: now % 400 < 100 ? 20 : 5, isFull: false }) }, CALL],
  ["behind a policer with room", { ...LOSSY, bottleneck: { kind: "policer", bytesPerMs: 125, depthMs: 100 } }, CALL],
  ["if it comes in short bursts", { ...LOSSY, burstMs: 10 }, CALL],
  ["for a single shell", LOSSY, { via: "link", everyMs: 100, bytes: 140 }],
])("loss is repaired most of the time %s", (_, wan, flow) => {
  const shares = SEEDS.map((seed) => new SimulatedPath(seed).run(120, wan, [flow]).repairedShare);
  expect(Math.min(...shares)).toBeGreaterThan(0.7);
});
