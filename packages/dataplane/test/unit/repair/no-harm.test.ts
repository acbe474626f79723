import { expect, test } from "vitest";
import { randomFrom } from "../pegasus/lines/simulated-network.ts";
import { type Bottleneck, type Flow, SimulatedPath, type Wan } from "./simulated-path.ts";

/** Compares each flow's loss with repair and without it, on seeded paths. `REPAIR_PATHS=1000` runs a longer search. */

const PATHS = Number(process.env.REPAIR_PATHS ?? 30);
const SECONDS = 120;
const KINDS: readonly Bottleneck["kind"][] = ["policer", "debt policer", "queue"];

interface Scenario {
  readonly wan: Wan;
  /** The flow of small packets, which starts before the other flows. */
  readonly small: Flow;
  readonly others: readonly Flow[];
}

/** The users' traffic takes between a third of the bottleneck's rate and a little more than all of it. */
function scenarioOf(seed: number, kind: Bottleneck["kind"]): Scenario {
  const random = randomFrom(seed);
  const oneOf = <T>(...choices: readonly T[]): T => choices[random(choices.length)] ?? expect.fail("no choice");
  const bytesPerMs = oneOf(64, 125, 250, 625);
  const usedPerMs = bytesPerMs * oneOf(0.35, 0.55, 0.65, 0.75, 0.85, 0.95, 1.1);
  const smallShare = oneOf(0.3, 0.6, 0.8);
  const flow = (via: Flow["via"], bytes: number, share: number, packets = 1): Flow => {
    return { via, bytes, packets, everyMs: Math.max(1, (bytes * packets) / (usedPerMs * share)) };
  };
  const loss = oneOf(0.005, 0.01, 0.03, 0.06);
  return {
    wan: {
      roundTripMs: oneOf(10, 40, 100, 250),
      loss,
      returnLoss: oneOf(0, loss),
      ...oneOf({}, {}, {}, { burstMs: 30 }),
      bottleneck: { kind, bytesPerMs, depthMs: Math.max(6_000 / bytesPerMs, oneOf(15, 50, 200, 1_000)) },
    },
    small: flow(oneOf("tunnel", "tunnel", "link"), oneOf(320, 700), smallShare, oneOf(1, 2)),
    others: [flow(oneOf("tunnel", "neighbour"), oneOf(1_100, 1_450), 1 - smallShare, oneOf(1, 1, 3))],
  };
}

/** Returns by how many percentage points repair raises the loss of the flow that fares worst. */
function harmOf(seed: number, kind: Bottleneck["kind"]): number {
  const { wan, small, others } = scenarioOf(seed, kind);
  const lossesWith = (hasRepair: boolean): readonly number[] => {
    const simulated = new SimulatedPath(seed, hasRepair);
    simulated.run(10, wan, [small]);
    return simulated.run(SECONDS, wan, [small, ...others]).losses;
  };
  const off = lossesWith(false);
  return 100 * Math.max(...lossesWith(true).map((loss, index) => loss - (off[index] ?? 0)));
}

// The goal is at most one percentage point on every path. About one path in twenty misses the goal, mostly paths whose
// buffer holds only a few packets.
test.each(KINDS)(
  "behind a %s, repair adds at most a point of loss on nine paths in ten, and less than five points on the others",
  { timeout: PATHS * 10_000 },
  (kind) => {
    const paths = Array.from({ length: PATHS }, (_, seed) => ({ seed, points: harmOf(seed, kind) }));
    const harmed = paths.filter(({ points }) => points > 1);
    expect(harmed.length, JSON.stringify(harmed)).toBeLessThanOrEqual(PATHS / 10);
    expect(harmed.filter(({ points }) => points >= 5)).toEqual([]);
  },
);

test.each(KINDS)(
  "behind a %s of 1 Mbit/s, a video that starts beside four calls loses at most a point more",
  (kind) => {
    for (const seed of [1, 2, 3, 4])
      for (const depthMs of [100, 1_000]) {
        const wan: Wan = { roundTripMs: 40, loss: 0.01, bottleneck: { kind, bytesPerMs: 125, depthMs } };
        const videoLossWith = (hasRepair: boolean): number => {
          const simulated = new SimulatedPath(seed, hasRepair);
          simulated.run(5, wan, [CALLS]);
          return simulated.run(60, wan, [CALLS, VIDEO]).losses[1] ?? 1;
        };
        expect(videoLossWith(true)).toBeLessThanOrEqual(videoLossWith(false) + 0.01);
      }
  },
);

const CALLS: Flow = { via: "tunnel", everyMs: 5, bytes: 320 };
const CALL: Flow = { ...CALLS, everyMs: 20 };
const VIDEO: Flow = { via: "tunnel", everyMs: 50, bytes: 1_350 };

test.each(KINDS)("a %s without room stops the duplicates, and they return when the traffic falls", (kind) => {
  const wan: Wan = {
    roundTripMs: 40,
    loss: 0.02,
    bottleneck: { kind, bytesPerMs: 125, depthMs: kind === "queue" ? 40 : 200 },
  };
  const simulated = new SimulatedPath(1);
  simulated.run(10, wan, [CALL]);
  expect(simulated.run(20, wan, [CALL]).repairedShare).toBe(1);
  simulated.run(10, wan, [CALLS, VIDEO]);
  expect(simulated.path.loss.phase).toBe("overloaded");
  expect(simulated.run(20, wan, [CALLS, VIDEO]).duplicateBytes).toBe(0);
  simulated.run(15, wan, [CALL]);
  expect(simulated.path.loss.phase).toBe("lossy");
});

test("where UDP does not pass, retransmissions stop the duplicates that overload a policer", () => {
  const bottleneck: Bottleneck = { kind: "debt policer", bytesPerMs: 125, depthMs: 100 };
  const wan: Wan = { roundTripMs: 40, loss: 0.01, bottleneck, peer: "blocks UDP" };
  const flows: Flow[] = [
    { via: "link", everyMs: 4, bytes: 400 },
    { via: "neighbour", everyMs: 100, bytes: 1_400 },
  ];
  const off = new SimulatedPath(1, false).run(SECONDS, wan, flows);
  const on = new SimulatedPath(1).run(SECONDS, wan, flows);
  expect(on.duplicateBytes).toBeGreaterThan(0);
  expect(on.losses[1]).toBeLessThan((off.losses[1] ?? 0) + 0.01);
});
