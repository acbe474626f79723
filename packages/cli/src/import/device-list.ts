/** Reads a list of new devices: a CSV file (RFC 4180) as spreadsheets save it, or one name on each line. Pure. */

import { readName } from "@arctic/core/access";
import { CsvError, parse } from "csv-parse/sync";
import type { DeviceFlags } from "../devices/flags.ts";
import { usageFailure } from "../host/failure.ts";
import { checkCount, failureAt } from "./failure-at.ts";

export interface DeviceRow {
  readonly line: number;
  readonly name: string;
  /** The row's other cells, as the flags of `arctic devices add`. */
  readonly flags: DeviceFlags;
}

/** The headings of each column, without spaces and punctuation. */
const HEADINGS = {
  name: ["name", "names", "device", "devicename"],
  peer: ["peer", "gateway"],
  group: ["group", "groups"],
  expires: ["expires", "expiresat", "expiry"],
  description: ["description", "note", "notes", "comment"],
  "public-key": ["publickey"],
  address: ["address"],
  network: ["network", "networks"],
};
type Column = keyof typeof HEADINGS;
const COLUMNS = Object.keys(HEADINGS) as Column[];

const SEPARATORS = [",", ";", "\t", "|"];
const MAX_TITLE_LINES = 50;
const MAX_LINE_CHARS = 4_096;

/** Throws a Failure that names the first line that it refuses. */
export function readDeviceList(text: string): DeviceRow[] {
  const lines = text.split("\n").map((line) => (/^[\s,;|]*$|^\s*#|^"?sep=.{1,2}$/i.test(line) ? "" : line));
  const long = lines.findIndex(({ length }) => length > MAX_LINE_CHARS);
  if (long >= 0) throw failureAt(long + 1, `the line has more than ${MAX_LINE_CHARS} characters`);
  const header = headerOf(lines);
  const skipped = header?.at ?? titleLength(lines);
  const records = recordsOf(lines.fill("", 0, skipped).join("\n"), header?.separator ?? SEPARATORS);
  const columns = header === undefined ? (["name"] as const) : columnsOf(records.shift() as CsvRecord);
  checkCount(records.length);
  if (records.length === 0) throw usageFailure("the file lists no devices.", "Write one name on each line.");
  const lineByName = new Map<string, number>();
  return records.map(({ line, cells }) => {
    if (cells.some((cell, at) => cell !== "" && columns[at] === undefined))
      throw failureAt(line, "a cell has no heading: begin the list with a row such as name,group,expires");
    const filled = cells.flatMap((cell, at) => (cell === "" ? [] : [[columns[at], cell]]));
    const { name: given = "", group, ...flags }: Partial<Record<Column, string>> = Object.fromEntries(filled);
    const name = readName(given);
    if (!name.ok) throw failureAt(line, `the device's name ${given === "" ? "is missing" : name.problem}`);
    if (lineByName.has(name.value))
      throw failureAt(line, `${name.value} is also in line ${lineByName.get(name.value)}`);
    lineByName.set(name.value, line);
    return { line, name: name.value, flags: { ...flags, ...(group && { group: [group] }) } };
  });
}

function columnOf(heading: string): Column | undefined {
  const word = heading.toLowerCase().replace(/[^\p{L}\d]/gu, "");
  return COLUMNS.find((column) => HEADINGS[column].includes(word));
}

/** Finds the row and the separator that yield the most known headings, including the name's. */
function headerOf(lines: readonly string[]): { at: number; separator: string } | undefined {
  const candidates = lines.slice(0, MAX_TITLE_LINES).flatMap((line, at) =>
    SEPARATORS.map((separator) => {
      const columns = line.split(separator).map(columnOf);
      return { at, separator, width: columns.length, known: columns.filter(Boolean) };
    }),
  );
  return candidates
    .filter(({ known }) => known.includes("name"))
    .sort((a, b) => b.known.length - a.known.length || b.width - a.width)[0];
}

/** In a list without headings, a first line is a title if it has several words or ends in a colon, and an empty line follows. */
function titleLength(lines: readonly string[]): number {
  const first = lines.findIndex((line) => line !== "");
  const isTitle =
    /\S +\S|:$/.test(lines[first]?.trim() ?? "") && lines[first + 1] === "" && lines.slice(first + 1).some(Boolean);
  return isTitle ? first + 1 : 0;
}

interface CsvRecord {
  readonly line: number;
  readonly cells: readonly string[];
}

function recordsOf(text: string, delimiter: string | string[]): CsvRecord[] {
  const records: CsvRecord[] = [];
  try {
    parse(text, {
      delimiter,
      record_delimiter: "\n",
      trim: delimiter !== "\t",
      relax_column_count: true,
      relax_quotes: true,
      skip_empty_lines: true,
      on_record: (given, { lines }) => {
        const cells = given.map((cell) => cell.trim());
        if (cells.some(Boolean)) records.push({ line: lines, cells });
        checkCount(records.length - 1);
        return null;
      },
    });
    return records;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const done = records.at(-1)?.line ?? 0;
    const next = text.split("\n").findIndex((line, at) => at >= done && line !== "");
    throw failureAt(next + 1, "a quotation mark is misplaced, or is not closed");
  }
}

/** Refuses an unknown heading, because a misspelt `expires` would create devices that never expire. */
function columnsOf({ line, cells }: CsvRecord): (Column | undefined)[] {
  const columns = cells.map(columnOf);
  const unknown = cells.find((cell, at) => cell !== "" && columns[at] === undefined);
  if (unknown !== undefined)
    throw failureAt(line, `the column "${unknown}" is unknown: remove it, or use one of ${COLUMNS.join(", ")}`);
  const twice = columns.find((column, at) => column !== undefined && columns.indexOf(column) < at);
  if (twice !== undefined) throw failureAt(line, `more than one column specifies ${twice}`);
  return columns;
}
