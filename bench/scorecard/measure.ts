/** Runs the jobs of paths. The contenders run each job at the same time, each in sites of its own. */
import { setTimeout as sleep } from "node:timers/promises";
import { allOrThrow, type NewSites } from "@arctic/testkit/sites/jobs.ts";
import { watchLoad } from "../dataplane/load.ts";
import { figure } from "../support/report.ts";
import { type Figures, type JobName, jobOf, type Run } from "./jobs.ts";
import type { Path } from "./paths.ts";
import { type Contender, Testbed } from "./testbed.ts";

export interface Plan {
  /** If undefined, each path runs its own jobs. */
  readonly jobs: readonly JobName[] | undefined;
  /** Each job runs at least this often, and for at least this long. */
  readonly runs: number;
  readonly seconds: number;
  /** A baseline is given up when it has taken this multiple of the slowest Arctic's time. */
  readonly giveUpFactor: number;
}

/** A path, and the contenders that run on it at the same time. */
export interface Heat {
  readonly path: Path;
  readonly contenders: readonly Contender[];
}

/** One result of one run. */
export interface Sample {
  readonly path: Path;
  readonly contender: string;
  readonly figure: string;
  /** NaN if the run has failed. */
  readonly value: number;
  /** Whether the run was given up, so that its time would have been longer. */
  readonly isCut: boolean;
}

/** The contenders start this far apart, so that their programs do not start on the same CPU. */
const STAGGER_MS = 120;
const ALTERNATE_EVERY_MS = 7000;
const LONGEST_RUN_MS = 90_000;
/** The download that makes the path known. */
const WARM_UP = { leastSeconds: 5, roundTrips: 20 } as const;
const NEIGHBOUR_LEAD_MS = 5000;

interface Entrant {
  readonly path: Path;
  readonly contender: Contender;
  readonly testbed: Testbed;
  readonly runByJob: ReadonlyMap<JobName, Run>;
  readonly delayMs: number;
}

/** Sets up all heats before it measures any, because a set-up takes the whole machine. */
export async function measureHeats(newSites: NewSites, heats: readonly Heat[], plan: Plan): Promise<Sample[]> {
  const fields = await allOrThrow(heats.map((heat) => enter(newSites, heat, plan)));
  await allOrThrow(fields.flat().map(warmUp));
  const load = watchLoad();
  const samples = await allOrThrow(
    heats.map(({ path }, at) => {
      // Every second path begins with the calls, which take the most CPU time, so that two paths do not run them at once.
      const jobs = (plan.jobs ?? path.jobs).toSorted(
        (a, b) => (at % 2) * (Number(b === "call") - Number(a === "call")),
      );
      return runJobs(path, fields[at] ?? [], jobs, plan);
    }),
  );
  process.stderr.write(`${heats.map(({ path }) => path.name).join(" and ")}: CPU load ${load().toFixed(2)}\n`);
  return samples.flat();
}

function enter(newSites: NewSites, { path, contenders }: Heat, plan: Plan): Promise<Entrant[]> {
  return allOrThrow(
    contenders.map(async (contender, at): Promise<Entrant> => {
      const testbed = await Testbed.open(newSites, path, contender);
      const runByJob = new Map<JobName, Run>();
      for (const job of plan.jobs ?? path.jobs)
        if (contender.kind !== "kcptun" || jobOf(job).isHttp) runByJob.set(job, await jobOf(job).prepare(testbed));
      return { path, contender, testbed, runByJob, delayMs: at * STAGGER_MS };
    }),
  );
}

async function runJobs(
  path: Path,
  entrants: readonly Entrant[],
  jobs: readonly JobName[],
  plan: Plan,
): Promise<Sample[]> {
  const done = new AbortController();
  for (const entrant of entrants) void disturb(entrant, done.signal).catch(() => {});
  const samples: Sample[] = [];
  for (const job of jobs) {
    const ofJob = await repeat(entrants, job, plan);
    samples.push(...ofJob);
    logSamples(path, ofJob);
  }
  done.abort();
  return samples;
}

/** The neighbour comes last, so that the links have seen the path without its queue. */
async function warmUp({ testbed, path }: Entrant): Promise<void> {
  const seconds = Math.max(WARM_UP.leastSeconds, (WARM_UP.roundTrips * path.line.roundTripMs) / 1000);
  await testbed.run(`curl --silent --max-time ${seconds} --output /dev/null ${testbed.webServer}/endless || true`);
  if (!path.hasNeighbour) return;
  await testbed.startNeighbour();
  await sleep(NEIGHBOUR_LEAD_MS);
}

/** Changes the path until `signal` ends it. Each contender meets the same changes at the same point of its runs. */
async function disturb({ testbed, delayMs, path }: Entrant, signal: AbortSignal): Promise<void> {
  const { alternative } = path;
  await sleep(delayMs);
  testbed.line.rewind();
  for (let isChanged = true; alternative !== undefined; isChanged = !isChanged) {
    testbed.line.change(isChanged ? alternative : {});
    await sleep(ALTERNATE_EVERY_MS, undefined, { signal });
  }
}

async function repeat(entrants: readonly Entrant[], job: JobName, plan: Plan): Promise<Sample[]> {
  const { pauseS, isLong = false } = jobOf(job);
  const endsAt = performance.now() + plan.seconds * 1000;
  const samples: Sample[] = [];
  for (let runs = 0; runs < (isLong ? 1 : plan.runs) || performance.now() < endsAt; runs += 1) {
    await sleep(pauseS * 1000);
    samples.push(...(await runTogether(entrants, job, plan.giveUpFactor)));
  }
  return samples;
}

async function runTogether(entrants: readonly Entrant[], job: JobName, giveUpFactor: number): Promise<Sample[]> {
  const startedAt = performance.now();
  const giveUp = new AbortController();
  const signal = AbortSignal.any([giveUp.signal, AbortSignal.timeout(LONGEST_RUN_MS)]);
  const runs = entrants.map((entrant) => runOnce(entrant, job, signal));
  const ofArctic = runs.filter((_, at) => entrants[at]?.contender.kind === "arctic");
  await Promise.all(ofArctic.length > 0 ? ofArctic : runs);
  const timer = setTimeout(() => giveUp.abort(), (giveUpFactor - 1) * (performance.now() - startedAt));
  const samples = await Promise.all(runs);
  clearTimeout(timer);
  return samples.flat();
}

async function runOnce(
  { path, contender, runByJob, delayMs }: Entrant,
  job: JobName,
  signal: AbortSignal,
): Promise<Sample[]> {
  const sampleOf = (name: string, value: number, isCut = false): Sample => ({
    path,
    contender: contender.name,
    figure: name,
    value,
    isCut,
  });
  await sleep(delayMs);
  const startedAt = performance.now();
  try {
    const figures: Figures = (await runByJob.get(job)?.(signal)) ?? {};
    return Object.entries(figures).map(([name, value]) => sampleOf(name, value));
  } catch (error) {
    if (signal.aborted && !jobOf(job).isLong) return [sampleOf(job, performance.now() - startedAt, true)];
    process.stderr.write(`${contender.name}: ${(error as Error).message}\n`);
    return [sampleOf(job, Number.NaN)];
  }
}

function logSamples(path: Path, samples: readonly Sample[]): void {
  for (const [name, ofFigure] of Map.groupBy(samples, (sample) => sample.figure)) {
    const texts = [...Map.groupBy(ofFigure, (sample) => sample.contender)].map(
      ([contender, own]) =>
        `${contender} ${own.map(({ value, isCut }) => `${isCut ? ">" : ""}${figure(value)}`).join(" ")}`,
    );
    process.stderr.write(`${path.name}, ${name}: ${texts.join("; ")}\n`);
  }
}
