import { readFileSync } from "node:fs";
import type { Arctic } from "./cluster.ts";
import { keepBusy, openDashboard } from "./dashboard.ts";
import type { Running } from "./host/processes.ts";
import type { World } from "./host/world.ts";
import { logPath, type Run } from "./run.ts";
import { settledStatus } from "./state.ts";
import type { Checks } from "./view/result.ts";

const suggestions = [
  "status",
  "networks list",
  "access list",
  "access check 10.71.1.10 10.71.3.10 tcp/5432",
  "services get own-address",
  "compose export",
];

/** Prints the results after the checks: a table, the cluster's status, and which checks failed. */
export async function printSummary(run: Run, checks: Checks, arctic: Arctic | undefined): Promise<void> {
  const { screen } = run;
  if (checks.all.some(({ amount }) => amount !== undefined)) {
    screen.heading("Traffic by engine");
    screen.line(checks.table());
  }
  if (arctic !== undefined) {
    // The last checks have changed the gateways' reports. If the cluster does not settle, its status says why.
    const currentStatus = async () => (await arctic.finish("cluster", "status")).stdout;
    const status = await settledStatus(arctic, 60_000).catch(currentStatus);
    if (status !== "") {
      screen.heading("arctic cluster status");
      screen.line(status.trimEnd());
    }
  }
  const failed = checks.all.filter(({ ok }) => !ok);
  screen.line(
    failed.length === 0
      ? `\n${checks.all.length} checks passed.`
      : `\nFailed: ${failed.map(({ name }) => name).join("; ")}`,
  );
}

/** Prints the last lines of the logs of failed checks, since the end of the run removes the logs. */
export function printLogs(run: Run, checks: Checks): void {
  const names = new Set(checks.all.filter(({ ok }) => !ok).flatMap(({ logs = [] }) => logs));
  for (const name of names) {
    run.screen.heading(`last lines of the log of ${name}`);
    run.screen.line(lastLines(logPath(run, name), 20));
  }
}

function lastLines(path: string, count: number): string {
  try {
    return readFileSync(path, "utf8").trimEnd().split("\n").slice(-count).join("\n");
  } catch {
    return "(no log)";
  }
}

/** Resolves when the run is aborted. Until then, reports processes that exit unexpectedly. */
export async function stayUp(
  run: Run,
  checks: Checks,
  arctic?: Arctic,
  world?: World,
  skipped?: string,
): Promise<void> {
  const { screen } = run;
  if (!checks.ok) screen.line(`The logs are in ${run.directory}/logs`);
  if (arctic !== undefined) {
    screen.heading("Try next");
    const script = arctic.writeScript();
    for (const args of suggestions) screen.line(`  ${script} ${args}`);
  }
  if (arctic !== undefined && world !== undefined && checks.ok) {
    const link = await openDashboard(run, arctic, world);
    screen.heading("The dashboard");
    screen.line(`  ${link}`);
    screen.line("  The link works once, within 5 minutes. Your browser warns about the agent's own certificate.");
    void keepBusy(run, world);
  }
  screen.line("\nRunning until Ctrl-C.");
  if (skipped !== undefined) screen.line(skipped);
  const reported = new Set<Running>();
  const watch = setInterval(() => {
    for (const one of run.processes.filter((process) => process.hasEnded() && !reported.has(process))) {
      reported.add(one);
      screen.line(`${screen.mark(false)} ${one.name} exited unexpectedly: see ${one.logPath}`);
    }
  }, 1_000);
  await new Promise<void>((resolve) => {
    run.signal.addEventListener("abort", () => resolve(), { once: true });
    if (run.signal.aborted) resolve();
  });
  clearInterval(watch);
}
