/** Reads a list of new devices: a CSV file (RFC 4180) as spreadsheets save it, or one name on each line. Pure. */

import { shortNames } from "@arctic/controlplane";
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

export interface DeviceList {
  readonly rows: readonly DeviceRow[];
  /** Says which lines are not devices, or that the first line is a device. */
  readonly notes: readonly string[];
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

/** Other words that head a column of names. A device may have such a name too, so they only cause a question. */
const LIKELY_HEADING = new RegExp(
  `^(?=.)(${[
    "user|login|account|person|people|employee|staff|member|owner|colleague|id|e?mail|first|last|full|display|title|column\\d*|list",
    "device|host|computer|machine|pc|laptop|notebook|phone|client|peer|asset|hardware|equipment|endpoint|workstation",
    "benutzer|nutzer|mitarbeiter|ger.te?|rechner|spalte\\d*|nom|utilisateur|appareil|nombre|usuario|equipo|dispositivo",
    "nome|utente|naam|gebruiker|namn|navn|nazwa",
  ].join("|")})?(name|id|list)?s?$`,
);
const TOTAL = /^(total|totals|sum|count|summe|gesamt)$/;

const SEPARATORS = [",", ";", "\t", "|"];
const MAX_TITLE_LINES = 50;
const MAX_LINE_CHARS = 4_096;

/** Throws a Failure that names the line that it refuses. A line that may or may not be a device is refused. */
export function readDeviceList(text: string): DeviceList {
  const lines = text.split("\n").map((line) => (/^(""|[\s,;|])*$|^"?sep=.{1,2}$/i.test(line) ? "" : line));
  const long = lines.findIndex(({ length }) => length > MAX_LINE_CHARS);
  if (long >= 0) throw failureAt(long + 1, `the line has more than ${MAX_LINE_CHARS} characters`);
  const header = headerOf(lines);
  const records = recordsOf(lines.join("\n"), header?.separator ?? SEPARATORS);
  const { columns, body } = header === undefined ? plainTable(records) : headedTable(records, header.at + 1);
  checkCount(body.length);
  if (body.length === 0) throw usageFailure("the file lists no devices.", "Write one name on each line.");
  const rows = rowsOf(body, columns);
  const last = rows.at(-1) as DeviceRow;
  if (TOTAL.test(last.name))
    throw failureAt(last.line, `${last.name} may be a sum or a device: remove the row, or move it up`);
  const used = new Set(body.map(({ line }) => line)).add(header === undefined ? 0 : header.at + 1);
  const skipped = records.flatMap(({ line }) => (used.has(line) ? [] : `line ${line}`));
  const notes = [
    ...(skipped.length > 0 ? [`Skipped as a title or a comment: ${shortNames(skipped)}.`] : []),
    ...(header === undefined ? [`The list has no heading, so its first name is a device too: ${rows[0]?.name}.`] : []),
  ];
  return { rows, notes };
}

interface Table {
  readonly columns: readonly (Column | undefined)[];
  /** The records that are devices. */
  readonly body: readonly CsvRecord[];
}

/** The first line is a title if it has several words or ends in a colon, and an empty line follows. */
function plainTable(all: readonly CsvRecord[]): Table {
  const records = all.filter((record) => !isComment(record));
  const [top] = records;
  const isTitle = records.length > 1 && top?.isBeforeGap && /\S +\S|:$/.test(top.cells[0] ?? "");
  const body = records.slice(isTitle ? 1 : 0);
  const [first, ...others] = body;
  if (first !== undefined && filledCells(first).length > 1)
    throw failureAt(first.line, "no column has the heading name: begin the list with a row such as name,group,expires");
  if (first !== undefined && (LIKELY_HEADING.test(wordOf(first.cells[0] ?? "")) || standsOut(first, others)))
    throw failureAt(
      first.line,
      `"${first.cells[0]}" may be a heading or a device: change it to name, or add the line name above it`,
    );
  return { columns: ["name"], body };
}

function headedTable(records: readonly CsvRecord[], headerLine: number): Table {
  const header = records.find(({ line }) => line === headerLine);
  if (header === undefined) throw failureAt(headerLine, "a quotation mark above the headings is not closed");
  const columns = columnsOf(header);
  const nameIn = ({ cells }: CsvRecord): string => cells[columns.indexOf("name")] ?? "";
  const isNamed = (record: CsvRecord): boolean => readName(nameIn(record)).ok;
  const body = records.filter((record) => record.line > headerLine && !isComment(record));
  for (const record of records) {
    const { line } = record;
    if (line > headerLine && isComment(record) && isNamed(record))
      throw failureAt(line, "the row may be a comment or a device: remove the row, or its #");
    if (line > headerLine && nameIn(record).toLowerCase() === nameIn(header).toLowerCase())
      throw failureAt(line, `the row repeats the headings of line ${headerLine}: remove it`);
    if (line < headerLine && !isComment(record) && isNamed(record) && !standsOut(record, body))
      throw failureAt(
        line,
        `the row may be a title or a device: remove it, or move it below the headings in line ${headerLine}`,
      );
  }
  return { columns, body };
}

/** True for a single capitalised cell, if an empty line sets it apart, or if no device's row looks like it. */
function standsOut(record: CsvRecord, rows: readonly CsvRecord[]): boolean {
  const isLikeTitle = (one: CsvRecord): boolean => filledCells(one).length === 1 && /\p{Lu}/u.test(one.cells.join());
  const isApart = record.isBeforeGap && !rows.slice(0, -1).every(({ isBeforeGap }) => isBeforeGap);
  return rows.length > 0 && isLikeTitle(record) && (isApart || !rows.some(isLikeTitle));
}

function rowsOf(body: readonly CsvRecord[], columns: Table["columns"]): DeviceRow[] {
  const lineByName = new Map<string, number>();
  return body.map(({ line, cells }) => {
    if (cells.some((cell, at) => cell !== "" && columns[at] === undefined))
      throw failureAt(line, "a cell has no heading: give its column one, or put a cell with a separator in quotes");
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

function isComment({ cells }: CsvRecord): boolean {
  return cells[0]?.startsWith("#") === true;
}

function filledCells({ cells }: CsvRecord): string[] {
  return cells.filter(Boolean);
}

function columnOf(heading: string): Column | undefined {
  return COLUMNS.find((column) => HEADINGS[column].includes(wordOf(heading)));
}

function wordOf(heading: string): string {
  return heading.toLowerCase().replace(/[^\p{L}\d]/gu, "");
}

/** Finds the row and the separator that yield the most known headings, including the name's. */
function headerOf(lines: readonly string[]): { at: number; separator: string } | undefined {
  const candidates = lines.slice(0, MAX_TITLE_LINES).flatMap((line, at) =>
    SEPARATORS.map((separator) => {
      const columns = /^\s*#/.test(line) ? [] : line.split(separator).map(columnOf);
      return { at, separator, width: columns.length, known: columns.filter(Boolean) };
    }),
  );
  return candidates
    .filter(({ known }) => known.includes("name"))
    .sort((a, b) => b.known.length - a.known.length || b.width - a.width)[0];
}

interface CsvRecord {
  readonly line: number;
  readonly cells: readonly string[];
  /** True if an empty line follows. */
  readonly isBeforeGap: boolean;
}

function recordsOf(text: string, delimiter: string | string[]): CsvRecord[] {
  const lines = text.split("\n");
  const records: CsvRecord[] = [];
  try {
    parse(text, {
      delimiter,
      record_delimiter: "\n",
      trim: delimiter !== "\t",
      relax_column_count: true,
      relax_quotes: true,
      skip_empty_lines: true,
      on_record: (given, { lines: end }) => {
        const cells = given.map((cell) => cell.trim());
        const line = end - given.join().split("\n").length + 1;
        // Two stray quotation marks would turn the rows between them into one cell.
        if (given.some((cell) => cell.includes("\n") && [delimiter].flat().some((one) => cell.includes(one))))
          throw failureAt(line, `a quoted cell continues to line ${end}, and may contain rows: write it on one line`);
        if (cells.some(Boolean)) records.push({ line, cells, isBeforeGap: lines[end] === "" });
        checkCount(records.length - MAX_TITLE_LINES);
        return null;
      },
    });
    return records;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const done = records.at(-1)?.line ?? 0;
    const next = lines.findIndex((line, at) => at >= done && line !== "");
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
