import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "./pinned-node.mjs";

/** Checks of the folders. Each returns undefined, or the text of its failure. */

const MOST_FILES = 15;
/** oclif derives the name of each command from its path, so this folder cannot be split. */
const COMMANDS = "packages/cli/src/commands";
const GENERATED = new Set([".git", "build", "dist", "node_modules", "var"]);

export function oversizedFolders() {
  const found = codeFolders(".").filter(({ folder, files }) => files.length > MOST_FILES && folder !== COMMANDS);
  if (found.length === 0) return undefined;
  return `split these by subject:\n${found.map(({ folder, files }) => `${folder}: ${files.length} files`).join("\n")}`;
}

/** Finds source folders that import each other, directly or indirectly. A per-file rule cannot detect these cycles. */
export function folderCycles() {
  const folders = codeFolders("packages").filter(({ folder }) => /^packages\/[^/]+\/src/.test(folder));
  const importsByFolder = new Map(folders.map(({ folder, files }) => [folder, files.flatMap(foldersImportedBy)]));
  const found = [...importsByFolder.keys()].filter((start) => {
    const reached = new Set(importsByFolder.get(start));
    for (const folder of reached) for (const next of importsByFolder.get(folder) ?? []) reached.add(next);
    return reached.has(start);
  });
  return found.length === 0 ? undefined : `these import each other; move the shared part down:\n${found.join("\n")}`;
}

function foldersImportedBy(file) {
  const imports = [...readFileSync(join(root, file), "utf8").matchAll(/ from "(\.[^"]+)";/g)];
  return imports.map(([, path]) => dirname(join(dirname(file), path))).filter((folder) => folder !== dirname(file));
}

/** Lists a folder and all folders below it, each with its code files. Paths are relative to the checkout. */
function codeFolders(folder) {
  const entries = readdirSync(join(root, folder), { withFileTypes: true }).filter(({ name }) => !GENERATED.has(name));
  const files = entries.filter(({ name }) => /\.(tsx?|mjs|py)$/.test(name)).map(({ name }) => join(folder, name));
  const below = entries.filter((entry) => entry.isDirectory()).flatMap(({ name }) => codeFolders(join(folder, name)));
  return [{ folder, files }, ...below];
}
