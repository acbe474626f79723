// Summarizes vitest's JSON report.
import { existsSync, readFileSync } from "node:fs";

/**
 * Counts the tests in a report. A file that failed outside its tests counts as one failure. `skippedByReason` counts
 * the tests that `describeUnlessMissing` skipped.
 * @param {string} path
 * @returns {{ passed: number, failed: number, skipped: number, skippedByReason: Map<string, number> }}
 */
export function readReport(path) {
  const skippedByReason = new Map();
  if (!existsSync(path)) return { passed: 0, failed: 0, skipped: 0, skippedByReason };
  const report = JSON.parse(readFileSync(path, "utf8"));
  const brokenFiles = report.testResults.filter(
    (file) => file.status === "failed" && !file.assertionResults.some((test) => test.status === "failed"),
  );
  for (const { meta } of report.testResults.flatMap((file) => file.assertionResults)) {
    if (meta?.missing === undefined) continue;
    const reason = meta.missing.replace(/\s+/g, " ").trim();
    skippedByReason.set(reason, (skippedByReason.get(reason) ?? 0) + 1);
  }
  return {
    passed: report.numPassedTests,
    failed: report.numFailedTests + brokenFiles.length,
    skipped: report.numPendingTests + report.numTodoTests,
    skippedByReason,
  };
}

/**
 * Returns one line that says which tests were skipped, and how to run them.
 * @param {Map<string, number>} skippedByReason
 * @returns {string}
 */
export function skippedLine(skippedByReason) {
  const groups = [...skippedByReason]
    .sort(([, first], [, second]) => second - first)
    .map(([reason, count]) => `${count} ${count === 1 ? "test" : "tests"} (${reason})`);
  return (
    `Skipped: ${groups.join(", ")}. To run them, repeat this command as root on Debian ` +
    "(in a container: --privileged), and let it install its packages."
  );
}
