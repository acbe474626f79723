/** Decides when a problem has started and when it has ended, with hysteresis against flapping. Pure. */
import type { DatedProblem, ProblemEvent } from "./events.ts";
import type { ListedProblem, Observation } from "./observation.ts";

/** A problem is announced once it has been listed for this long. Gaps shorter than the hold time pause the count. */
const ANNOUNCE_AFTER_MS = 60_000;
/**
 * The hold time: how long a problem must be gone before it counts as ended, indexed by its number of recent relapses.
 */
const HOLD_MS = [30_000, 120_000, 600_000];
const LONGEST_HOLD_MS = 1_800_000;
/** A problem that returns within this time after its end is a relapse. */
const RELAPSE_WITHIN_MS = 3_600_000;
/** A peer that has just started does not know all problems yet, so it reports no problem as ended for this long. */
const WARM_UP_MS = 60_000;

/** A problem whose start was announced. This part of the state survives a restart. */
export interface OpenProblem {
  /** The problem as it was last announced. */
  readonly problem: DatedProblem;
  /** The codes that were announced for this occurrence. */
  readonly codes: readonly string[];
  readonly relapses: number;
}

/** An open problem, or a pending problem if `codes` is empty. */
interface Tracked extends OpenProblem {
  /** How long the problem has been listed with a code that was not announced. */
  readonly listedMs: number;
  /** Present while the problem is gone and its hold time runs. */
  readonly gone?: { readonly at: string; readonly forMs: number } | undefined;
}

export interface Tracker {
  readonly runningMs: number;
  readonly trackedById: ReadonlyMap<string, Tracked>;
  /** The problems that have ended recently. `atMs` is a value of `runningMs`. */
  readonly endedById: ReadonlyMap<string, { readonly atMs: number; readonly relapses: number }>;
}

/**
 * The time of an observation. `passedMs` is the monotonic time since the previous observation, and `at` is RFC 3339.
 */
interface Tick {
  readonly passedMs: number;
  readonly at: string;
}

export function createTracker(open: readonly OpenProblem[]): Tracker {
  const trackedById = new Map(open.map((one) => [one.problem.id, { ...one, listedMs: 0 }]));
  return { runningMs: 0, trackedById, endedById: new Map() };
}

export function openProblems({ trackedById }: Tracker): OpenProblem[] {
  return [...trackedById.values()].filter(isOpen).map(({ problem, codes, relapses }) => ({ problem, codes, relapses }));
}

/** Returns the state after an observation, and the events that it causes. */
export function track(before: Tracker, seen: Observation, tick: Tick): { tracker: Tracker; events: ProblemEvent[] } {
  const runningMs = before.runningMs + tick.passedMs;
  const endedById = new Map([...before.endedById].filter(([, { atMs }]) => runningMs - atMs < RELAPSE_WITHIN_MS));
  const trackedById = new Map<string, Tracked>();
  const events: ProblemEvent[] = [];

  for (const [id, tracked] of before.trackedById) {
    if (seen.problems.has(id)) continue;
    if (isOpen(tracked) && seen.mayPersist(tracked.problem)) {
      trackedById.set(id, { ...tracked, gone: undefined });
      continue;
    }
    const gone = tracked.gone
      ? { ...tracked.gone, forMs: tracked.gone.forMs + tick.passedMs }
      : { at: tick.at, forMs: 0 };
    const isHeld = gone.forMs < holdMsOf(tracked) || (isOpen(tracked) && runningMs < WARM_UP_MS);
    if (isHeld) {
      trackedById.set(id, { ...tracked, gone });
    } else if (isOpen(tracked)) {
      events.push({ status: "ended", ...tracked.problem, ended_at: gone.at });
      endedById.set(id, { atMs: runningMs, relapses: tracked.relapses });
    }
  }

  for (const [id, listed] of seen.problems) {
    const known = before.trackedById.get(id);
    if (known === undefined) {
      const relapses = (endedById.get(id)?.relapses ?? -1) + 1;
      trackedById.set(id, { problem: { ...listed, started_at: tick.at }, codes: [], relapses, listedMs: 0 });
      continue;
    }
    const { tracked, event } = stillListed(known, listed, tick);
    trackedById.set(id, tracked);
    if (event !== undefined) events.push(event);
  }
  return { tracker: { runningMs, trackedById, endedById }, events };
}

function isOpen({ codes }: Tracked): boolean {
  return codes.length > 0;
}

function holdMsOf(tracked: Tracked): number {
  return HOLD_MS[isOpen(tracked) ? tracked.relapses : 0] ?? LONGEST_HOLD_MS;
}

function stillListed(known: Tracked, listed: ListedProblem, tick: Tick): { tracked: Tracked; event?: ProblemEvent } {
  const { codes, relapses } = known;
  const isAnnounced = codes.includes(listed.code);
  const listedMs = isAnnounced ? 0 : known.listedMs + (known.gone ? 0 : tick.passedMs);
  if (listedMs < ANNOUNCE_AFTER_MS) return { tracked: { ...known, listedMs, gone: undefined } };
  const problem = { ...listed, started_at: known.problem.started_at };
  return {
    tracked: { problem, codes: [...codes, listed.code], relapses, listedMs: 0 },
    event: { status: isOpen(known) ? "changed" : "started", ...problem },
  };
}
