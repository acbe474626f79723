import { join } from "node:path";
import { helpOf } from "./support/arguments.mjs";
import { Failure, main, note } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";
import { withTestFolder } from "./support/test-folder.mjs";
import { readReport, skippedLine } from "./support/test-report.mjs";
import { packagesOfFiles, packagesOfTier, selectedFiles, VITEST } from "./support/test-selection.mjs";

/** The projects of `npm run test:fast`. They need no root, and run no long search. */
const FAST_PROJECTS = ["unit", "architecture"];

/** They print the progress, print the failures, and write the report that `conclude` counts. */
const REPORTERS = ["./scripts/support/test-progress.mjs", "minimal", "json"];

const COMMAND_LINE = {
  usage: "npm test -- [FLAGS] [FILE…]",
  about:
    "Runs the default tier, or the given files or projects of any tier. Other flags go to vitest, such as --project unit.",
  options: {
    fast: { type: "boolean", about: "run the quick projects, which need no root" },
    system: { type: "boolean", about: "run the system tier, with one sample of each repeated test" },
    release: { type: "boolean", about: "run the system tier with all repeats" },
  },
};

/**
 * `npm test [-- VITEST ARGUMENTS]` runs the default tier, or the given files or projects of any tier. `--system` runs
 * the system tier, `--release` the same with all repeats, and `--fast` the quick projects. The output ends with the line `N passed, N failed`. If tests were
 * skipped, one more line says why, and how to run them.
 */
await main(async () => {
  const words = process.argv.slice(2);
  if (words.includes("--help") || words.includes("-h")) return void process.stdout.write(helpOf(COMMAND_LINE));
  const flags = Object.keys(COMMAND_LINE.options).filter((name) => words.includes(`--${name}`));
  if (flags.length > 1) throw new Failure(`--${flags.join(" and --")} select different tests: give only one of them.`);
  const isFast = flags[0] === "fast";
  const given = words.filter((word) => word !== `--${flags[0]}`);
  const args = isFast ? [...FAST_PROJECTS.map((name) => `--project=${name}`), ...given] : given;
  await setup();
  delete process.env.ARCTIC_TEST_TIER;
  if (flags.length > 0 && !isFast) process.env.ARCTIC_TEST_TIER = flags[0];
  if (!isFast) {
    const files = await selectedFiles(args);
    if (files === undefined) process.env.ARCTIC_TEST_TIER ??= "default";
    const debian = await (files === undefined ? packagesOfTier(process.env.ARCTIC_TEST_TIER) : packagesOfFiles(files));
    await setup({ debian, build: false });
  }
  return withTestFolder(async (folder) => {
    const report = join(folder, "report.json");
    const reporters = [...REPORTERS.map((name) => `--reporter=${name}`), `--outputFile.json=${report}`];
    const code = await runPinnedNode([VITEST, "run", ...reporters, ...args]);
    return conclude(code, readReport(report));
  });
});

function conclude(code, report) {
  const { passed, failed, skipped } = report;
  const errored = code !== 0 && failed === 0;
  if (errored) note(`vitest ended with ${code} although no test failed: see its output above`);
  if (passed + failed === 0) note("no test ran");
  const counted = errored ? 1 : failed;
  process.stdout.write(`${passed} passed, ${counted} failed${skipped > 0 ? `, ${skipped} skipped` : ""}\n`);
  if (report.skippedByReason.size > 0) process.stdout.write(`${skippedLine(report.skippedByReason)}\n`);
  return code === 0 && counted === 0 && passed > 0 ? 0 : 1;
}
