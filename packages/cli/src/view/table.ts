import widthOf from "fast-string-width";
import { type Color, type Paint, unpainted } from "./color.ts";

export interface Column<Row> {
  readonly head: string;
  readonly cell: (row: Row) => string;
  readonly align?: "left" | "right";
  readonly color?: (cell: string) => Color | undefined;
}

/** A table with a header. Columns without any text are left out. */
export function table<Row>(all: readonly Column<Row>[], rows: readonly Row[], paint: Paint = unpainted): string {
  const columns = all.filter((column) => rows.some((row) => column.cell(row) !== ""));
  const lines = [
    columns.map((column) => column.head.toUpperCase()),
    ...rows.map((row) => columns.map((column) => oneLine(column.cell(row)))),
  ];
  const widths = columns.map((_, index) => Math.max(...lines.map((cells) => widthOf(cells[index] ?? ""))));
  return lines.map((cells) => lineOf(cells, widths, columns, paint)).join("\n");
}

/** One line for each field that has a value. */
export function fields(pairs: readonly (readonly [name: string, value: string | undefined])[]): string {
  const shown = pairs.filter((pair): pair is readonly [string, string] => pair[1] !== undefined && pair[1] !== "");
  const width = Math.max(0, ...shown.map(([name]) => widthOf(name)));
  return shown.map(([name, value]) => `${pad(name, width, "left")}  ${oneLine(value)}`).join("\n");
}

function lineOf<Row>(
  cells: readonly string[],
  widths: readonly number[],
  columns: readonly Column<Row>[],
  paint: Paint,
): string {
  return cells
    .map((cell, index) => {
      const { align = "left", color } = columns[index] ?? {};
      return paint(color?.(cell), pad(cell, widths[index] ?? 0, align));
    })
    .join("  ")
    .trimEnd();
}

function pad(text: string, width: number, align: "left" | "right"): string {
  const space = " ".repeat(Math.max(0, width - widthOf(text)));
  return align === "left" ? text + space : space + text;
}

/**
 * Makes text safe to print on one line: line breaks become spaces, and other control characters are replaced. Names and
 * reasons come from other hosts.
 */
export function oneLine(text: string): string {
  if (/^[ -~]*$/.test(text)) return text;
  return text.replace(/[\t\n\r\u2028\u2029]\s*/g, " ").replace(/[\p{Cc}\p{Cf}]/gu, "\u{fffd}");
}
