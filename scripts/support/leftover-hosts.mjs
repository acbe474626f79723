import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { capture } from "./run.mjs";

/**
 * Removes the emulated hosts of tests that were interrupted before their own clean-up. Testkit gives each group of hosts
 * a folder in `testFolder`, and lists their namespaces in that folder's file `namespaces`.
 */
export async function removeLeftoverHosts(testFolder) {
  const lists = readdirSync(testFolder).map((entry) => join(testFolder, entry, "namespaces"));
  const names = lists.filter(existsSync).flatMap((list) => wordsOf(readFileSync(list, "utf8")));
  for (const name of names) {
    const { code, output } = await capture("ip", ["netns", "pids", name]);
    if (code !== 0) continue;
    // A data plane's workers run in a namespace without a name.
    for (const pid of wordsOf(output).flatMap(withDescendants)) killIfThere(Number(pid));
    await capture("ip", ["netns", "delete", name]);
  }
}

const wordsOf = (text) => text.split(/\s+/).filter(Boolean);

function withDescendants(pid) {
  try {
    return [pid, ...wordsOf(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")).flatMap(withDescendants)];
  } catch {
    return [pid];
  }
}

function killIfThere(pid) {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}
