import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { type Bottleneck, type Capacity, Policer, Shaper, TraceReplay } from "./bottlenecks.ts";
import type { Disorder } from "./jitter.ts";
import { parseTrace, type Trace } from "./trace.ts";
import { varyingTrace } from "./varying-rate.ts";

/**
 * Reads the emulator's command line, which `programs/distance.ts` describes. All functions throw an
 * Error for bad input.
 */

export interface Settings extends Capacity {
  readonly delayMs: number;
  readonly lossPercent: number;
  /** The mean length of loss bursts, or 0 for random loss. */
  readonly burstMs: number;
}

/** The direction from left to right, and the opposite one. */
export type BothDirections<T> = readonly [T, T];

export interface CommandLine {
  readonly interfaces: readonly [left: string, right: string];
  readonly settings: BothDirections<Settings>;
  readonly bottlenecks: BothDirections<Bottleneck>;
  readonly disorder: Disorder;
}

const OPTIONS = {
  policer: { type: "boolean" },
  varying: { type: "string" },
  outages: { type: "boolean" },
  trace: { type: "string", multiple: true },
  jitter: { type: "string", default: "0" },
  reorder: { type: "string", default: "0" },
} as const;
const MAX_NUMBERS_PER_DIRECTION = 5;

/** @param now the time at which traces start. */
export function readCommandLine(args: string[], now: number): CommandLine {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const { policer, varying, outages = false, trace: files } = values;
  const [left, right, ...numbers] = positionals;
  if (left === undefined || right === undefined) throw new Error("Specify the two interfaces to connect.");
  if ([policer, varying, files].filter((flag) => flag !== undefined).length > 1)
    throw new Error("Give only one of --policer, --varying and --trace.");
  if (outages && varying === undefined) throw new Error("--outages needs --varying SEED.");
  if (varying !== undefined && !/^\d+$/.test(varying))
    throw new Error(`--varying: the seed "${varying}" is not a whole number.`);
  if (files !== undefined && files.length > 2) throw new Error("Give --trace at most twice: once for each direction.");
  const settings = parseSettings(numbers);
  const bottleneckOf = (direction: 0 | 1): Bottleneck => {
    const file = files?.[direction] ?? files?.[0];
    if (file !== undefined) return new TraceReplay(readTrace(file), now);
    if (varying === undefined) return policer ? new Policer() : new Shaper();
    const rate = { seed: Number(varying), hasOutages: outages };
    return new TraceReplay(varyingTrace(rate, settings[direction].rateMbit, String(direction)), now);
  };
  const disorder = { jitterMs: parseNumber(values.jitter), reorderPercent: parseNumber(values.reorder) };
  return { interfaces: [left, right], settings, bottlenecks: [bottleneckOf(0), bottleneckOf(1)], disorder };
}

/** Parses one set of numbers for both directions, or one set for each direction. */
export function parseSettings(words: readonly string[]): BothDirections<Settings> {
  if (words.length <= MAX_NUMBERS_PER_DIRECTION) return [parseDirection(words), parseDirection(words)];
  const half = words.length / 2;
  if (!Number.isInteger(half) || half > MAX_NUMBERS_PER_DIRECTION)
    throw new Error(
      `"${words.join(" ")}" has ${words.length} numbers. Give up to five, or as many for each direction.`,
    );
  return [parseDirection(words.slice(0, half)), parseDirection(words.slice(half))];
}

export function readTrace(file: string): Trace {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    throw new Error(`Cannot read the trace ${file}: ${(error as Error).message}`);
  }
  return parseTrace(text, file);
}

function parseDirection(words: readonly string[]): Settings {
  const [delayMs = 0, lossPercent = 0, rateMbit = 1_000, queueMs = 100, burstMs = 0] = words.map(parseNumber);
  if (rateMbit === 0) throw new Error("The rate must be above 0. To cut the path, set its loss to 100.");
  return { delayMs, lossPercent, rateMbit, queueMs, burstMs };
}

function parseNumber(word: string): number {
  if (!Number.isFinite(Number(word)) || Number(word) < 0) throw new Error(`"${word}" is not a number of at least 0.`);
  return Number(word);
}
