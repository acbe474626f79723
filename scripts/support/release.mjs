import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { root } from "./pinned-node.mjs";
import { step } from "./progress.mjs";
import { runOrFail } from "./run.mjs";

export const LAST_RELEASE = "5dbea9da";

/**
 * Tells the programs of this run where a release is. Builds the commit below build/releases once, unless `wanted` is the folder of a built
 * checkout.
 */
export async function useRelease(wanted = LAST_RELEASE) {
  const isBuilt = wanted !== "" && existsSync(join(wanted, "packages/agent/dist/main.js"));
  process.env.ARCTIC_RELEASE_CHECKOUT = isBuilt ? resolve(wanted) : await builtCommit(wanted);
}

/** Builds a commit below build/releases once, and returns its folder. */
export async function builtCommit(wanted) {
  const commit = (await runOrFail("git", ["rev-parse", "--short=8", "--verify", `${wanted}^{commit}`])).trim();
  const folder = join(root, "build/releases", commit);
  if (!existsSync(`${folder}.built`)) await step(`build the release ${commit}`, () => build(commit, folder));
  return folder;
}

async function build(commit, folder) {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  await runOrFail("sh", ["-c", 'git archive "$1" | tar -x -C "$2"', "sh", commit, folder]);
  await runOrFail("npm", ["run", "build"], { cwd: folder });
  writeFileSync(`${folder}.built`, "");
}
