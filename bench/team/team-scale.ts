import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { openTeam } from "@arctic/team";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { releaseCheckout } from "@arctic/testkit/base/programs.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import * as z from "zod";
import { figure, median, type Row, report, row } from "../support/report.ts";
import { fill, joinInChromium } from "./join.ts";

/**
 * Compares a large team's start-up and sync with those of the last release (`--from COMMIT`), and shows how they grow.
 * Then compares a join in Chromium with a join in Node. `--chromium-only` leaves out the first part.
 */

const { values } = parseFlags(BENCHMARKS["team-scale"]);
const PARTS = ["start-up", "sync"] as const;

interface Cost {
  readonly ms: number;
  readonly cpuMs: number;
}
type Costs = Record<(typeof PARTS)[number], Cost>;

async function costOf(work: () => Promise<void>): Promise<Cost> {
  const startedAt = performance.now();
  const cpu = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(cpu);
  return { ms: performance.now() - startedAt, cpuMs: (user + system) / 1_000 };
}

/** A device opens its store and lists all items. Then a new device joins and receives them. */
async function measure(checkout: string, records: number, folder: string): Promise<Costs> {
  const library: { openTeam: typeof openTeam } = await import(join(checkout, "packages/team/dist/index.js"));
  const collections = { items: { schema: z.object({ count: z.number() }), maxItems: records } };
  const open = (name: string, options: { invite?: string } = {}) =>
    library.openTeam({ store: join(folder, name), listen: { host: "127.0.0.1" }, collections, ...options });
  const requireAll = ({ items }: typeof anna) => {
    if (items.list().length !== records) throw new Error(`found ${items.list().length} of ${records} items`);
  };
  let anna = await open("anna");
  await fill(anna.items, records);
  await anna.close();
  const startUp = await costOf(async () => {
    anna = await open("anna");
    requireAll(anna);
  });
  const sync = await costOf(async () => {
    const ben = await open("ben", { invite: anna.invite() });
    await ben.synced(3_600_000);
    requireAll(ben);
    await ben.close();
  });
  await anna.close();
  return { "start-up": startUp, sync };
}

/** The medians of this checkout and of the release, from interleaved rounds. */
function compare(records: string): [Costs, Costs] {
  const checkouts = [join(import.meta.dirname, "../.."), releaseCheckout()];
  const run = (checkout: string): Costs =>
    JSON.parse(
      execFileSync(process.execPath, [import.meta.filename, "--checkout", checkout, "--records", records]).toString(),
    );
  const rounds = Array.from({ length: Number(values.rounds) }, () => checkouts.map(run));
  const mediansAt = (at: number) =>
    Object.fromEntries(
      PARTS.map((part) => {
        const of = (unit: keyof Cost) => median(rounds.map((round) => round[at]?.[part][unit] ?? Number.NaN));
        return [part, { ms: of("ms"), cpuMs: of("cpuMs") }];
      }),
    ) as Costs;
  return [mediansAt(0), mediansAt(1)];
}

function rowsOf(part: keyof Costs, sizes: readonly { records: number; both: [Costs, Costs] }[]): Row[] {
  const againstRelease = sizes.map(({ records, both: [ours, release] }) =>
    row(`${part}, ${figure(records)} records`, "ms", ours[part].ms, "release", release[part].ms, { atMost: 1.2 }),
  );
  const [first, ...larger] = sizes.map(({ records, both: [ours] }) => ({
    records,
    microseconds: (1_000 * ours[part].cpuMs) / records,
  }));
  if (first === undefined) return [];
  const growth = larger.map(({ records, microseconds }) =>
    row(
      `${part}, CPU per record at ${figure(records)}`,
      "µs",
      microseconds,
      `at ${figure(first.records)}`,
      first.microseconds,
      {
        atMost: 1.5,
      },
    ),
  );
  return [...againstRelease, ...growth];
}

if (values.checkout === undefined) {
  const compared = values["chromium-only"] ? [] : values.records;
  const sizes = compared.map((records) => ({ records: Number(records), both: compare(records) }));
  const inChromium = await joinInChromium(Number(values["chromium-records"]), Number(values.rounds));
  report([...PARTS.flatMap((part) => rowsOf(part, sizes)), inChromium]);
} else {
  const folder = mkdtempSync(join(tmpdir(), "arctic-bench-team-"));
  try {
    process.stdout.write(JSON.stringify(await measure(values.checkout, Number(values.records[0]), folder)));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
