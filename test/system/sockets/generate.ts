/** Generates seeded sequences. */
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import {
  CALLS,
  type Call,
  parseSequence,
  peerOf,
  type Sequence,
  START,
  type State,
  type Step,
  stateAfter,
} from "./sequence.ts";

const WEIGHT_BY_CALL: Readonly<Record<Call, number>> = {
  connect: 12,
  "connect-same-port": 4,
  "connect-closed-port": 1,
  abandon: 1.5,
  greet: 4,
  "write-tiny": 5,
  "write-medium": 2,
  "write-large": 0.5,
  "write-huge": 0.1,
  pause: 2,
  read: 1.5,
  wait: 0.05,
  shutdown: 2.5,
  close: 3,
  reset: 2,
  vanish: 0.4,
  freeze: 0.15,
};

/** Calls that need many repetitions to show a difference: a health check, and a client that polls a device. */
const LOOPS: readonly (readonly Call[])[] = [
  ["abandon"],
  ["connect", "write-tiny", "close"],
  ["connect-same-port", "write-tiny", "reset"],
];
const LOOP_SHARE = 0.06;

/** A walk rarely fills the buffers by chance, so some walks start with full buffers. */
const FULL_BUFFERS = [
  "client connect; server pause; client write-large",
  "client connect pause; server write-large",
  "client connect; server pause; client write-huge",
  "client connect pause; server write-huge",
  "client connect; server pause; client write-large reset; server wait",
  "client connect pause; server write-large close; client write-tiny; client wait",
].map(parseSequence);
const FULL_BUFFERS_SHARE = 0.08;

/** The first sequences of a seed do not depend on `count`. */
export function generateSequences(seed: number, count: number): Sequence[] {
  const random = createRandom(seed);
  return Array.from({ length: count }, () => (random.next() < LOOP_SHARE ? loop(random) : walk(random)));
}

function loop(random: Random): Sequence {
  const calls = random.pick(LOOPS) ?? [];
  // A health check that does not wait would not give a gateway the time to learn anything.
  const isHurried = !calls.includes("abandon") && random.next() < 0.5;
  const rounds = Array.from({ length: Math.floor(random.between(7, 12)) }, () => calls);
  return rounds.flat().map((call, at) => {
    const isAfterSettling = at === 0 || (!isHurried && call === calls.at(-1));
    return { end: "client", call, isAtOnce: !isAfterSettling };
  });
}

function walk(random: Random): Sequence {
  const steps = [...((random.next() < FULL_BUFFERS_SHARE ? random.pick(FULL_BUFFERS) : undefined) ?? [])];
  const length = steps.length + random.between(3, 12);
  let state = steps.reduce((before, step) => stateAfter(before, step) ?? before, START);
  while (steps.length < length) {
    const isAtOnce = random.next() < 0.45;
    const choices = (["client", "server"] as const).flatMap((end) =>
      CALLS.flatMap((call) => {
        const step = { end, call, isAtOnce };
        const next = stateAfter(state, step);
        return next === undefined ? [] : [{ step, next, weight: weightOf(step, state) }];
      }),
    );
    let rest = random.next() * choices.reduce((sum, { weight }) => sum + weight, 0);
    const chosen = choices.find(({ weight }) => {
      rest -= weight;
      return rest < 0;
    });
    if (chosen === undefined) continue;
    steps.push(chosen.step);
    state = chosen.next;
  }
  return steps;
}

/** Prefers the calls that fill a paused reader's buffers, and that then leave the bytes there for a while. */
function weightOf({ end, call }: Step, state: State): number {
  const peer = state[peerOf(end)];
  if (call === "write-large" && peer.isPaused) return 3;
  if (call === "read" && state.last?.call === "wait") return 30;
  if (call === "wait" && state[end].isPaused && !peer.isOpen && state.last?.call !== "wait") return 20;
  // A new connection would end the calls of a server whose client has just gone.
  if (state.server.isOpen && !state.client.isOpen && end === "client") return WEIGHT_BY_CALL[call] / 2;
  return WEIGHT_BY_CALL[call];
}
