import { qualityOf } from "../../examples/quickstart/lines/call.ts";
import { BUILT, type Open } from "../dataplane/testbeds.ts";
import { call } from "../dataplane/traffic.ts";
import type { OfficeTestbed } from "../office/testbeds.ts";
import { limited, type Row, verdictSuffix } from "../support/report.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { SERVERS, wanTestbed } from "../wan/testbed.ts";
import type { Flags } from "./flags.ts";
import type { NamedLine } from "./lines.ts";
import { captionedTable, type PartResult, Runs } from "./runs.ts";
import { allEnded, openTestbed } from "./testbeds.ts";

/** The loss of calls and of a video through Arctic, with loss repair on and off. */

const TITLES = {
  calls: "calls lost, %",
  video: "video lost, %",
  callMs: "calls, ms",
  uplinkMb: "uplink traffic, MB",
} as const;
type Figure = keyof typeof TITLES;

const FLOWS = ["calls", "video"] as const;
type Flow = (typeof FLOWS)[number];

const SETTINGS = ["on", "off"] as const;
type Setting = (typeof SETTINGS)[number];

const DEFAULT_SECONDS = 20;
const CALLS = 2;
/** The video sends 20 packets per second, which are too large for duplication. */
const VIDEO = { calls: 0.4, packetBytes: 1_200 };
/**
 * Small packets are expensive in CPU time. With more pairs of gateways, the machine itself would add queueing delay,
 * which stops loss repair.
 */
const PAIRS_AT_ONCE = 4;
const MAX_ADDED_LOSS_POINTS = 1;

export async function measureRepair(open: Open, flags: Flags): Promise<PartResult> {
  const { repairLines, seconds = DEFAULT_SECONDS } = flags;
  const runs = new Runs(TITLES);
  const measureLine = async (line: NamedLine, setting: Setting): Promise<void> => {
    const testbed = await openTestbed(open, wanTestbed(line, BUILT, ["--loss-repair", setting]));
    // The gateways first have to measure the loss.
    await measureTrial(testbed, seconds / 2);
    for (let run = 0; run < flags.runs; run += 1)
      await runs.add(trialName(line, setting), () => measureTrial(testbed, seconds));
    await testbed.destroy();
  };
  const jobs = repairLines.flatMap((line) =>
    SETTINGS.map((setting) => ({ mbit: flags.budgetMbit / PAIRS_AT_ONCE, run: () => measureLine(line, setting) })),
  );
  await sideBySide(jobs, flags.budgetMbit);
  return {
    targets: repairLines.flatMap((line) => FLOWS.map((flow) => targetOf(runs, line, flow))),
    tables: [
      ...comparisonTable(runs, repairLines),
      ...runs.table("Two calls and a video, with loss repair on and off. Loss counts both directions together."),
    ],
  };
}

const trialName = ({ name }: NamedLine, setting: Setting): string => `${name}, repair ${setting}`;

async function measureTrial({ world, crossed }: OfficeTestbed, seconds: number): Promise<Record<Figure, number>> {
  const before = crossed();
  const [calls, video] = await allEnded([
    call(world, SERVERS.arctic, seconds, CALLS).then(qualityOf),
    call(world, SERVERS.arctic, seconds, VIDEO.calls, 0, VIDEO.packetBytes).then(qualityOf),
  ]);
  const after = crossed();
  return {
    calls: calls.lostPercent,
    video: video.lostPercent,
    callMs: calls.medianMs,
    uplinkMb: (after.down - before.down + after.up - before.up) / 1e6,
  };
}

function targetOf(runs: Runs<Figure>, line: NamedLine, flow: Flow): Row {
  const limit = runs.median(trialName(line, "off"), flow) + MAX_ADDED_LOSS_POINTS;
  return limited(`${line.name}: ${flow} lost with repair`, "%", runs.median(trialName(line, "on"), flow), limit);
}

function comparisonTable(runs: Runs<Figure>, lines: readonly NamedLine[]): string[] {
  const cellOf = (line: NamedLine, flow: Flow): string => {
    const losses = SETTINGS.map((setting) => runs.cell(trialName(line, setting), flow));
    return `${losses.join(" / ")}${verdictSuffix(targetOf(runs, line, flow))}`;
  };
  const head = ["uplink", ...FLOWS.map((flow) => `${flow} lost with / without repair, %`)];
  const body = lines.map((line) => [`\`${line.name}\``, ...FLOWS.map((flow) => cellOf(line, flow))]);
  return captionedTable("The packet loss of two calls and a video.", head, body);
}
