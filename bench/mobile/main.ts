import { refuse } from "@arctic/testkit/base/flags.ts";
import { withTestbeds } from "../dataplane/testbeds.ts";
import { report, tableOf } from "../support/report.ts";
import { readFlags } from "./flags.ts";
import { startIdleSites } from "./idle.ts";
import { measureLatency } from "./latency.ts";
import { measureRepair } from "./repair.ts";
import { measureRequests } from "./requests.ts";
import type { PartResult } from "./runs.ts";

/**
 * Mobile, policed and metered uplinks: latency under load, the harm and cost of loss repair, and the traffic of an
 * idle site.
 */

const flags = readFlags();
const ACTIVE_PARTS = { latency: measureLatency, repair: measureRepair, requests: measureRequests };

const results = await withTestbeds(async (open) => {
  // Idle sites need almost no CPU once they have started, so they run concurrently with the other parts.
  const measureIdle = flags.parts.includes("idle") ? await startIdleSites(open, flags) : undefined;
  const idle = measureIdle?.();
  const finished: PartResult[] = [];
  for (const part of flags.parts) if (part !== "idle") finished.push(await ACTIVE_PARTS[part](open, flags));
  if (idle !== undefined) finished.push(await idle);
  return finished;
});
const targets = results.flatMap((result) => result.targets);
const sections = results.flatMap(({ tables }) => tables);
if (targets.length > 0)
  sections.push(
    `Arctic meets ${targets.filter(({ ok }) => ok).length} of ${targets.length} targets.`,
    tableOf(targets),
  );
if (sections.length === 0) refuse("These flags leave nothing to measure.");
report(targets, sections.join("\n\n"));
