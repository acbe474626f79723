import { readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { root } from "./pinned-node.mjs";
import { capture } from "./run.mjs";

const lockFile = join(root, "package-lock.json");

/** Repository checks that no existing tool provides. Each resolves to undefined, or to the text of its failure. */

/** Finds paths of this machine in files that git tracks. They mean nothing on another machine. */
export async function pathsOfThisMachine() {
  const { code, output } = await capture("git", ["-c", `safe.directory=${root}`, "ls-files", "-z"]);
  if (code !== 0) return `git could not list the tracked files: ${output}`;
  const paths = machinePaths();
  if (paths.length === 0) return undefined;
  const pattern = new RegExp(`(?<![\\w./-])(?:${paths.map(RegExp.escape).join("|")})(?![\\w.-])`);
  const found = output.split("\0").filter((path) => path !== "" && pattern.test(textOf(path)));
  return found.length === 0
    ? undefined
    : `${found.join("\n")}\ncontain ${paths.join(" or ")}: write a path relative to the checkout`;
}

/** This machine's paths, except for single-segment paths such as /src or /root, which a text may contain on purpose. */
function machinePaths() {
  return [root, homedir()].filter((path) => path.split("/").length > 2);
}

/** The file's text. Empty if the file is missing from the work tree or is not text. */
function textOf(path) {
  try {
    const bytes = readFileSync(join(root, path));
    return bytes.includes(0) ? "" : bytes.toString("utf8");
  } catch {
    return "";
  }
}

/**
 * Finds registry addresses in the lock file. It pins packages by hash, and an address would tie every installation to
 * one registry.
 */
export async function resolvedAddresses() {
  const found = readFileSync(lockFile, "utf8")
    .split("\n")
    .flatMap((line, index) => (/"resolved"|[a-z]:\/\//i.test(line) ? [`${index + 1}: ${line.trim()}`] : []));
  return found.length === 0
    ? undefined
    : `package-lock.json contains addresses; remove them: npm run lock\n${found.join("\n")}`;
}

/** Removes addresses, funding notes and workspace links from the lock file. Returns true if there were any. */
export function removeAddresses() {
  const text = readFileSync(lockFile, "utf8");
  const lock = JSON.parse(text);
  const kept = Object.entries(lock.packages).filter(([, { link }]) => link !== true);
  lock.packages = Object.fromEntries(kept.map(([path, { resolved: _, funding: __, ...rest }]) => [path, rest]));
  const without = `${JSON.stringify(lock, null, 2)}\n`;
  if (without !== text) writeFileSync(lockFile, without);
  return without !== text;
}

/** The packages that the project's owner chose, each with the files that must import it. */
const REQUIRED_PACKAGES = {
  "@noble/ed25519": "packages/core/src",
  "@noble/hashes": "packages/core/src",
  ulid: "packages/core/src",
  ws: "packages/agent/src",
  zod: "packages/agent/src",
  "@oclif/core": "packages/cli/src",
  tsup: "packages/*/tsup.config.ts",
  vitest: "packages/*/test/*",
};

/** Finds required packages that no code imports. An import of types alone does not count. knip checks that imports are declared. */
export async function unusedRequiredPackages() {
  const unused = [];
  for (const [name, files] of Object.entries(REQUIRED_PACKAGES)) {
    const listed = await capture("git", ["-c", `safe.directory=${root}`, "ls-files", "-z", "--", files]);
    const valueImport = new RegExp(`^import (?!type )[^;]*? from "${RegExp.escape(name)}["/]`, "m");
    if (!listed.output.split("\0").some((path) => valueImport.test(textOf(path))))
      unused.push(`${name}: no file in ${files} imports it`);
  }
  return unused.length === 0 ? undefined : `do not replace these packages:\n${unused.join("\n")}`;
}
