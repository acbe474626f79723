/** The figures that users feel. Each is read from a table of medians on a benchmark's page. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

interface Source {
  readonly title: string;
  readonly unit: string;
  readonly better: "more" | "less";
  readonly page: string;
  /** The first cells of the row. */
  readonly row: readonly string[];
  /** For Arctic and then each baseline: the column, and which of that cell's numbers. */
  readonly places: Readonly<Record<string, readonly [column: string, number: number]>>;
}

export interface Headline extends Omit<Source, "row" | "places"> {
  readonly figures: readonly { readonly name: string; readonly value: number }[];
}

const columns = (number: number, ...names: string[]): Source["places"] =>
  Object.fromEntries(["Arctic", ...names].map((name) => [name, [name, number]]));

const RATE = { unit: "Mbit/s", better: "more" } as const;
const DELAY = { unit: "ms", better: "less" } as const;
const CLEAN = { page: "wan/README.md", row: ["50 Mbit/s, 20 ms, queue 50 ms"] };
const LTE = { page: "mobile/README.md", row: ["`Verizon-LTE-short`", "download"] };

const SOURCES: readonly Source[] = [
  {
    title: "a download at 300 Mbit/s, 100 ms, 1 % loss",
    ...RATE,
    page: "wan/README.md",
    row: ["300 Mbit/s, 100 ms, 1 % loss, queue 100 ms"],
    places: columns(0, "CUBIC", "tuned BBR"),
  },
  {
    title: "a download at 50 Mbit/s, 600 ms, 0.5 % loss, known path",
    ...RATE,
    page: "transfers/README.md",
    row: ["", "12 s of a download, Mbit/s"],
    places: columns(0, "CUBIC", "tuned BBR", "kcptun"),
  },
  {
    title: "the time of a 1 MB file at 50 Mbit/s, 600 ms, 0.5 % loss",
    unit: "× the physical limit",
    better: "less",
    page: "transfers/README.md",
    row: ["", "download of 1 MB"],
    places: columns(0, "CUBIC", "tuned BBR", "kcptun"),
  },
  {
    title: "p99 of small requests at 100 ms, 1 % loss",
    ...DELAY,
    page: "mobile/README.md",
    row: ["alone: mean wait / p99, ms"],
    places: columns(1, "CUBIC", "BBR"),
  },
  {
    title: "a download on recorded LTE",
    ...RATE,
    ...LTE,
    places: { Arctic: ["rate, Mbit/s", 0], BBR: ["rate, Mbit/s", 1] },
  },
  {
    title: "a call's round trip during that download",
    ...DELAY,
    ...LTE,
    places: { Arctic: ["call, ms", 0], BBR: ["call, ms", 1] },
  },
  { title: "a download at 50 Mbit/s, 20 ms, no loss", ...RATE, ...CLEAN, places: columns(0, "CUBIC", "tuned BBR") },
  { title: "a call's round trip during that download", ...DELAY, ...CLEAN, places: columns(1, "CUBIC", "tuned BBR") },
  {
    title: "proxied TCP on a LAN",
    unit: "Gbit/s",
    better: "more",
    page: "pegasus/README.md",
    row: ["two hops, TLS 1.3"],
    places: { ...columns(0), HAProxy: ["baseline", 0] },
  },
  {
    title: "tunnelled TCP on a LAN, without offloads",
    ...RATE,
    page: "tempest.md",
    row: ["one TCP stream with `--no-proxy`"],
    places: { ...columns(0), "wireguard-go": ["baseline", 0] },
  },
];

export function readHeadlines(): Headline[] {
  return SOURCES.map(({ row, places, ...source }) => {
    const cells = rowsOf(source.page).find((one) => row.every((text, at) => [...one.values()][at] === text));
    const figures = Object.entries(places).map(([name, [column, number]]) => {
      const text = cells?.get(column)?.match(/\d+(,\d{3})*(\.\d+)?/g)?.[number];
      if (text === undefined)
        throw new Error(`bench/${source.page} has no figure of ${name} for "${row.join(" ")}": record it again`);
      return { name, value: Number(text.replaceAll(",", "")) };
    });
    return { ...source, figures };
  });
}

/** The rows of a page's recorded tables, each with its cells by column. */
export function rowsOf(page: string): Map<string, string>[] {
  const text = readFileSync(join(import.meta.dirname, "..", page), "utf8");
  const cellsOf = (line: string) =>
    line
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.trim());
  return [...text.matchAll(/<!-- recorded.* -->\n\n((?:\|.*\n)+)/g)].flatMap(([, table = ""]) => {
    const [head = [], , ...body] = table.trim().split("\n").map(cellsOf);
    return body.map((cells) => new Map(head.map((column, at) => [column, cells[at] ?? ""])));
  });
}
