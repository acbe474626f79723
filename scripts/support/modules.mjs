import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./pinned-node.mjs";
import { Failure, step } from "./progress.mjs";
import { runOrFail } from "./run.mjs";

/**
 * Installs the dependencies of the lock file if node_modules differs from it. Runs no install scripts and never writes
 * the lock file.
 *
 * It runs `npm install --no-save`, because `npm ci` refuses a lock file without the optional packages of other
 * platforms, which some registry mirrors lack. npm checks the hashes in both cases. This function then compares the
 * installed versions with the lock file.
 */
export async function ensureModules() {
  if (differenceFromLock() === undefined) return;
  await step("dependencies from the lock file", async () => {
    const flags = ["--no-save", "--ignore-scripts", "--include=dev", "--include=optional"];
    const silence = ["--no-audit", "--no-fund", "--loglevel=error"];
    const npm = process.env.npm_execpath;
    if (npm?.endsWith(".js")) await runOrFail(process.execPath, [npm, "install", ...flags, ...silence]);
    else await runOrFail("npm", ["install", ...flags, ...silence]);
    const difference = differenceFromLock();
    if (difference !== undefined) {
      throw new Failure(
        `node_modules does not match package-lock.json: ${difference}. ` +
          "If package.json was changed, run npm install and commit both; otherwise remove node_modules and start again.",
      );
    }
  });
}

/**
 * Returns the first difference between node_modules and the lock file. It reads node_modules/.package-lock.json, which
 * npm writes at the end of an installation.
 */
function differenceFromLock() {
  const wanted = packagesOf("package-lock.json");
  const present = packagesOf("node_modules/.package-lock.json");
  for (const [path, { version, integrity, link }] of Object.entries(present)) {
    if (!existsSync(join(root, path))) return `${path} is gone`;
    // A workspace of this repository.
    if (link) continue;
    if (wanted[path] === undefined) return `${path} is not in it`;
    if (wanted[path].version !== version || wanted[path].integrity !== integrity) return `${path} is ${version}`;
  }
  const absent = Object.keys(wanted).find((path) => isNeeded(path, wanted[path]) && present[path] === undefined);
  return absent === undefined ? undefined : `${absent} is missing`;
}

/** False for optional packages, which may be for other platforms, and for the repository itself. */
function isNeeded(path, { optional, peer }) {
  return path !== "" && !optional && !peer;
}

function packagesOf(path) {
  try {
    return JSON.parse(readFileSync(join(root, path), "utf8")).packages ?? {};
  } catch {
    return {};
  }
}
