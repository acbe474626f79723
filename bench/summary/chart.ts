import { figure } from "../support/report.ts";
import type { Headline } from "./headlines.ts";

const PANEL = { width: 430, height: 108 } as const;
const BAR = { left: 100, height: 15, longest: 270 } as const;

/** Draws the README's chart: one panel for each headline, in two columns. */
export function chartOf(headlines: readonly Headline[]): string {
  const size = `${2 * PANEL.width} ${Math.ceil(headlines.length / 2) * PANEL.height}`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${size}" font-family="sans-serif" font-size="12">`,
    "<title>Arctic beside its baselines</title>",
    '<rect width="100%" height="100%" fill="#fff"/>',
    ...headlines.flatMap(panelOf),
    "</svg>\n",
  ].join("\n");
}

function panelOf({ title, path, unit, better, figures }: Headline, place: number): string[] {
  const largest = Math.max(...figures.map(({ value }) => value));
  return [
    `<g transform="translate(${(place % 2) * PANEL.width} ${Math.floor(place / 2) * PANEL.height})">`,
    `<text x="12" y="20" font-weight="bold">${title}</text>`,
    `<text x="12" y="35" fill="#555">${path}. In ${unit}; ${better} is better</text>`,
    ...figures.flatMap(({ name, value }, at) => {
      const y = 42 + at * BAR.height;
      const width = Math.ceil((BAR.longest * value) / largest);
      return [
        `<text x="12" y="${y + 11}">${name}</text>`,
        `<rect x="${BAR.left}" y="${y}" width="${width}" height="${BAR.height - 2}" fill="${at === 0 ? "#0072b2" : "#999"}"/>`,
        `<text x="${BAR.left + width + 4}" y="${y + 11}">${figure(value)}</text>`,
      ];
    }),
    "</g>",
  ];
}
