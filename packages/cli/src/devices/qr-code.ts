/** Draws a device's file as a QR code for a terminal. */
import { renderUnicodeCompact } from "uqr";

/** A camera cannot read a larger QR code from a terminal. */
const MAX_BYTES = 1_200;

/** White on black from the fixed part of the 256-color palette. Themes redefine the first 16 colors. */
const WHITE_ON_BLACK = "\u001b[38;5;231;48;5;16m";
const RESET = "\u001b[0m";

/** The output that shows the QR code. A file or a pipe has no size. */
export interface Screen {
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
  readonly hasColor: boolean;
}

/**
 * Returns the QR code, or an explanation if the code is too large. Without colors, the code is correct only on a dark
 * background.
 */
export function qrCodeOf(file: string, { columns = 0, rows = 0, hasColor }: Screen): string {
  if (file.length > MAX_BYTES) return "The file is too long for a QR code.";
  const lines = renderUnicodeCompact(file, { ecc: "L", border: 2 }).split("\n");
  const width = lines[0]?.length ?? 0;
  if (columns > 0 && width > columns)
    return `The QR code needs a terminal of ${width} columns, and this one has ${columns}. Import the file instead.`;
  const code = hasColor ? lines.map((line) => `${WHITE_ON_BLACK}${line}${RESET}`) : lines;
  const isTooTall = rows > 0 && lines.length >= rows;
  const hint = `The QR code has ${lines.length} lines: enlarge the window or zoom out to see all of it.`;
  return [...code, ...(isTooTall ? [hint] : [])].join("\n");
}
