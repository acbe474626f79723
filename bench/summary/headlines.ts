/** The figures that users feel. Each is read from a table of medians on a benchmark's page. */
import type { Measured, RecordedTable } from "../../scripts/support/bench-page.mjs";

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

export interface Headline extends Omit<Source, "row" | "places">, Measured {
  readonly figures: readonly { readonly name: string; readonly value: number }[];
}

const columns = (number: number, ...names: string[]): Source["places"] =>
  Object.fromEntries(["Arctic", ...names].map((name) => [name, [name, number]]));

const RATE = { unit: "Mbit/s", better: "more" } as const;
const DELAY = { unit: "ms", better: "less" } as const;
const LOSSY_PATH = "rtt=150,rate=50,loss=0.5";

function cell(title: string, path: string, job: string, ...baselines: string[]): Source {
  return {
    title,
    ...DELAY,
    page: "scorecard/README.md",
    row: [path, job],
    places: columns(0, "routers", ...baselines),
  };
}

const SOURCES: readonly Source[] = [
  cell("each MB of a long download at 150 ms, 0.5 % loss", LOSSY_PATH, "stream", "BBR", "kcptun"),
  cell("5 MB with curl on that path", LOSSY_PATH, "download", "BBR", "kcptun"),
  cell("a git clone on that path", LOSSY_PATH, "git", "BBR"),
  cell("four files with smbclient on that path", LOSSY_PATH, "smb", "BBR"),
  cell("a SQL query on that path", LOSSY_PATH, "sql", "BBR"),
  cell("3 MB with curl at 20 ms, no loss", "clean", "download"),
  cell("a call's round trip during a download on a mobile uplink", "mobile", "call"),
  cell("each MB of that download", "mobile", "call's download"),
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
