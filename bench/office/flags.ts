import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { choiceFlag, numberFlag, parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { parseConstantLine, type WanLine } from "../wan/lines.ts";
import type { Limits } from "./batches.ts";
import { BESIDES, type Choice, WAYS, type Way } from "./trials.ts";
import { WORKS, type Work } from "./works.ts";

/** Parses the command line. An invalid flag terminates the program. */

export interface Flags {
  readonly choice: Choice;
  readonly smb: { readonly lines: readonly WanLine[]; readonly ways: readonly Way[] };
  /** The main file of the release's data plane. */
  readonly release: string | undefined;
  readonly limits: Limits;
  readonly warmUpS: number;
  readonly repeats: number;
  readonly minutes: number;
  readonly isDryRun: boolean;
}

const SMB_LINE = "30,3,10,60";
const DEFAULT_LINES = ["600,1,2,300", SMB_LINE, "60,2,10,100,fades=50", "40,0,20,80", "100,1,50,100", "10,0.5,300,20"];

const OPTIONS = {
  /** `ROUND_TRIP_MS,LOSS_PERCENT,MBIT[/UP_MBIT],QUEUE_MS[,fades=MS]`, such as `100,1,50,100`. */
  line: { type: "string", multiple: true },
  /** A name in `WORKS`, or `smb`. With `--line`, a named workload runs even if it is too heavy for that path. */
  work: { type: "string", multiple: true },
  /** A name in `WAYS`. A named contender runs even if no target needs it. */
  way: { type: "string", multiple: true },
  /** `none` or `download`. */
  beside: { type: "string", multiple: true },
  /** A built checkout, whose data plane runs as the contender `release`. */
  against: { type: "string" },
  /** The measured duration of each trial. The default is 10 s, or 20 s for a light workload with few samples. */
  seconds: { type: "string" },
  "warm-up": { type: "string", default: "10" },
  /** The most repeats of a row that is close to its target, as long as the whole run stays within `minutes`. */
  repeats: { type: "string", default: "2" },
  minutes: { type: "string", default: "40" },
  /** Trials run concurrently as long as their estimated load adds up to at most this many CPUs. */
  "side-by-side": { type: "string", default: "0.75" },
  /** Lists the batches, and measures nothing. */
  "dry-run": { type: "boolean", default: false },
  json: { type: "boolean" },
} as const;

export function readFlags(): Flags {
  const { values } = parseFlags({ options: OPTIONS });
  const lines = [...new Set(values.line ?? DEFAULT_LINES)].map(parseConstantLine);
  const works = choiceFlag("work", values.work, [...(Object.keys(WORKS) as Work[]), "smb"]);
  const besides = choiceFlag("beside", values.beside, BESIDES);
  const release = values.against === undefined ? undefined : releaseIn(values.against);
  const namesRelease = values.way?.includes("release") ?? false;
  if (namesRelease && release === undefined) refuse("--way release needs --against CHECKOUT.");
  const chosen = choiceFlag("way", values.way, WAYS);
  const ways = WAYS.filter((way) => (way === "release" ? release !== undefined : chosen.includes(way)));
  const hasSmb = values.work?.includes("smb") ?? (values.line === undefined && besides.includes("none"));
  const seconds = values.seconds === undefined ? undefined : numberFlag("seconds", values.seconds, 1);
  return {
    choice: {
      lines,
      works: works.filter((work) => work !== "smb"),
      besides,
      ways,
      keepsUnfit: values.line !== undefined && values.work !== undefined,
      keptWays: values.way === undefined ? [] : chosen,
    },
    smb: {
      lines: hasSmb ? (values.line === undefined ? [parseConstantLine(SMB_LINE)] : lines) : [],
      ways: ways.filter((way) => way !== "release" || namesRelease),
    },
    release,
    limits: {
      processors: numberFlag("side-by-side", values["side-by-side"], 0),
      seconds: seconds ?? 10,
      longSeconds: seconds ?? 20,
    },
    warmUpS: numberFlag("warm-up", values["warm-up"], 0),
    repeats: numberFlag("repeats", values.repeats, 0),
    minutes: numberFlag("minutes", values.minutes, 0),
    isDryRun: values["dry-run"],
  };
}

/** Returns the main file of a built checkout's data plane. */
export function releaseIn(checkout: string): string {
  const main = resolve(checkout, "packages/dataplane/dist/main.js");
  if (!existsSync(main)) refuse(`--against: there is no ${main}. Run "npm run build" in that checkout.`);
  return main;
}
