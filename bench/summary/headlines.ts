/** The figures that users feel. Each is read from a table of medians on a benchmark's page. */
import type { Measured, RecordedTable } from "../../scripts/support/bench-page.mjs";

interface Source {
  readonly title: string;
  /** The path on which it was measured, in words. */
  readonly path: string;
  readonly unit: string;
  readonly better: "more" | "less";
  readonly page: string;
  /** The first cells of the row. */
  readonly row: readonly string[];
  /** For Arctic and then each baseline: the column, and which of that cell's numbers. */
  readonly places: Readonly<Record<string, readonly [column: string, number: number]>>;
}

export interface Headline extends Omit<Source, "row" | "places">, Measured {
  readonly figures: readonly { readonly name: string; readonly value: number }[];
}

const columns = (number: number, ...names: string[]): Source["places"] =>
  Object.fromEntries(["Arctic", ...names].map((name) => [name, [name, number]]));

const RATE = { unit: "Mbit/s", better: "more" } as const;
const DELAY = { unit: "ms", better: "less" } as const;
const LOSSY_PATH = "rtt=150,rate=50,loss=0.5";
const PATH_TEXTS = {
  [LOSSY_PATH]: "50 Mbit/s, 150 ms, 0.5 % loss",
  clean: "6 Mbit/s, 20 ms, no loss",
  mobile: "mobile, about 6 Mbit/s, 50 ms",
};

function cell(title: string, path: keyof typeof PATH_TEXTS, job: string, ...baselines: string[]): Source {
  return {
    title,
    path: PATH_TEXTS[path],
    ...DELAY,
    page: "scorecard/README.md",
    row: [path, job],
    places: columns(0, "routers", ...baselines),
  };
}

const SOURCES: readonly Source[] = [
  cell("a long download, per MB", LOSSY_PATH, "stream", "BBR", "kcptun"),
  cell("a file of 5 MB", LOSSY_PATH, "download", "BBR", "kcptun"),
  cell("a file of 3 MB", "clean", "download"),
  cell("a git clone", LOSSY_PATH, "git", "BBR"),
  cell("four files over SMB", LOSSY_PATH, "smb", "BBR"),
  cell("a SQL query", LOSSY_PATH, "sql", "BBR"),
  cell("a call's round trip during a download", "mobile", "call"),
  cell("the download beside a call, per MB", "mobile", "call's download"),
  {
    title: "one proxied TCP stream",
    path: "a LAN",
    unit: "Gbit/s",
    better: "more",
    page: "pegasus/README.md",
    row: ["two hops, TLS 1.3"],
    places: { ...columns(0), HAProxy: ["baseline", 0] },
  },
  {
    title: "one tunnelled TCP stream",
    path: "a LAN, without offloads",
    ...RATE,
    page: "tempest/README.md",
    row: ["one TCP stream with `--no-proxy`"],
    places: { ...columns(0), "wireguard-go": ["baseline", 0] },
  },
];

/** @param tablesOf returns the recorded tables of a page. */
export function headlinesFrom(tablesOf: (page: string) => readonly RecordedTable[]): Headline[] {
  return SOURCES.map(({ row, places, ...source }) => {
    const rows = tablesOf(source.page).flatMap(({ rows, ...measured }) =>
      rows.map((cells) => ({ ...measured, cells })),
    );
    const found = rows.find(({ cells }) => row.every((text, at) => [...cells.values()][at] === text));
    const figures = Object.entries(places).map(([name, [column, number]]) => {
      const text = found?.cells.get(column)?.match(/\d+(,\d{3})*(\.\d+)?/g)?.[number];
      if (text === undefined)
        throw new Error(`bench/${source.page} has no figure of ${name} for "${row.join(" ")}": record it again`);
      return { name, value: Number(text.replaceAll(",", "")) };
    });
    return { ...source, version: found?.version ?? "", commit: found?.commit ?? "", figures };
  });
}
