/** Writes the tables that a benchmark has printed into its page. */
import { Failure } from "./progress.mjs";

const MARKED_TABLE = /(?<=<!-- recorded(.*?) -->\n\n)(?:\|.*\n)+/g;
const TABLE = /^(?:\|.*\n)+/gm;

/** A mark names the flags of its run, as in `<!-- recorded --part lan -->`. A word in capitals stands for any value. */
function isMarkFor(mark, flags) {
  const words = mark.split(" ").filter((word) => word !== "");
  return words.length === flags.length && words.every((word, at) => word === flags[at] || /^[A-Z]+$/.test(word));
}

/** The number of the page's tables that a run with these flags fills. */
export function countMarkedTables(page, flags) {
  return [...page.matchAll(MARKED_TABLE)].filter(([, mark]) => isMarkFor(mark, flags)).length;
}

const headOf = (table) => table.slice(0, table.indexOf("\n")).replaceAll(" ", "");

/** Replaces each table that is marked for these flags with the next printed table that has its head, or else the next. */
export function withRecordedTables(page, flags, output) {
  const printed = output.match(TABLE) ?? [];
  return page.replace(MARKED_TABLE, (table, mark) => {
    if (!isMarkFor(mark, flags)) return table;
    if (printed.length === 0) throw new Failure("The run has printed too few tables, so its page is unchanged.");
    const same = printed.findIndex((one) => headOf(one) === headOf(table));
    return printed.splice(0, Math.max(same, 0) + 1).at(-1);
  });
}
