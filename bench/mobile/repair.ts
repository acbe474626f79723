import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { allOrThrow, inParallel, type NewSites } from "@arctic/testkit/sites/jobs.ts";
import { addressOf, type Sites } from "@arctic/testkit/sites/sites.ts";
import { qualityOf } from "../../examples/quickstart/lines/call.ts";
import { call, serveCalls } from "../dataplane/traffic.ts";
import { CLIENT, SERVER } from "../scorecard/servers.ts";
import { Testbed } from "../scorecard/testbed.ts";
import { limited, type Row, verdictSuffix } from "../support/report.ts";
import { captionedTable, type PartResult, Runs } from "./runs.ts";

/** The loss of calls and of a video through Arctic, with loss repair on and off. */

const TITLES = {
  calls: "calls lost, %",
  video: "video lost, %",
  callMs: "calls, ms",
} as const;
type Figure = keyof typeof TITLES;

const FLOWS = ["calls", "video"] as const;
type Flow = (typeof FLOWS)[number];

const SETTINGS = ["on", "off"] as const;
type Setting = (typeof SETTINGS)[number];

interface NamedLine extends Line {
  readonly name: string;
}

/** The flows fit into this uplink, but not together with their duplicates. */
const NARROW: Line = { roundTripMs: 60, lossPercent: 1, downMbit: 0.65, upMbit: 0.65, queueMs: 100 };
const WIDE: Line = { ...NARROW, downMbit: 5, upMbit: 5 };
const LINES: readonly NamedLine[] = [
  { ...NARROW, name: "policed", bottleneck: { kind: "policer" } },
  { ...NARROW, name: "queued" },
  { ...WIDE, name: "bursty", lossPercent: 2, fadeMs: 50 },
  { ...WIDE, name: "random", lossPercent: 3 },
];

const CALLS = 2;
/** The video sends 20 packets per second, which are too large for duplication. */
const VIDEO = { calls: 0.4, packetBytes: 1_200 };
const MAX_ADDED_LOSS_POINTS = 1;

/** Measures one uplink at a time. A busy machine would add queueing delay, which stops loss repair. */
export async function measureRepair(runCount: number, seconds: number): Promise<PartResult> {
  const runs = new Runs(TITLES);
  await inParallel(LINES, 1, async (line, newSites) => {
    const pairs = await allOrThrow(SETTINGS.map((setting) => openSites(newSites, line, setting)));
    await allOrThrow(
      pairs.map(async ({ sites, name }) => {
        // The gateways first have to measure the loss.
        await measureTrial(sites, seconds / 2);
        for (let run = 0; run < runCount; run += 1) await runs.add(name, () => measureTrial(sites, seconds));
      }),
    );
  });
  return {
    targets: LINES.flatMap((line) => FLOWS.map((flow) => targetOf(runs, line, flow))),
    tables: [
      ...comparisonTable(runs, LINES),
      ...runs.table("Two calls and a video, with loss repair on and off. Loss counts both directions together."),
    ],
  };
}

const trialName = ({ name }: NamedLine, setting: Setting): string => `${name}, repair ${setting}`;

async function openSites(
  newSites: NewSites,
  line: NamedLine,
  setting: Setting,
): Promise<{ sites: Sites; name: string }> {
  const name = trialName(line, setting);
  const { sites } = await Testbed.open(
    newSites,
    { line },
    { name, kind: "arctic", settings: { ARCTIC_LOSS_REPAIR: setting } },
  );
  await serveCalls(sites, SERVER);
  return { sites, name };
}

async function measureTrial(sites: Sites, seconds: number): Promise<Record<Figure, number>> {
  const flow = (calls: number, packetBytes?: number) =>
    call(sites, CLIENT, addressOf(SERVER), seconds, calls, packetBytes).then(qualityOf);
  const [calls, video] = await Promise.all([flow(CALLS), flow(VIDEO.calls, VIDEO.packetBytes)]);
  return { calls: calls.lostPercent, video: video.lostPercent, callMs: calls.medianMs };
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
