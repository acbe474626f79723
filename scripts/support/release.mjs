import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { root } from "./pinned-node.mjs";
import { step } from "./progress.mjs";
import { runOrFail } from "./run.mjs";

export const LAST_RELEASE = "82648dde";

/**
 * Takes `--from COMMIT` out of the arguments, and builds that commit, or the last release, below build/releases once.
 * `--from FOLDER` names a checkout that is built already.
 */
export async function withBuiltRelease(args) {
  const at = args.indexOf("--from");
  const wanted = at < 0 ? LAST_RELEASE : (args[at + 1] ?? "");
  const isBuilt = wanted !== "" && existsSync(join(wanted, "packages/agent/dist/main.js"));
  process.env.ARCTIC_RELEASE_CHECKOUT = isBuilt ? resolve(wanted) : await builtCommit(wanted);
  return at < 0 ? args : args.toSpliced(at, 2);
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
