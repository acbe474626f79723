/** Crosses paths with jobs, and compares this tree with routers and with the last release in each cell. */
import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { choiceFlag, numberFlag, parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { releaseCheckout } from "@arctic/testkit/base/programs.ts";
import { builtFileIn } from "@arctic/testkit/cluster/cluster.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { inParallel } from "@arctic/testkit/sites/jobs.ts";
import { report } from "../support/report.ts";
import { attempt } from "../support/side-by-side.ts";
import { JOBS, type JobName } from "./jobs.ts";
import { type Heat, measureHeats, type Plan, type Sample } from "./measure.ts";
import { DEFAULT_PATHS, drawPaths, type Path, parsePath } from "./paths.ts";
import { ARCTIC, judge, RELEASE, ROUTERS } from "./targets.ts";
import type { Contender } from "./testbed.ts";

/** On a faster path, each contender needs the machine for itself. */
const MOST_SHARED_MBIT = 60;

const { values } = parseFlags(BENCHMARKS.scorecard);

const contenders = chooseContenders();
const plan: Plan = {
  jobs: values.job && choiceFlag("job", values.job, Object.keys(JOBS) as JobName[]),
  runs: numberFlag("runs", values.runs, 1),
  seconds: numberFlag("seconds", values.seconds, 0),
  giveUpFactor: numberFlag("give-up", values["give-up"], 1.2),
};
const rounds = roundsOf(choosePaths(), numberFlag("side-by-side", values["side-by-side"], 1));

process.env.ARCTIC_TEST_BUILT = "1";
const results: (Sample[] | undefined)[] = [];
await inParallel(rounds, 1, async (heats, newSites) => {
  const name = heats.map(({ path }) => path.name).join(" and ");
  results.push(await attempt(name, () => measureHeats(newSites, heats, plan)));
});
const { targets, text } = judge(
  results.flatMap((samples) => samples ?? []),
  contenders,
);
report(targets, text);
if (results.includes(undefined)) process.exitCode = 1;

/** Groups the paths into rounds of heats that the machine can run at once. */
function roundsOf(paths: readonly Path[], atOnce: number): Heat[][] {
  const isFast = (path: Path): boolean => path.line.downMbit > MOST_SHARED_MBIT;
  const heats = paths.filter((path) => !isFast(path)).map((path) => ({ path, contenders }));
  const shared = Map.groupBy(heats, (_, at) => Math.floor(at / atOnce)).values();
  const alone = paths.filter(isFast).flatMap((path) => contenders.map((one) => [{ path, contenders: [one] }]));
  return [...shared, ...alone];
}

function choosePaths(): Path[] {
  if (values.seed === undefined) return (values.path ?? Object.keys(DEFAULT_PATHS)).map(parsePath);
  const drawn = drawPaths(numberFlag("seed", values.seed, 0), numberFlag("drawn", values.drawn, 1));
  return [...(values.path ?? []).map(parsePath), ...drawn];
}

function chooseContenders(): Contender[] {
  const usual: Contender[] = [
    { name: ARCTIC, kind: "arctic" },
    { name: ROUTERS, kind: "routers" },
    { name: RELEASE, kind: "arctic", checkout: releaseCheckout() },
  ];
  const known: Contender[] = [...usual, { name: "BBR", kind: "bbr" }, { name: "kcptun", kind: "kcptun" }];
  const names = choiceFlag(
    "way",
    values.way ?? usual.map(({ name }) => name),
    known.map(({ name }) => name),
  );
  return [...known.filter(({ name }) => names.includes(name)), ...values.against.map(checkoutContender)];
}

function checkoutContender(checkout: string): Contender {
  if (!existsSync(builtFileIn(checkout, "arctic-dataplane")))
    refuse(`--against: "${checkout}" is not a built checkout. Run npm run build there.`);
  return { name: basename(resolve(checkout)), kind: "arctic", checkout: resolve(checkout) };
}
