import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { note } from "./progress.mjs";
import { capture } from "./run.mjs";

/** Sets the environment for tests of the built programs. Their temporary files go below one folder, which is removed afterwards. */
export async function withTestFolder(work) {
  const folder = mkdtempSync(join(tmpdir(), "arctic-test-"));
  process.env.TMPDIR = folder;
  process.env.ARCTIC_TEST_BUILT = "1";
  // Prefer the programs that the set-up has installed. A version manager's python3 also takes several times as long to start.
  process.env.PATH = ["/usr/bin", process.env.PATH].join(delimiter);
  // Some programs run as another user, who must be able to reach a folder in here.
  chmodSync(folder, 0o711);
  // Share a compile cache, because the tests start the same programs hundreds of times, as several users.
  process.env.NODE_COMPILE_CACHE = join(folder, "code");
  mkdirSync(process.env.NODE_COMPILE_CACHE);
  chmodSync(process.env.NODE_COMPILE_CACHE, 0o1777);
  try {
    return await work(folder);
  } finally {
    await removeLeftoverHosts(folder);
    await rm(folder, { recursive: true, force: true, maxRetries: 3 }).catch((cause) =>
      note(`${folder} stays: ${cause.message}`),
    );
  }
}

/**
 * Removes the emulated hosts of tests that were interrupted before their own clean-up. Testkit gives each group of hosts
 * a folder in `testFolder`, and lists their namespaces in that folder's file `namespaces`.
 */
async function removeLeftoverHosts(testFolder) {
  // An old Node cannot load TypeScript, and must first get the set-up's message about its version.
  const { processesIn } = await import("../../testkit/src/hosts/namespaces.ts");
  const lists = readdirSync(testFolder).map((entry) => join(testFolder, entry, "namespaces"));
  const names = lists.filter(existsSync).flatMap((list) => wordsOf(readFileSync(list, "utf8")));
  for (const name of names) {
    // A data plane's workers run in a namespace without a name.
    for (const pid of (await processesIn(name)).flatMap(withDescendants)) killIfThere(Number(pid));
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
