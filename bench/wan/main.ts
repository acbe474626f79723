import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { withTestbeds } from "../dataplane/testbeds.ts";
import { report } from "../support/report.ts";
import { attempt, sideBySide } from "../support/side-by-side.ts";
import { DEFAULT_LINES, nameOf, parseLine, type WanLine } from "./lines.ts";
import { medianResult } from "./medians.ts";
import { tablesOf } from "./tables.ts";
import { targetsOf } from "./targets.ts";
import { wanTestbed } from "./testbed.ts";
import { CALL_AFTER_S, type LineResult, measureLine, WAYS, type Way } from "./ways.ts";

/** Measures downloads and calls on emulated WAN paths, and compares Arctic with CUBIC, tuned BBR and kcptun. */

/** On a path this fast, the CPU is the bottleneck, and single runs differ by a factor of two. */
const CPU_BOUND = { fromMbit: 1000, leastRuns: 3 } as const;

const { values } = parseFlags({
  options: {
    /** A path in the format of lines.ts, such as `100,1,300,100`. */
    line: { type: "string", multiple: true, default: DEFAULT_LINES },
    /** A name in `WAYS`. */
    way: { type: "string", multiple: true },
    /** Each download lasts at least this long, and until the concurrent calls have sent `packets`. */
    seconds: { type: "string", default: "12" },
    packets: { type: "string", default: "2000" },
    /**
     * Paths are measured concurrently as long as their rates add up to at most this value, in Mbit/s. More would
     * saturate two CPUs.
     */
    "side-by-side": { type: "string", default: "30" },
    /** Each figure is the median of this many runs, each on a new path. */
    runs: { type: "string", default: "1" },
    json: { type: "boolean" },
  },
});
const lines = values.line.map(parseLine);
const ways = choiceFlag("way", values.way, Object.keys(WAYS) as Way[]);
const sizes = {
  seconds: numberFlag("seconds", values.seconds, CALL_AFTER_S + 1),
  packets: numberFlag("packets", values.packets, 0),
};
const runs = numberFlag("runs", values.runs, 1);
const budgetMbit = numberFlag("side-by-side", values["side-by-side"], 0);

const results = await withTestbeds((open) => {
  const measure = async (line: WanLine): Promise<LineResult> => {
    const testbed = await attempt(nameOf(line), () => open(wanTestbed(line)));
    if (testbed === undefined) return { line, callsMbit: 0, byWay: Object.fromEntries(ways.map((way) => [way, {}])) };
    return measureLine(testbed, line, ways, sizes).finally(testbed.destroy);
  };
  const repeat = async (line: WanLine): Promise<LineResult> => {
    const all: [LineResult, ...LineResult[]] = [await measure(line)];
    const wanted = line.downMbit >= CPU_BOUND.fromMbit ? Math.max(runs, CPU_BOUND.leastRuns) : runs;
    while (all.length < wanted) all.push(await measure(line));
    return medianResult(all);
  };
  const jobs = lines.map((line) => ({ mbit: line.downMbit, run: () => repeat(line) }));
  return sideBySide(jobs, budgetMbit);
});
const targets = results.flatMap(targetsOf);
report(targets, tablesOf(results, targets));
