import { runControlPlane } from "./control-plane.ts";
import { mayCreateNamespaces, missingCapabilities } from "./host/capabilities.ts";
import { type Lock, takeLock } from "./host/lock.ts";
import {
  canUseUserNamespace,
  ownUserNamespace,
  restartInUserNamespace,
  visibleDirectory,
} from "./host/user-namespace.ts";
import { missingForLines } from "./lines/line.ts";
import { type Options, readOptions } from "./options.ts";
import { closeRun, openRun, type Run, removeLeftovers } from "./run.ts";
import { type Outcome, runWithTraffic } from "./steps.ts";
import { printLogs, printSummary, stayUp } from "./summary.ts";
import type { Result } from "./view/result.ts";
import { Screen } from "./view/screen.ts";

/**
 * `npm start`. Exit codes: 0 if every check passed, 1 if one failed or the run could not start, 2 for wrong usage, 130
 * if the run was interrupted before the end of the checks.
 */
async function main(options: Options): Promise<number> {
  const screen = new Screen(options.json ? process.stderr : process.stdout);
  if (process.platform !== "linux") {
    screen.line("The quickstart needs Linux: run it in a virtual machine or a container.");
    return 1;
  }
  const mustRestart =
    !options.controlPlane && ownUserNamespace() === undefined && !mayCreateNamespaces() && canUseUserNamespace();
  const directory = mustRestart ? visibleDirectory(options.runDirectory) : options.runDirectory;
  const lock = await takeLock(directory);
  if ("heldBy" in lock) {
    screen.line(`Another quickstart is running (pid ${lock.heldBy}, ${directory}): end it with Ctrl-C first.`);
    return 1;
  }
  try {
    if (mustRestart) {
      // Clean up now, because the new user namespace may not inspect the processes of an earlier user namespace.
      await removeLeftovers(directory, screen);
      restartInUserNamespace(directory);
    }
    return await runOnce(options, screen, lock, endOfRun(screen, lock));
  } finally {
    lock.release();
  }
}

async function runOnce(options: Options, screen: Screen, lock: Lock, end: AbortSignal): Promise<number> {
  const missing = missingForTraffic(options);
  const skipped = skippedLine(options, missing);
  const run = await openRun(options.runDirectory, screen, end);
  try {
    const { checks, arctic, world }: Outcome =
      missing.length === 0 ? await runWithTraffic(run, options) : await withoutTraffic(run, missing);
    if (end.aborted) return 130;
    const result: Result = {
      run_id: run.id,
      ok: checks.ok,
      mode: missing.length === 0 ? "traffic" : "control-plane",
      missing,
      checks: checks.all,
    };
    await printSummary(run, checks, arctic);
    if (options.json) process.stdout.write(`${JSON.stringify(result)}\n`);
    if (options.once && !checks.ok) printLogs(run, checks);
    if (!options.once && !end.aborted) await stayUp(run, checks, arctic, world, skipped);
    return checks.ok ? 0 : 1;
  } catch (error) {
    if (end.aborted) return 130;
    throw error;
  } finally {
    lock.stopping();
    await screen.step("removed everything", async () => {
      await closeRun(run);
      return undefined;
    });
    if (skipped !== undefined) screen.line(skipped);
  }
}

/**
 * Returns a signal that aborts at the first SIGINT, SIGTERM, SIGHUP or uncaught error. Further signals and errors do
 * not interrupt the clean-up.
 */
function endOfRun(screen: Screen, lock: Lock): AbortSignal {
  const controller = new AbortController();
  const end = (reason: string) => {
    if (controller.signal.aborted) return screen.line("Still cleaning up; this takes a few seconds.");
    lock.stopping();
    screen.line(`\n${reason}: cleaning up.`);
    controller.abort();
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => end(signal));
  process.on("uncaughtException", (error) => {
    process.exitCode = 1;
    end(error.stack ?? error.message);
  });
  return controller.signal;
}

function missingForTraffic({ controlPlane }: Options): string[] {
  if (controlPlane) return ["--control-plane was given"];
  if (process.getuid?.() !== 0) return ["not root, and unprivileged user namespaces are not available"];
  return [...new Set(missingCapabilities().map(({ reason }) => reason))];
}

/** Returns one line that says which steps this host cannot run, and how to run them. Undefined if it can run all. */
function skippedLine({ controlPlane, quick }: Options, missing: readonly string[]): string | undefined {
  if (controlPlane) return undefined;
  const advice = "To see everything, run npm start as root on Debian (in a container: --privileged).";
  if (missing.length > 0) return `Skipped: all traffic (${missing.join("; ")}). ${advice}`;
  const reason = quick ? undefined : missingForLines();
  return reason === undefined ? undefined : `Skipped: the distant sites and the two uplinks (${reason}). ${advice}`;
}

async function withoutTraffic(run: Run, missing: readonly string[]) {
  run.screen.line("This run shows no traffic, for these reasons:");
  for (const problem of missing) run.screen.line(`  - ${problem}`);
  run.screen.line("It runs only the control plane: three agents on loopback, without data planes.\n");
  return runControlPlane(run);
}

const code = await main(readOptions());
process.exitCode = process.exitCode === undefined ? code : process.exitCode || code;
