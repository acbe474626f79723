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

/** Replaces the tables that are marked for these flags with the output's first tables, in order. */
export function withRecordedTables(page, flags, output) {
  const printed = output.match(TABLE) ?? [];
  const wanted = countMarkedTables(page, flags);
  if (printed.length < wanted)
    throw new Failure(`The page has ${wanted} tables, but the run printed ${printed.length}.`);
  return page.replace(MARKED_TABLE, (table, mark) => (isMarkFor(mark, flags) ? printed.shift() : table));
}
