import { createRandom } from "@arctic/testkit/base/random.ts";
import { EVENT_KINDS, type EventName } from "./events.ts";

/** One event. `numbers` select the event's operands, such as a peer, from the candidates that exist at that time. */
export interface Step {
  readonly act: EventName;
  readonly numbers: readonly [number, number, number, number];
  /** Virtual time until the next step, in ms. */
  readonly pauseMs: number;
}

/** A sequence of events as data, so that a failing sequence can be shrunk. */
export interface History {
  readonly seed: number;
  readonly hosts: number;
  readonly hostile: number;
  readonly steps: readonly Step[];
}

/** Generates the history of a seed. If `isHostile`, up to a third of the hosts attack the others. */
export function historyOf(seed: number, isHostile: boolean): History {
  const random = createRandom(seed * 7919 + (isHostile ? 5 : 1));
  const hosts = 3 + Math.floor(random.next() * 5);
  const hostile = isHostile ? 1 + Math.floor(random.next() * Math.floor(hosts / 3)) : 0;
  const names = Object.keys(EVENT_KINDS) as EventName[];
  const weighted = names.flatMap((act) => Array.from({ length: weightOf(act, isHostile) }, () => act));
  const steps = Array.from({ length: 6 + Math.floor(random.next() * 20) }, (): Step => {
    const number = () => Math.floor(random.next() * 65_536);
    const act = random.pick(weighted) ?? "add";
    return { act, numbers: [number(), number(), number(), number()], pauseMs: pauseOf(random.next(), random.next()) };
  });
  // All hostile histories, and half of the honest histories, start with a formed cluster.
  const formed: Step = { act: "addAll", numbers: [0, 0, 0, 0], pauseMs: pauseOf(random.next(), random.next()) };
  return { seed, hosts, hostile, steps: isHostile || seed % 2 === 0 ? [formed, ...steps] : steps };
}

function weightOf(act: EventName, isHostile: boolean): number {
  const { weight } = EVENT_KINDS[act];
  return act === "attack" && !isHostile ? 0 : weight;
}

/** Mixes pauses shorter than a round trip with pauses long enough for the peers to converge. */
function pauseOf(kind: number, length: number): number {
  const atMost = kind < 0.4 ? 120 : kind < 0.9 ? 4000 : 40_000;
  return 1 + Math.floor(length * atMost);
}
