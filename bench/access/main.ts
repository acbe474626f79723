import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { type Row, report } from "../support/report.ts";
import { laptopRows } from "./laptops.ts";
import { largePlanRows } from "./large-plan.ts";
import { meshRows } from "./mesh.ts";

/** Networks and rules at scale: a mesh of real sites, thousands of laptops, and one real host with the plan of a large company. */

const { values } = parseFlags(BENCHMARKS.access);
const parts = choiceFlag("part", values.part, ["mesh", "branch", "hub", "networks", "twins"] as const);
const size = {
  sites: numberFlag("sites", values.sites, 3),
  rules: numberFlag("rules", values.rules, 1),
  seconds: numberFlag("seconds", values.seconds, 1),
};
const laptops = numberFlag("laptops", values.laptops, 100);
const meshSites = numberFlag("mesh-sites", values["mesh-sites"], 2);

const rows: Row[] = [];
for (const part of parts)
  if (part === "mesh") rows.push(...(await meshRows(meshSites)));
  else if (part === "networks" || part === "twins") rows.push(...(await laptopRows(part, laptops)));
  else rows.push(...(await largePlanRows(part, size)));
report(rows);
