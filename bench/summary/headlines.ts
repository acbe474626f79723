/** The figures that users feel. Each is read from a table of medians on a benchmark's page. */
import type { RecordedTable } from "../../scripts/support/bench-page.mjs";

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
  /** The version of Arctic that was measured. */
  readonly version: string;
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

/** @param tablesOf returns the recorded tables of a page. */
export function headlinesFrom(tablesOf: (page: string) => readonly RecordedTable[]): Headline[] {
  return SOURCES.map(({ row, places, ...source }) => {
    const rows = tablesOf(source.page).flatMap(({ version, rows }) => rows.map((cells) => ({ version, cells })));
    const found = rows.find(({ cells }) => row.every((text, at) => [...cells.values()][at] === text));
    const figures = Object.entries(places).map(([name, [column, number]]) => {
      const text = found?.cells.get(column)?.match(/\d+(,\d{3})*(\.\d+)?/g)?.[number];
      if (text === undefined)
        throw new Error(`bench/${source.page} has no figure of ${name} for "${row.join(" ")}": record it again`);
      return { name, value: Number(text.replaceAll(",", "")) };
    });
    return { ...source, version: found?.version ?? "", figures };
  });
}

/** Returns a complaint about each headline that was measured with another version than `version`. */
export function outdatedHeadlines(headlines: readonly Headline[], version: string): string[] {
  return headlines
    .filter((one) => one.version !== version)
    .map(
      (one) => `"${one.title}" was measured with ${one.version}, not with ${version}. Record bench/${one.page} again.`,
    );
}
