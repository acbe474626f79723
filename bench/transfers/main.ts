import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { withTestbeds } from "../dataplane/testbeds.ts";
import { figure, limited, markdownTable, type Row, report, row, summaryOf } from "../support/report.ts";
import { attempt } from "../support/side-by-side.ts";
import { nameOf, parseConstantLine, type WanLine } from "../wan/lines.ts";
import { openTestbed, WAYS, type Way } from "./testbed.ts";
import { CASES, type Case, type Figures, GIVE_UP_FACTOR, ROWS, runTrials } from "./trials.ts";

/** Times single files on new connections, beside CUBIC, tuned BBR, kcptun and the physical limit. */

const { values } = parseFlags({
  options: {
    /** `ROUND_TRIP_MS,LOSS_PERCENT,MBIT[/UP_MBIT],QUEUE_MS`. */
    line: {
      type: "string",
      multiple: true,
      default: ["600,0,50,300", "600,0.5,50,300", "200,0,100,100", "200,0.3,100,100"],
    },
    way: { type: "string", multiple: true },
    case: { type: "string", multiple: true },
    mb: { type: "string", multiple: true, default: ["0.1", "1", "10", "100"] },
    rounds: { type: "string", default: "3" },
    /** The seconds before each file, and before the file of the case `rested`. */
    pause: { type: "string", default: "2" },
    rest: { type: "string", default: "120" },
    /** A built checkout to run instead of this checkout. */
    checkout: { type: "string" },
    json: { type: "boolean" },
  },
});
const ways = choiceFlag("way", values.way, WAYS);
const cases = choiceFlag("case", values.case, CASES);
const sizes = {
  megabytes: values.mb.map((text) => numberFlag("mb", text, 0.001)),
  rounds: numberFlag("rounds", values.rounds, 1),
  pauseS: numberFlag("pause", values.pause, 0),
  restS: numberFlag("rest", values.rest, 0),
};

/** A rival keeps no knowledge of a path, so pauses and restarts do not matter to it. */
const RIVAL_CASES: readonly Case[] = ["files", "stream"];
const TITLES = { arctic: "Arctic", cubic: "CUBIC", bbr: "tuned BBR", kcptun: "kcptun" } as const;
const GOALS = { clean: 1.15, lossy: 1.35, restarted: 1.4, stream: 1.2 } as const;

interface Result {
  readonly line: WanLine;
  readonly byWay: ReadonlyMap<Way, Figures>;
}

/** The contenders have their own sites, and run at the same time. */
async function measure(line: WanLine): Promise<Result> {
  const measureWay = async (way: Way): Promise<[Way, Figures]> => {
    const name = `${nameOf(line)}, ${way}`;
    const ofRival = { cases: cases.filter((one) => RIVAL_CASES.includes(one)), pauseS: 0 };
    const plan = { ...sizes, name, line, cases, ...(way === "arctic" ? {} : ofRival) };
    const run = () =>
      withTestbeds(async (open) => runTrials(await openTestbed(open, line, way, values.checkout), plan));
    return [way, (await attempt(name, run)) ?? new Map()];
  };
  return { line, byWay: new Map(await Promise.all(ways.map(measureWay))) };
}

function targetsOf({ line, byWay }: Result): Row[] {
  const figureOf = (way: Way, name: string): number => byWay.get(way)?.get(name) ?? Number.NaN;
  const ofFile = (name: string, goal: number): Row =>
    limited(`${nameOf(line)}: ${name}`, "× the physical limit", figureOf("arctic", name), goal);
  const isClean = line.lossPercent === 0;
  const files = sizes.megabytes
    .filter((megabytes) => megabytes >= 1 && cases.includes("files"))
    .flatMap((megabytes) => [ROWS.file("download", megabytes), ROWS.file("upload", megabytes)]);
  const known = line.lossPercent > 1 ? [] : [...files, ...(cases.includes("rested") ? [ROWS.rested] : [])];
  const targets = known.map((name) => ofFile(name, isClean ? GOALS.clean : GOALS.lossy));
  if (isClean && cases.includes("restarted")) targets.push(ofFile(ROWS.restarted, GOALS.restarted));
  if (!isClean && cases.includes("stream") && byWay.has("kcptun")) {
    const name = `${nameOf(line)}: ${ROWS.stream}`;
    const kcptun = figureOf("kcptun", ROWS.stream);
    targets.push(row(name, "", figureOf("arctic", ROWS.stream), "kcptun", kcptun, { atLeast: GOALS.stream }));
  }
  return byWay.has("arctic") ? targets : [];
}

function tableOf(results: readonly Result[]): string {
  const cell = (value: number | undefined): string => {
    if (value === undefined) return "";
    return value === Number.POSITIVE_INFINITY ? `over ${GIVE_UP_FACTOR}` : figure(value);
  };
  const body = results.flatMap(({ line, byWay }) =>
    [...new Set([...byWay.values()].flatMap((figures) => [...figures.keys()]))].map((name, at) => [
      at === 0 ? nameOf(line) : "",
      name,
      ...ways.map((way) => cell(byWay.get(way)?.get(name))),
    ]),
  );
  return markdownTable(["WAN path", "transfer", ...ways.map((way) => TITLES[way])], body);
}

process.env.ARCTIC_TEST_BUILT = "1";
const results: Result[] = [];
for (const line of values.line.map(parseConstantLine)) results.push(await measure(line));
const targets = results.flatMap(targetsOf);
report(targets, [tableOf(results), ...summaryOf(targets)].join("\n\n"));
