import { choiceFlag, numberFlag, parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { releaseIn } from "../office/flags.ts";
import { type LatencyLine, latencyLines, type NamedLine, REPAIR_LINES, recordedLine } from "./lines.ts";

/** Parses the command line. An invalid flag terminates the program. */

const PARTS = ["latency", "repair", "requests", "idle"] as const;
/** `release` is the data plane of another checkout. */
const WAYS = ["arctic", "release", "bbr", "cubic"] as const;
const LOADS = ["none", "download", "upload"] as const;

export type Way = (typeof WAYS)[number];
export type Load = (typeof LOADS)[number];

export interface Flags {
  readonly parts: readonly (typeof PARTS)[number][];
  readonly latencyLines: readonly LatencyLine[];
  readonly repairLines: readonly NamedLine[];
  /** If these are undefined, each part measures what its targets need. */
  readonly ways: readonly Way[] | undefined;
  readonly loads: readonly Load[] | undefined;
  readonly seconds: number | undefined;
  /** The main file of the release's data plane. */
  readonly release: string | undefined;
  readonly runs: number;
  readonly idleSeconds: number;
  readonly budgetMbit: number;
}

const OPTIONS = {
  part: { type: "string", multiple: true },
  /** The name of an uplink in the parts `latency` and `repair`. A recording is named after its file, without `.up`. */
  line: { type: "string", multiple: true },
  /**
   * Adds a recording in Mahimahi's format: `STEM` for STEM.up and STEM.down, `UP_FILE,DOWN_FILE`, or one file for
   * both.
   */
  trace: { type: "string", multiple: true, default: [] as string[] },
  /** The seed for the rates of the varying uplinks. */
  seed: { type: "string", default: "1" },
  way: { type: "string", multiple: true },
  load: { type: "string", multiple: true },
  /** A built checkout, whose data plane runs as the contender `release`. */
  against: { type: "string" },
  runs: { type: "string", default: "3" },
  /** The duration of each trial. */
  seconds: { type: "string" },
  /** The duration of each run of the part `idle`. */
  "idle-seconds": { type: "string", default: "150" },
  /** Uplinks are measured concurrently as long as their rates add up to at most this value, in Mbit/s. */
  "side-by-side": { type: "string", default: "24" },
  json: { type: "boolean" },
} as const;

export function readFlags(): Flags {
  const { values } = parseFlags({ options: OPTIONS });
  if (values.way?.includes("release") && values.against === undefined)
    refuse("--way release needs --against CHECKOUT.");
  const forLatency = [...latencyLines(wholeNumberFlag("seed", values.seed, 0)), ...values.trace.map(recordedLine)];
  if (new Set(forLatency.map(({ name }) => name)).size < forLatency.length)
    refuse("--trace: two uplinks have the same name. Rename one of the files.");
  const allNames = new Set([...forLatency, ...REPAIR_LINES].map(({ name }) => name));
  const names = choiceFlag("line", values.line, [...allNames]);
  return {
    parts: choiceFlag("part", values.part, PARTS),
    latencyLines: forLatency.filter(({ name }) => names.includes(name)),
    repairLines: REPAIR_LINES.filter(({ name }) => names.includes(name)),
    ways: values.way === undefined ? undefined : choiceFlag("way", values.way, WAYS),
    loads: values.load === undefined ? undefined : choiceFlag("load", values.load, LOADS),
    seconds: values.seconds === undefined ? undefined : wholeNumberFlag("seconds", values.seconds, 3),
    release: values.against === undefined ? undefined : releaseIn(values.against),
    runs: wholeNumberFlag("runs", values.runs, 1),
    idleSeconds: numberFlag("idle-seconds", values["idle-seconds"], 1),
    budgetMbit: numberFlag("side-by-side", values["side-by-side"], 0),
  };
}

function wholeNumberFlag(flag: string, text: string, least: number): number {
  const value = numberFlag(flag, text, least);
  if (!Number.isSafeInteger(value)) refuse(`--${flag}: "${text}" is not a whole number.`);
  return value;
}
