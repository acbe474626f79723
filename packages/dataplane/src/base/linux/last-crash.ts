/** Keeps the cause of a program's last crash in its state folder, because its recent log ends with its memory. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import type { RecentLines } from "./log.ts";

const CRASH_FILE = "last-crash.txt";
/** Exists while the program runs, and has the time of its start. */
const RUNNING_FILE = "running-since";
const LOG_LINES = 30;

/** Records this process's crash, if there is one. Call it once the process is the only user of the folder. */
export function recordCrashes(folder: string, log: RecentLines, hideSecrets = (text: string): string => text): void {
  const record = (text: string): void => writeQuietly(join(folder, CRASH_FILE), hideSecrets(text));
  const running = join(folder, RUNNING_FILE);
  const since = readQuietly(running);
  if (since !== undefined)
    record(
      `Noticed at ${new Date().toISOString()}: the process that ran since ${since} ended without a message. It was killed, ` +
        "for example for lack of memory or by the watchdog, or the power failed. The system's journal may name the cause.\n",
    );
  writeQuietly(running, new Date().toISOString());
  process.on("uncaughtExceptionMonitor", (error) => {
    const lines = log.text.split("\n").slice(-LOG_LINES).join("\n");
    const cause = error instanceof Error ? error.stack : inspect(error);
    record(`Crashed at ${new Date().toISOString()}: ${cause}\n\nThe log before the crash:\n${lines}`);
  });
  process.on("exit", () => {
    try {
      rmSync(running, { force: true });
    } catch {
      // The disk has failed. The next start then reports an end without a message.
    }
  });
}

/** Undefined if the program has never crashed. */
export function lastCrashIn(folder: string): string | undefined {
  return readQuietly(join(folder, CRASH_FILE));
}

function readQuietly(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}

function writeQuietly(path: string, text: string): void {
  try {
    writeFileSync(path, text, { mode: 0o600 });
  } catch {
    // A full disk must neither stop the program nor hide its original error.
  }
}
