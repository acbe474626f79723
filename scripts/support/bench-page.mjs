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

const headOf = (table) => table.slice(0, table.indexOf("\n")).replaceAll(" ", "").split("|").slice(1, -1);

/** Replaces each table that is marked for these flags with the printed table that has the same columns, or most of them. */
export function withRecordedTables(page, flags, output) {
  const printed = output.match(TABLE) ?? [];
  return page.replace(MARKED_TABLE, (table, mark) => {
    if (!isMarkFor(mark, flags)) return table;
    const head = headOf(table);
    const differencesOf = (one) =>
      headOf(one).length + head.length - 2 * headOf(one).filter((cell) => head.includes(cell)).length;
    const candidates = printed.filter((one) => headOf(one)[0] === head[0]);
    const [closest] = candidates.sort((a, b) => differencesOf(a) - differencesOf(b));
    if (closest === undefined) throw new Failure(`The run printed no table "${head[0]}", so its page is unchanged.`);
    return printed.splice(printed.indexOf(closest), 1)[0];
  });
}
