import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "./pinned-node.mjs";

const GENERATED = new Set([".git", "build", "dist", "node_modules", "var"]);

/** A file or a folder beyond these sizes may have a second subject. */
const LARGE = { lines: 400, files: 15 };

/**
 * Lists the long source files and the source folders with many files, the largest first. The list is a hint for a
 * reader, and fails no check.
 * @returns {string}
 */
export function sizeReport() {
  const folders = sourceFolders();
  const lines = folders.flatMap(({ files }) => files).map((path) => ({ path, count: linesOf(path) }));
  const files = folders.map(({ folder, files }) => ({ path: folder, count: files.length }));
  return [
    ...sizeSection(`Source files with more than ${LARGE.lines} lines`, lines, LARGE.lines),
    ...sizeSection(`Source folders with more than ${LARGE.files} files`, files, LARGE.files),
  ].join("");
}

function sizeSection(title, sizes, threshold) {
  const large = sizes.filter(({ count }) => count > threshold).sort((a, b) => b.count - a.count);
  if (large.length === 0) return [];
  const rows = large.map(({ path, count }) => `${String(count).padStart(6)}  ${path}\n`);
  return [`${title} (split them only if they have two subjects):\n`, ...rows];
}

function linesOf(path) {
  return readFileSync(join(root, path), "utf8").split("\n").length - 1;
}

/**
 * Finds source folders that import each other, directly or indirectly. A per-file rule cannot detect these cycles.
 * @returns {string | undefined} the text of the failure
 */
export function folderCycles() {
  const importsByFolder = new Map(
    sourceFolders().map(({ folder, files }) => [folder, files.flatMap(foldersImportedBy)]),
  );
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

function sourceFolders() {
  return codeFolders("packages").filter(({ folder }) => /^packages\/[^/]+\/src/.test(folder));
}

/** Lists a folder and all folders below it, each with its code files. Paths are relative to the checkout. */
function codeFolders(folder) {
  const entries = readdirSync(join(root, folder), { withFileTypes: true }).filter(({ name }) => !GENERATED.has(name));
  const files = entries.filter(({ name }) => /\.(tsx?|mjs|py)$/.test(name)).map(({ name }) => join(folder, name));
  const below = entries.filter((entry) => entry.isDirectory()).flatMap(({ name }) => codeFolders(join(folder, name)));
  return [{ folder, files }, ...below];
}
