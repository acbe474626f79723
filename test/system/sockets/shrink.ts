/** Shrinks a sequence while it keeps a property. */
import { isAmong, isPlayable, OPENING_CALLS, type Sequence, type Step, sequenceText, WRITES } from "./sequence.ts";

/**
 * Each round tests all simpler sequences at the same time, because a play mostly waits.
 * @param mayContinue is asked before each round.
 */
export async function shrink(
  sequence: Sequence,
  differs: (candidate: Sequence) => Promise<boolean>,
  mayContinue: () => boolean,
): Promise<Sequence> {
  let best = sequence;
  while (mayContinue()) {
    const candidates = simplerThan(best);
    const outcomes = candidates.map(differs);
    // The first success ends the round. The other plays go on, and must not end the process if they fail.
    void Promise.allSettled(outcomes);
    let next: Sequence | undefined;
    for (const [at, outcome] of outcomes.entries()) if (next === undefined && (await outcome)) next = candidates[at];
    if (next === undefined) break;
    best = next;
  }
  return best;
}

/** The playable sequences that lack some steps or have one simpler step, shortest first. */
function simplerThan(sequence: Sequence): Sequence[] {
  const openings = sequence.flatMap(({ call }, at) => (isAmong(OPENING_CALLS, call) ? [at] : []));
  const candidates = [
    ...openings.flatMap((at) => [without(sequence, 0, at), without(sequence, at, sequence.length)]),
    ...openings.map((at, number) => without(sequence, at, openings[number + 1] ?? sequence.length)),
    ...sequence.flatMap((_, at) => [1, 2, 3].map((length) => without(sequence, at, at + length))),
    ...sequence.flatMap((step, at) => simplerSteps(step).map((simpler) => sequence.with(at, simpler))),
  ];
  const byText = new Map(candidates.filter(isPlayable).map((candidate) => [sequenceText(candidate), candidate]));
  byText.delete(sequenceText(sequence));
  return [...byText.values()].sort((one, other) => one.length - other.length);
}

/** The step after the gap follows at once only if all removed steps did. */
function without(sequence: Sequence, from: number, to: number): Sequence {
  const isAtOnce = sequence.slice(from, to + 1).every((step) => step.isAtOnce);
  const rest = sequence.slice(to).map((step, at) => (at === 0 ? { ...step, isAtOnce } : step));
  return [...sequence.slice(0, from), ...rest];
}

function simplerSteps(step: Step): Step[] {
  const steps: Step[] = step.isAtOnce ? [{ ...step, isAtOnce: false }] : [];
  if (step.call === "connect-same-port") steps.push({ ...step, call: "connect" });
  if (isAmong(WRITES, step.call)) steps.push({ ...step, call: "write-tiny" });
  return steps;
}
