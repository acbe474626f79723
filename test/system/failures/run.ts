/** Runs failures in two copies of the sites at the same time: one joined by plain routers, and one by Arctic. */
import { setTimeout as sleep } from "node:timers/promises";
import { arcticGateways, type Gateways, plainRouters } from "@arctic/testkit/sites/gateways.ts";
import { allOrThrow, inParallel, type NewSites } from "@arctic/testkit/sites/jobs.ts";
import { type Sites, wireUp } from "@arctic/testkit/sites/sites.ts";
import { type Steps, stepsOf } from "./inflict.ts";
import { type Cell, cellsOf, isPending, SLOW_KEEPALIVE } from "./judge.ts";
import { type Failure, groupsOf, isBrief, replacesWorkers } from "./matrix.ts";
import { Pair } from "./pair.ts";
import type { Program } from "./programs.ts";
import { type Verdict, verdictOf } from "./verdict.ts";

export interface Options {
  /** The number of clusters that run at once. */
  readonly jobs: number;
  /** How much later than behind routers an application may notice. */
  readonly toleranceS: number;
  readonly programs: readonly Program[];
  /** A built checkout to run instead of this checkout. */
  readonly checkout?: string | undefined;
}

export type Result = { readonly failure: Failure; readonly logs: readonly string[] } & (
  | { readonly kind: "compared"; readonly verdicts: readonly Verdict[] }
  | { readonly kind: "broken"; readonly error: string }
);

/** One failure in one copy of the sites. */
interface Side {
  readonly pair: Pair;
  readonly steps: Steps;
}

/** The applications' timeout in endpoint.py. */
const TIMEOUT_S = 18;
/** Both ends of endpoint.py's four idle connections. */
const IDLE_ENDS = 8;
/** The timeout of the client's attempts during a brief failure. The failure ends after the last attempt. */
const BRIEF_ATTEMPT_S = 3;
const BRIEF_FAILURE_S = 5;
/** Time for the first keepalive probe, and for the paused connections to fill their buffers. */
const AGE_S = 4;
/** Time for the routers' side to show what follows a timeout or the last messages. */
const MARGIN_S = 5;

export async function playFailures(
  failures: readonly Failure[],
  options: Options,
  onResult: (result: Result) => void = () => {},
): Promise<Result[]> {
  const results: Result[] = [];
  await inParallel(groupsOf(failures), options.jobs, async (group, newSites) => {
    const played = await playGroup(group, options, newSites);
    played.forEach(onResult);
    results.push(...played);
  });
  return results;
}

async function playGroup(failures: readonly Failure[], options: Options, newSites: NewSites): Promise<Result[]> {
  const plainSites = await newSites(failures.length);
  const arcticSites = await newSites(failures.length);
  const cluster = arcticGateways(arcticSites, options.checkout);
  const setUp = allOrThrow([
    setUpSites(plainSites, plainRouters(plainSites), failures),
    setUpSites(arcticSites, cluster, failures),
  ]);
  // The failures of a group share one upgrade, which waits until all their connections are open.
  const opened = failures.map(() => Promise.withResolvers<void>());
  const upgrade = Promise.all(opened.map(({ promise }) => promise)).then(async () => {
    const gateway = failures[0]?.upgraded;
    if (gateway !== undefined) await cluster.restartDataplane(gateway);
  });
  const results = failures.map(async (failure, number): Promise<Result> => {
    try {
      const [routers, arctic] = (await setUp).map((sides) => sides[number]) as [Side, Side];
      const verdicts = await play(failure, routers, arctic, options, async () => {
        opened[number]?.resolve();
        if (failure.upgraded !== undefined) await upgrade;
      });
      return { kind: "compared", failure, verdicts, logs: cluster.logs() };
    } catch (error) {
      return { kind: "broken", failure, error: (error as Error).message, logs: cluster.logs() };
    } finally {
      opened[number]?.resolve();
    }
  });
  await Promise.allSettled([upgrade]);
  return Promise.all(results);
}

async function setUpSites(sites: Sites, gateways: Gateways, failures: readonly Failure[]): Promise<Side[]> {
  await wireUp(sites, failures.length);
  const sides = await allOrThrow(
    failures.map(async (failure, number): Promise<Side> => {
      const pair = new Pair(sites, number);
      const steps = stepsOf(failure, pair, gateways);
      await allOrThrow([pair.startEndpoint(pair.client), pair.startEndpoint(pair.server), steps.prepare?.()]);
      return { pair, steps };
    }),
  );
  await gateways.connect();
  return sides;
}

/** @param onOpen runs when the established connections are open. */
async function play(
  failure: Failure,
  routers: Side,
  arctic: Side,
  options: Options,
  onOpen: () => Promise<void>,
): Promise<Verdict[]> {
  const both = (step: (side: Side) => Promise<unknown>) => allOrThrow([routers, arctic].map(step));
  const cells = (): Cell[] => cellsOf(routers.pair.observations(), arctic.pair.observations());
  const programs = options.programs.filter((program) => program.failures.includes(failure.name));

  await both(({ pair }) => pair.command("reach"));
  await both(({ pair }) => pair.command("open_early"));
  const idling = sleep((SLOW_KEEPALIVE.idleS - AGE_S) * 1000);
  const watchers = await allOrThrow([routers, arctic].map(({ pair }) => startPrograms(pair, programs)));
  await idling;
  await both(({ pair }) => pair.command("open"));
  await onOpen();
  await sleep(AGE_S * 1000);
  const [routersS = 0, arcticS = 0] = await allOrThrow(
    [routers, arctic].map((side, at) => fail(failure, side, watchers[at])),
  );

  // Arctic's programs need time to start, especially on a busy machine, so the failure lasts longer on Arctic's side.
  const toleranceS = options.toleranceS + Math.max(0, arcticS - routersS);
  const watchFor = async (seconds: number): Promise<void> => {
    await sleep(Math.max(0, seconds) * 1000);
    while (cells().some((cell) => isPending(cell, arctic.pair.secondsSinceFailure(), toleranceS))) await sleep(500);
  };
  await watchFor(TIMEOUT_S + MARGIN_S - routers.pair.secondsSinceFailure());
  if (replacesWorkers(failure)) await untilIdleEndsNotice(arctic.pair, options.toleranceS);
  if (failure.how === "outage") {
    await both(recover);
    await watchFor(MARGIN_S);
  }
  for (const { pair } of [routers, arctic]) pair.send("finish");
  await watchFor(MARGIN_S);
  return cells().map((cell) => verdictOf(failure, cell, toleranceS));
}

/**
 * Waits until both ends of every idle connection have noticed something, or new connections have worked for `limitS`.
 */
async function untilIdleEndsNotice(pair: Pair, limitS: number): Promise<void> {
  for (;;) {
    const observations = pair.observations();
    const reconnectedS = observations.find(({ state }) => state === "reconnecting")?.seconds ?? 0;
    if (observations.filter(({ state }) => state.startsWith("idle")).length === IDLE_ENDS) return;
    if (pair.secondsSinceFailure() > reconnectedS + limitS) return;
    await sleep(500);
  }
}

/** Returns a function that starts to watch for the programs' reactions. */
async function startPrograms(pair: Pair, programs: readonly Program[]): Promise<() => void> {
  const started = await allOrThrow(
    programs.map(async ({ reaction, start }) => ({ reaction, untilReaction: await start(pair) })),
  );
  return () => {
    // If a program exits without reacting, its side of the cell stays empty.
    for (const { reaction, untilReaction } of started)
      untilReaction().then(
        () => pair.recordReaction(reaction),
        () => {},
      );
  };
}

/** Starts the failure and, if it is brief, also ends it. Returns the elapsed seconds. */
async function fail(failure: Failure, side: Side, watchPrograms?: () => void): Promise<number> {
  const { pair, steps } = side;
  await pair.command("warm");
  await steps.begin();
  pair.markFailure();
  pair.send(`failed ${isBrief(failure) ? BRIEF_ATTEMPT_S : TIMEOUT_S}`);
  watchPrograms?.();
  if (failure.how === "outage") return 0;
  const attempts = failure.who === "client" || !isBrief(failure) ? undefined : pair.untilDone("failed");
  await allOrThrow([steps.boot?.(), attempts, sleep(BRIEF_FAILURE_S * 1000)]);
  await recover(side);
  return pair.secondsSinceFailure();
}

async function recover({ pair, steps }: Side): Promise<void> {
  await steps.end?.();
  pair.send("retry");
}
