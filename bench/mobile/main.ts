/** Narrow and metered uplinks: the harm of loss repair, and the traffic of an idle site. */
import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { withTestbeds } from "../dataplane/testbeds.ts";
import { report, summaryOf } from "../support/report.ts";
import { measureIdle } from "./idle.ts";
import { measureRepair } from "./repair.ts";
import type { PartResult } from "./runs.ts";

const { values } = parseFlags({
  options: {
    part: { type: "string", multiple: true },
    runs: { type: "string", default: "3" },
    /** The duration of each run of the part `repair`, and of the part `idle`. */
    seconds: { type: "string", default: "20" },
    "idle-seconds": { type: "string", default: "150" },
    json: { type: "boolean" },
  },
});
const parts = choiceFlag("part", values.part, ["repair", "idle"]);
const runs = numberFlag("runs", values.runs, 1);
const seconds = numberFlag("seconds", values.seconds, 3);
const idleSeconds = numberFlag("idle-seconds", values["idle-seconds"], 1);

process.env.ARCTIC_TEST_BUILT = "1";
const results: PartResult[] = [];
if (parts.includes("repair")) results.push(await measureRepair(runs, seconds));
if (parts.includes("idle")) results.push(await withTestbeds((open) => measureIdle(open, runs, idleSeconds)));
const targets = results.flatMap((result) => result.targets);
report(targets, [...results.flatMap(({ tables }) => tables), ...summaryOf(targets)].join("\n\n"));
