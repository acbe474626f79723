import { readFileSync } from "node:fs";
import { join } from "node:path";
import { testPackages } from "./support/debian.mjs";
import { main, note } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";
import { withTestFolder } from "./support/test-folder.mjs";

/** The projects of `npm run test:fast`. They need no root, and run no long search. */
const FAST_PROJECTS = ["unit", "architecture"];

/** `npm test [-- VITEST ARGUMENTS]`: every test, or with `--fast` the quick ones; the last line is `N passed, N failed`. */
await main(async () => {
  const isFast = process.argv[2] === "--fast";
  const given = process.argv.slice(isFast ? 3 : 2);
  const args = isFast ? [...FAST_PROJECTS.map((name) => `--project=${name}`), ...given] : given;
  await setup({ debian: process.getuid?.() === 0 && !isFast ? testPackages : [] });
  return withTestFolder(async (folder) => {
    const report = join(folder, "report.json");
    const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${report}`];
    const code = await runPinnedNode(["node_modules/vitest/vitest.mjs", "run", ...reporters, ...args]);
    return conclude(code, read(report));
  });
});

function conclude(code, report) {
  const { passed, failed, skipped } = report;
  const errored = code !== 0 && failed === 0;
  if (errored) note(`vitest ended with ${code} although no test failed: see its output above`);
  if (passed + failed === 0) note("no test ran");
  const counted = errored ? 1 : failed;
  process.stdout.write(`${passed} passed, ${counted} failed${skipped > 0 ? `, ${skipped} skipped` : ""}\n`);
  return code === 0 && counted === 0 && passed > 0 ? 0 : 1;
}

/** A file that could not be loaded has no test of its own that failed: it counts as one. */
function read(path) {
  try {
    const report = JSON.parse(readFileSync(path, "utf8"));
    const broken = report.testResults.filter(
      (file) => file.status === "failed" && !file.assertionResults.some((one) => one.status === "failed"),
    ).length;
    return {
      passed: report.numPassedTests,
      failed: report.numFailedTests + broken,
      skipped: report.numPendingTests + report.numTodoTests,
    };
  } catch {
    return { passed: 0, failed: 0, skipped: 0 };
  }
}
