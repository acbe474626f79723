import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { refuse } from "@arctic/testkit/base/flags.ts";
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { readTrace } from "../../examples/quickstart/emulator/settings.ts";
import { longestGapMs } from "../../examples/quickstart/emulator/trace.ts";

/** The emulated uplinks of the benchmark. */

export interface NamedLine extends Line {
  readonly name: string;
}

export interface LatencyLine extends NamedLine {
  /** The target: the median round trip through Arctic, as a share of BBR's. */
  readonly maxDelayRatio: number;
}

/**
 * A sender cannot shorten an outage, and a policer has no queue to drain. The target for those uplinks is therefore
 * only to do no harm.
 */
const MAX_DELAY_RATIO = { avoidable: 0.55, unavoidable: 1.1 } as const;
/** A recording has outages if it delivers nothing for this long. */
const OUTAGE_MS = 1_000;

/** The uplink's queues hold 375 kB. */
const LTE: Line = { roundTripMs: 50, lossPercent: 0, downMbit: 6, upMbit: 6, queueMs: 500 };
const POLICED: Line = {
  roundTripMs: 30,
  lossPercent: 0,
  downMbit: 20,
  upMbit: 20,
  queueMs: 50,
  bottleneck: { kind: "policer" },
};

export function latencyLines(seed: number): LatencyLine[] {
  const varying = (hasOutages: boolean): Line => ({ ...LTE, bottleneck: { kind: "varying", seed, hasOutages } });
  return [
    { ...varying(false), name: "varying", maxDelayRatio: MAX_DELAY_RATIO.avoidable },
    { ...varying(true), name: "outages", maxDelayRatio: MAX_DELAY_RATIO.unavoidable },
    { ...POLICED, name: "policed", maxDelayRatio: MAX_DELAY_RATIO.unavoidable },
  ];
}

/** Parses a value of `--trace`. A missing or malformed file terminates the program. */
export function recordedLine(text: string): LatencyLine {
  const files = traceFilesOf(text).map((file) => resolve(file));
  const [upFile = "", downFile = upFile] = files;
  try {
    const hasOutages = files.map(readTrace).some((trace) => longestGapMs(trace) >= OUTAGE_MS);
    return {
      ...LTE,
      bottleneck: { kind: "trace", upFile, downFile },
      name: basename(upFile, ".up"),
      maxDelayRatio: hasOutages ? MAX_DELAY_RATIO.unavoidable : MAX_DELAY_RATIO.avoidable,
    };
  } catch (error) {
    return refuse(`--trace: ${(error as Error).message}`);
  }
}

function traceFilesOf(text: string): string[] {
  if (existsSync(`${text}.up`) || existsSync(`${text}.down`)) return [`${text}.up`, `${text}.down`];
  const files = existsSync(text) ? [text] : text.split(",");
  if (files.length > 2) refuse(`--trace: "${text}" is not STEM, FILE or UP_FILE,DOWN_FILE.`);
  return files;
}

/** The flows of the part `repair` fit into this uplink, but not together with their duplicates. */
const NARROW: Line = { roundTripMs: 60, lossPercent: 1, downMbit: 0.65, upMbit: 0.65, queueMs: 100 };
const WIDE: Line = { ...NARROW, downMbit: 5, upMbit: 5 };

export const REPAIR_LINES: readonly NamedLine[] = [
  { ...NARROW, name: "policed", bottleneck: { kind: "policer" } },
  { ...NARROW, name: "queued" },
  { ...WIDE, name: "bursty", lossPercent: 2, fadeMs: 50 },
  { ...WIDE, name: "random", lossPercent: 3 },
];
