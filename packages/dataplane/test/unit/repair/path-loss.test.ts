import { expect, test } from "vitest";
import { PathLoss } from "../../../src/repair/path-loss.ts";

interface Line {
  /** The shares of lost packets on the way out and back. */
  readonly out?: number;
  readonly back?: number;
  /** How long packets wait at a time. A full queue drops a fifth of them. */
  readonly queue?: (now: number) => { readonly ms: number; readonly isFull: boolean };
  readonly isOldPeer?: boolean;
  readonly isBackup?: boolean;
  readonly blocksUdp?: boolean;
}

const ROUND_TRIP_MS = 40;
const STEP_MS = 10;
const CALL_EVERY_MS = 20;
const SEEDS = Array.from({ length: 10 }, (_, at) => at + 1);

/** A call, or else TCP at the same packet rate, on virtual time. */
function simulate(seed: number, traffic: "call" | "tcp" = "call") {
  let state = Math.imul(seed, 0x9e3779b1);
  const random = () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
  const path = new PathLoss();
  const counted = { sent: 0, tunnel: 0, probes: 0 };
  let now = 0;
  const pass = (seconds: number, { out = 0, back = 0, queue, isOldPeer, isBackup = false, blocksUdp }: Line) => {
    const seen = { probes: 0, copyingMs: 0, firstLossAt: Number.NaN, copiedAt: Number.NaN };
    for (const until = now + seconds * 1000; now < until; now += STEP_MS) {
      const { ms = 0, isFull = false } = queue?.(now) ?? {};
      const arrives = () => random() >= out && !(isFull && random() < 0.2);
      if (now % CALL_EVERY_MS === 0) {
        const hasArrived = arrives() || (path.needsCopies && arrives());
        if (!hasArrived) seen.firstLossAt ||= now;
        [counted.sent, counted.tunnel] = [counted.sent + 1, counted.tunnel + Number(hasArrived)];
        if (traffic === "call") path.noteTunnel(now);
        else
          path.noteLink({ resent: Number(!hasArrived), roundTripMs: ROUND_TRIP_MS + ms, baseMs: ROUND_TRIP_MS }, now);
      }
      if (path.needsCopies) [seen.copyingMs, seen.copiedAt] = [seen.copyingMs + STEP_MS, seen.copiedAt || now];
      const number = path.advance(now);
      if (number === undefined) continue;
      seen.probes += 1;
      if (blocksUdp || !arrives()) continue;
      counted.probes += 1;
      const answer = {
        number,
        delayMs: ROUND_TRIP_MS + ms + random(),
        counts: isOldPeer ? undefined : { ...counted, isBackup },
      };
      if (random() >= back) path.receive(answer, traffic === "call" ? counted.sent : undefined, now);
    }
    return seen;
  };
  return { path, pass };
}

test("a clean line gets no copies, and two probes in a second", () => {
  const { copyingMs, probes } = simulate(1).pass(60, {});
  expect([copyingMs, probes]).toEqual([0, 120]);
});

test.each(["call", "tcp"] as const)(
  "copies of a %s begin within five seconds of a loss, last, and end with it",
  (traffic) => {
    const delays = SEEDS.map((seed) => {
      const { path, pass } = simulate(seed, traffic);
      pass(5, {});
      const { firstLossAt, copiedAt } = pass(20, { out: 0.02, back: 0.02 });
      expect(pass(60, { out: 0.02, back: 0.02 }).copyingMs).toBeGreaterThan(55_000);
      expect(path.loss).toBeGreaterThan(0.005);
      expect(path.loss).toBeLessThan(0.04);
      pass(30, {});
      expect([path.needsCopies, path.loss ?? 0]).toEqual([false, 0]);
      return copiedAt - firstLossAt;
    });
    expect(Math.max(...delays)).toBeLessThan(5000);
  },
);

test.each<[string, Line]>([
  ["only the way back loses packets", { back: 0.03 }],
  ["the peer is on its backup", { out: 0.03, isBackup: true }],
  ["a neighbour keeps the queue full", { queue: () => ({ ms: 60, isFull: true }) }],
  [
    "a download fills the queue in a sawtooth",
    { queue: (now) => ({ ms: (now % 3000) / 50, isFull: now % 3000 > 2900 }) },
  ],
  [
    "a short queue overflows now and then",
    { queue: (now) => ({ ms: now % 320 < 60 ? 5 : 0, isFull: now % 320 < 60 && now % 320 > 20 }) },
  ],
])("nothing is copied if %s", (_, line) => {
  for (const seed of SEEDS) {
    const { pass } = simulate(seed);
    pass(2, {});
    expect(pass(60, line).copyingMs).toBe(0);
  }
});

test.each<[string, Line, "call" | "tcp"]>([
  ["towards a peer of 0.3", { out: 0.02, back: 0.02, isOldPeer: true }, "call"],
  ["where UDP does not pass", { out: 0.02, blocksUdp: true }, "tcp"],
  ["beside a download", { out: 0.02, queue: (now) => ({ ms: now % 400 < 100 ? 20 : 5, isFull: false }) }, "call"],
])("random loss is repaired most of the time %s", (_, line, traffic) => {
  const shares = SEEDS.map((seed) => simulate(seed, traffic).pass(120, line).copyingMs / 120_000);
  expect(Math.min(...shares)).toBeGreaterThan(0.7);
});
