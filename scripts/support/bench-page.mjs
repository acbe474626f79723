/** Reads the recorded tables of a benchmark's page, and replaces them with the tables that a run has printed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./pinned-node.mjs";
import { Failure } from "./progress.mjs";

/**
 * A mark names the version and the flags of its table's run, as in `<!-- recorded with 0.7: --part lan -->`. A word in
 * capitals stands for any value.
 */
const MARKED_TABLE = /<!-- recorded with (?<version>[\d.]+):?(?<flags>.*?) -->\n\n(?<table>(?:\|.*\n)+)/g;
const TABLE = /^(?:\|.*\n)+/gm;

/** Returns the version that a new mark names: this checkout's, without the patch level. */
export function measuredVersion() {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  return version.split(".").slice(0, 2).join(".");
}

/** Returns a page's recorded tables. Each row has its cells by column. */
export function recordedTables(page) {
  return [...page.matchAll(MARKED_TABLE)].map(({ groups }) => {
    const [head, , ...body] = groups.table.trim().split("\n").map(cellsOf);
    const rows = body.map((cells) => new Map(head.map((column, at) => [column, cells[at] ?? ""])));
    return { version: groups.version, rows };
  });
}

/** The number of the page's tables that a run with these flags fills. */
export function countMarkedTables(page, flags) {
  return [...page.matchAll(MARKED_TABLE)].filter(({ groups }) => isMarkFor(groups.flags, flags)).length;
}

/** Replaces each table that is marked for these flags with the printed table that has the same columns, or most of them. */
export function withRecordedTables(page, flags, output, version) {
  const printed = output.match(TABLE) ?? [];
  return page.replace(MARKED_TABLE, (whole, _version, markedFlags, table) => {
    if (!isMarkFor(markedFlags, flags)) return whole;
    const head = headOf(table);
    const differencesOf = (one) =>
      headOf(one).length + head.length - 2 * headOf(one).filter((cell) => head.includes(cell)).length;
    const candidates = printed.filter((one) => headOf(one)[0] === head[0]);
    const [closest] = candidates.sort((a, b) => differencesOf(a) - differencesOf(b));
    if (closest === undefined) throw new Failure(`The run printed no table "${head[0]}", so its page is unchanged.`);
    printed.splice(printed.indexOf(closest), 1);
    return `<!-- recorded with ${version}${markedFlags === "" ? "" : ":"}${markedFlags} -->\n\n${closest}`;
  });
}

function isMarkFor(markedFlags, flags) {
  const words = markedFlags.split(" ").filter((word) => word !== "");
  return words.length === flags.length && words.every((word, at) => word === flags[at] || /^[A-Z]+$/.test(word));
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
