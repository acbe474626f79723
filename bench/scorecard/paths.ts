/** The scorecard's paths: the default paths, the format of `--path`, and the paths that a seed draws. */
import { numberFlag, refuse } from "@arctic/testkit/base/flags.ts";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import type { Line, LineBottleneck } from "@arctic/testkit/hosts/emulated-line.ts";
import type { JobName } from "./jobs.ts";

export interface Path {
  readonly name: string;
  /** The path in the format of `--path`. */
  readonly text: string;
  readonly line: Line;
  /** The path alternates between `line` and these values. */
  readonly alternative?: Partial<Pick<Line, "roundTripMs" | "downMbit" | "upMbit" | "queueMs">> | undefined;
  /** Whether a CUBIC download from the internet shares the path. */
  readonly hasNeighbour: boolean;
  /** The jobs that run unless `--job` names others. */
  readonly jobs: readonly JobName[];
}

/** The jobs that react most to congestion control. */
const FEW_JOBS: readonly JobName[] = ["files", "download", "page", "call"];
const ALL_JOBS: readonly JobName[] = [...FEW_JOBS, "scp", "smb", "git", "sql"];

export const DEFAULT_PATHS: Readonly<Record<string, readonly [text: string, jobs: readonly JobName[]]>> = {
  clean: ["rtt=20,rate=6,queue=50", ALL_JOBS],
  lossy: ["rtt=150,rate=6,queue=100,loss=0.5", ALL_JOBS],
  "deep-queue": ["rtt=12,rate=10,queue=120,neighbour", [...ALL_JOBS, "stream"]],
  jitter: ["rtt=40,rate=6,queue=100,jitter=30,reorder=1", ALL_JOBS],
  "burst-loss": ["rtt=60,rate=6,queue=100,loss=2,burst=50", FEW_JOBS],
  asymmetric: ["rtt=30,rate=6,up=1.5,queue=200", FEW_JOBS],
  mobile: ["rtt=50,rate=6,queue=400,varying=1", FEW_JOBS],
  "changing-rate": ["rtt=40,rate=12,queue=40,then-rate=2", FEW_JOBS],
  "changing-route": ["rtt=30,rate=6,queue=100,then-rtt=150", FEW_JOBS],
  "shallow-queue": ["rtt=40,rate=6,queue=15,neighbour", FEW_JOBS],
  "short-queue": ["rtt=100,rate=20,queue=20", ["files"]],
  policer: ["rtt=30,rate=6,queue=50,policer", ["files"]],
  "very-lossy": ["rtt=180,rate=60,queue=80,loss=2", ["files", "page"]],
  satellite: ["rtt=600,rate=50,queue=300,loss=0.5", ["files", "download"]],
  "fast-shallow-queue": ["rtt=160,rate=150,queue=15,neighbour", ["stream"]],
};

const NUMBERS = [
  "rtt",
  "rate",
  "up",
  "queue",
  "loss",
  "burst",
  "jitter",
  "reorder",
  "varying",
  "then-rtt",
  "then-rate",
];
const KEYS = [...NUMBERS, "trace", "policer", "outages", "neighbour"];
/** The emulator holds 32,768 packets in each direction. */
const MOST_MEGABITS_UNDER_WAY = 350;

/** Reads the name of a default path, or settings such as `rtt=150,rate=20,loss=0.5`. */
export function parsePath(name: string): Path {
  const [text, jobs] = DEFAULT_PATHS[name] ?? [name, FEW_JOBS];
  const settings = readSettings(text);
  const numberOf = (key: string, least: number): number | undefined => {
    const value = settings.get(key);
    return value === undefined ? undefined : numberFlag(`path ${key}`, value, least);
  };
  const downMbit = numberOf("rate", 0.1) ?? 20;
  const bottleneck = bottleneckOf(settings);
  const line: Line = {
    roundTripMs: numberOf("rtt", 1) ?? 20,
    downMbit,
    upMbit: numberOf("up", 0.1) ?? downMbit,
    queueMs: numberOf("queue", 1) ?? 100,
    lossPercent: numberOf("loss", 0) ?? 0,
    fadeMs: numberOf("burst", 0) ?? 0,
    jitterMs: numberOf("jitter", 0) ?? 0,
    reorderPercent: numberOf("reorder", 0) ?? 0,
    ...(bottleneck && { bottleneck }),
  };
  if ((downMbit * (line.roundTripMs / 2 + line.queueMs)) / 1000 > MOST_MEGABITS_UNDER_WAY)
    refuse(`--path: "${text}" exceeds the emulator's buffer of ${MOST_MEGABITS_UNDER_WAY} Mbit. Shorten the queue.`);
  const alternative = alternativeOf(line, numberOf("then-rtt", 1), numberOf("then-rate", 0.1));
  return { name, text, line, alternative, hasNeighbour: settings.has("neighbour"), jobs };
}

function readSettings(text: string): Map<string, string> {
  const settings = new Map<string, string>();
  for (const setting of text.split(",")) {
    const [key = "", value = ""] = setting.split("=");
    if (!KEYS.includes(key))
      refuse(
        `--path: "${key}" is unknown. Paths: ${Object.keys(DEFAULT_PATHS).join(", ")}. Settings: ${KEYS.join(", ")}.`,
      );
    settings.set(key, value);
  }
  return settings;
}

function bottleneckOf(settings: ReadonlyMap<string, string>): LineBottleneck | undefined {
  const stem = settings.get("trace");
  const seed = settings.get("varying");
  if (stem !== undefined) return { kind: "trace", upFile: `${stem}.up`, downFile: `${stem}.down` };
  if (seed !== undefined)
    return { kind: "varying", seed: numberFlag("path varying", seed, 0), hasOutages: settings.has("outages") };
  return settings.has("policer") ? { kind: "policer" } : undefined;
}

/** A modem's queue keeps its size in bytes when the rate changes. */
function alternativeOf(line: Line, roundTripMs: number | undefined, mbit: number | undefined): Path["alternative"] {
  if (roundTripMs === undefined && mbit === undefined) return undefined;
  const factor = (mbit ?? line.downMbit) / line.downMbit;
  return {
    roundTripMs: roundTripMs ?? line.roundTripMs,
    downMbit: factor * line.downMbit,
    upMbit: factor * line.upMbit,
    queueMs: line.queueMs / factor,
  };
}

/** Each drawn path has one or two of the traits of the default paths. */
export function drawPaths(seed: number, count: number): Path[] {
  const random = createRandom(seed);
  return Array.from({ length: count }, () => parsePath(drawSettings(random.fork())));
}

function drawSettings(random: Random): string {
  const between = (low: number, high: number): number =>
    Number(Math.exp(random.between(Math.log(low), Math.log(high))).toPrecision(2));
  const rtt = between(10, 250);
  const rate = between(3, 12);
  const traits = [
    `loss=${between(0.1, 2)}`,
    `loss=${between(0.5, 2)},burst=${between(10, 80)}`,
    `jitter=${between(5, 50)},reorder=${between(0.1, 2)}`,
    `up=${between(rate / 15, rate / 4)}`,
    `varying=${between(10, 1000)}`,
    `then-rate=${between(rate / 5, rate / 2)}`,
    `then-rtt=${between(1.5 * rtt, 2 * rtt + 100)}`,
    "neighbour",
  ];
  const chosen = new Set([random.pick(traits), random.pick(traits)]);
  return [`rtt=${rtt}`, `rate=${rate}`, `queue=${between(15, 300)}`, ...chosen].join();
}
