/** `npm run compare -- failures`: runs the failure matrix. */
import { availableParallelism } from "node:os";
import { numberFlag, parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { COMPARE } from "@arctic/testkit/commands/searches.ts";
import { HOST_EVENTS } from "./host/events.ts";
import { type HostResult, playHostEvents } from "./host/run.ts";
import { cellText } from "./judge.ts";
import { KNOWN_DIFFERENCES, type KnownDifference } from "./known.ts";
import { FAILURES } from "./matrix.ts";
import { PROGRAMS } from "./programs.ts";
import { playLastingEvents, reportsWitness } from "./reports/host-events.ts";
import { REPORT_SERIES } from "./reports/rows.ts";
import { playReportRows } from "./reports/run.ts";
import { playFailures, type Result } from "./run.ts";
import { playUpgrades, UPGRADES } from "./upgrades.ts";

const MARKS = { equal: "=", known: "~", fault: "✗" } as const;

const { values, positionals: words } = parseFlags(COMPARE.failures);
const names = [...FAILURES, ...UPGRADES, ...HOST_EVENTS.map(lasting), ...REPORT_SERIES].map(({ name }) => name);
const unknown = words.find((word) => !names.some((name) => name.includes(word)));
if (unknown !== undefined) refuse(`No failure has "${unknown}" in its name. There are: ${names.join(", ")}.`);
const isChosen = ({ name }: { readonly name: string }): boolean =>
  words.length === 0 || words.some((word) => name.includes(word));
const chosen = FAILURES.filter(isChosen);
const options = {
  jobs: numberFlag("jobs", values.jobs, 1),
  toleranceS: numberFlag("tolerance", values.tolerance ?? "15", 0),
  programs: values.programs ? PROGRAMS : [],
  checkout: process.env.ARCTIC_RELEASE_CHECKOUT,
};
const hostOptions = {
  ...options,
  // Each series keeps a core busy, and TCP's backoff doubles any wait for the CPU.
  jobs: Math.min(options.jobs, availableParallelism()),
  toleranceS: numberFlag("tolerance", values.tolerance ?? "10", 0),
  awayS: numberFlag("away", values.away, 0),
  witness: values.reports ? reportsWitness : undefined,
};

const found = new Set<KnownDifference>();
const tally = { passed: 0, failed: 0 };
await playFailures(chosen, options, printResult);
await playUpgrades(UPGRADES.filter(isChosen), options, ({ name, faults, notes, logs }) => {
  const hasPassed = faults.length === 0;
  const lines = [...faults.map((text) => `${MARKS.fault} ${text}`), ...notes];
  print(name, hasPassed, hasPassed || !values.logs ? lines : [...lines, ...logs]);
});
await playHostEvents(HOST_EVENTS.filter(isChosen), hostOptions, printResult);
if (values.reports) {
  const printRow = (name: string, faults: readonly string[]) => print(name, faults.length === 0, faults);
  const events = HOST_EVENTS.filter((event) => isChosen(lasting(event)));
  await Promise.all([
    playLastingEvents(events, options.jobs, printRow),
    playReportRows(REPORT_SERIES.filter(isChosen), printRow),
  ]);
}
if (chosen.length === FAILURES.length) {
  const stale = KNOWN_DIFFERENCES.filter((difference) => !found.has(difference));
  const lines = stale.map(({ text }) => `✗ not found: ${text}`);
  print("every difference that the manual lists still exists", stale.length === 0, lines);
}
console.log(`${tally.passed} passed, ${tally.failed} failed`);
process.exitCode = tally.failed === 0 ? 0 : 1;

/** The row in which a host event lasts until the reports show it. */
function lasting({ name }: { readonly name: string }): { readonly name: string } {
  return { name: `reports/${name}` };
}

function printResult(result: Result | HostResult): void {
  const { failure } = result;
  const logs = values.logs ? result.logs : [];
  if (result.kind === "broken") {
    print(`${failure.name} could not be played`, false, [result.error, ...logs]);
    return;
  }
  const { verdicts } = result;
  for (const verdict of verdicts) if (verdict.kind === "known") found.add(verdict.difference);
  const otherFaults = "faults" in result ? result.faults : [];
  const hasPassed = verdicts.every(({ kind }) => kind !== "fault") && otherFaults.length === 0;
  const lines = verdicts
    .filter(({ kind }) => values.all || kind !== "equal")
    .map(({ kind, cell }) => `${MARKS[kind]} ${cellText(cell)}`)
    .concat(otherFaults.map((text) => `${MARKS.fault} ${text}`));
  print(`${failure.name}: ${verdicts.length} cells`, hasPassed, hasPassed ? lines : [...lines, ...logs]);
}

function print(title: string, hasPassed: boolean, lines: readonly string[]): void {
  console.log([`${hasPassed ? "✓" : "✗"} ${title}`, ...lines].join("\n    "));
  tally[hasPassed ? "passed" : "failed"] += 1;
}
