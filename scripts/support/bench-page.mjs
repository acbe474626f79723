/** Reads the recorded tables of a benchmark's page, and replaces them with the tables that a run has printed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./pinned-node.mjs";
import { Failure } from "./progress.mjs";
import { runOrFail } from "./run.mjs";

/** A mark names the code and the flags of its table's run, as in `<!-- recorded with 0.8 at 1a2b3c4d: --bursts 2 -->`. */
const MARKED_TABLE =
  /<!-- recorded with (?<version>[\d.]+) at (?<commit>\w+)(?:: (?<flags>.*?))? -->\n\n(?<table>(?:\|.*\n)+)/g;
const TABLE = /^(?:\|.*\n)+/gm;
const PRODUCT_CODE = ["packages/*/src/*", "packages/*/package.json", "package-lock.json"];

/** Returns the version that a new mark names: this checkout's, without the patch level. */
export function measuredVersion() {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  return version.split(".").slice(0, 2).join(".");
}

/** Returns the last commit that has changed the product's code. Throws if that code has uncommitted changes. */
export async function measuredCommit() {
  const git = async (...args) => (await runOrFail("git", [...args, "--", ...PRODUCT_CODE])).trim();
  const changed = await git("status", "--porcelain");
  if (changed !== "") throw new Failure(`A recorded figure names its commit. Commit these files first:\n${changed}`);
  return git("log", "-1", "--abbrev=8", "--format=%h");
}

/** Returns a page's recorded tables. Each row has its cells by column. */
export function recordedTables(page) {
  return [...page.matchAll(MARKED_TABLE)].map(({ groups }) => {
    const [head, , ...body] = groups.table.trim().split("\n").map(cellsOf);
    const rows = body.map((cells) => new Map(head.map((column, at) => [column, cells[at] ?? ""])));
    return { version: groups.version, commit: groups.commit, rows };
  });
}

/** Returns the flags of each run that fills a table of the page. */
export function markedRuns(page) {
  return [...new Set([...page.matchAll(MARKED_TABLE)].map(({ groups }) => groups.flags ?? ""))];
}

/** Replaces each table that is marked for these flags with the printed table that has the same columns, or most of them. */
export function withRecordedTables(page, flags, output, { version, commit }) {
  const printed = output.match(TABLE) ?? [];
  return page.replace(MARKED_TABLE, (whole, _version, _commit, markedFlags = "", table) => {
    if (markedFlags !== flags.join(" ")) return whole;
    const head = headOf(table);
    const differencesOf = (one) =>
      headOf(one).length + head.length - 2 * headOf(one).filter((cell) => head.includes(cell)).length;
    const candidates = printed.filter((one) => headOf(one)[0] === head[0]);
    const [closest] = candidates.sort((a, b) => differencesOf(a) - differencesOf(b));
    if (closest === undefined) throw new Failure(`The run printed no table "${head[0]}", so its page is unchanged.`);
    printed.splice(printed.indexOf(closest), 1);
    return `<!-- recorded with ${version} at ${commit}${markedFlags && `: ${markedFlags}`} -->\n\n${closest}`;
  });
}

function headOf(table) {
  return cellsOf(table.slice(0, table.indexOf("\n")));
}

function cellsOf(line) {
  return line
    .split("|")
    .slice(1, -1)
    .map((cell) => cell.trim());
}
