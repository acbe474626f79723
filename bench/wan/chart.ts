import { figure } from "../support/report.ts";
import { meanMbitOf, nameOf } from "./lines.ts";
import type { LineResult, Measured } from "./ways.ts";

/**
 * Draws the README's chart. For each path, it shows the rate of one download as a share of the link rate, and the
 * delay that the download adds to a call.
 */

/** The colours are from Okabe and Ito's palette, which colour-blind readers can tell apart. */
const SERIES = [
  { way: "arctic", title: "Arctic", colour: "#0072b2" },
  { way: "cubic", title: "plain routing, CUBIC (Linux's default)", colour: "#e69f00" },
  { way: "bbr", title: "plain routing, BBR with 64 MB buffers", colour: "#999999" },
] as const;

const WIDTH = 860;
const TOP = 66;
const BAR = 12;
const GROUP = SERIES.length * BAR + 10;
const LONGEST_BAR = 220;
const RATES_AT = 290;
const DELAYS_AT = 580;

export function chartOf(results: readonly LineResult[]): string {
  const height = TOP + results.length * GROUP;
  const longestMs = Math.max(
    1,
    ...results.flatMap((one) => SERIES.map(({ way }) => addedMs(one, one.byWay[way]) || 0)),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">`,
    "<title>One download and one call on emulated WAN paths: Arctic, CUBIC and BBR</title>",
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    ...SERIES.map(({ title, colour }, at) => bar([200, RATES_AT, DELAYS_AT][at] ?? 0, 12, BAR, colour, title)),
    `<text x="${RATES_AT}" y="${TOP - 12}" font-weight="bold">One download, Mbit/s</text>`,
    `<text x="${DELAYS_AT}" y="${TOP - 12}" font-weight="bold">Delay added to a call, ms</text>`,
    ...results.flatMap((result, at) => group(result, TOP + at * GROUP, longestMs)),
    "</svg>\n",
  ].join("\n");
}

function group(result: LineResult, top: number, longestMs: number): string[] {
  const { line, byWay } = result;
  return [
    `<text x="${RATES_AT - 10}" y="${top + 2 * BAR - 2}" text-anchor="end">${nameOf(line)}</text>`,
    ...SERIES.flatMap(({ way, colour }, at) => {
      const mbit = byWay[way]?.mbit ?? Number.NaN;
      const ms = addedMs(result, byWay[way]);
      const y = top + at * BAR;
      return [
        bar(RATES_AT, y, (LONGEST_BAR * mbit) / meanMbitOf(line), colour, figure(mbit)),
        bar(DELAYS_AT, y, (LONGEST_BAR * ms) / longestMs, colour, figure(ms)),
      ];
    }),
  ];
}

/** The call's median round trip, minus the path's base round trip. */
const addedMs = ({ line }: LineResult, measured: Measured | undefined): number =>
  Math.round((measured?.call?.medianMs ?? Number.NaN) - line.roundTripMs);

function bar(x: number, y: number, length: number, colour: string, label: string): string {
  const width = Math.max(1, Math.round(length) || 0);
  const text = `<text x="${x + width + 4}" y="${y + BAR - 2}" font-size="11">${label}</text>`;
  return `<rect x="${x}" y="${y}" width="${width}" height="${BAR - 1}" fill="${colour}"/>${text}`;
}
