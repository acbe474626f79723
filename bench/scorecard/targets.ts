/** Judges the scorecard's samples, and formats its tables. */
import { figure, limited, markdownTable, median, type Row, row, tableOf } from "../support/report.ts";
import { fileBytesOf, PAGE, SIDE_FIGURES } from "./jobs.ts";
import type { Sample } from "./measure.ts";
import type { Path } from "./paths.ts";
import type { Contender } from "./testbed.ts";

export const ARCTIC = "Arctic";
export const ROUTERS = "routers";
export const RELEASE = "release";

const GOALS = {
  routers: { factor: 1.1, marginMs: 20 },
  release: 1.1,
  pageRoundTrips: 1.25,
  file: { clean: 1.1, lossy: 1.25 },
  ownSharePercent: 40,
  neighbourSharePercent: 20,
} as const;
/** A cell's median has few samples, so only twice the routers' time fails the run. */
const ROUTERS_LIMIT = 2;
/** The share of a path's rate that remains after the headers of Ethernet, IP and TCP. */
const PAYLOAD_SHARE = 0.95;

/** The medians of one figure on one path. */
class Cell {
  readonly path: Path;
  readonly figure: string;
  readonly #samples: readonly Sample[];

  constructor(path: Path, name: string, samples: readonly Sample[]) {
    this.path = path;
    this.figure = name;
    this.#samples = samples;
  }

  get name(): string {
    return `${this.path.name}, ${this.figure}`;
  }

  get isTime(): boolean {
    return !Object.values<string>(SIDE_FIGURES).includes(this.figure);
  }

  /** Undefined if the contender has not run, and NaN if one of its runs has failed. */
  of(contender: string): number | undefined {
    const values = this.#samplesOf(contender).map(({ value }) => value);
    if (values.length === 0) return undefined;
    return values.some(Number.isNaN) ? Number.NaN : median(values);
  }

  text(contender: string): string {
    const value = this.of(contender);
    if (value === undefined) return "";
    const isBound = this.#samplesOf(contender).some((sample) => sample.isCut && sample.value <= value);
    return `${isBound ? "over " : ""}${figure(value)}`;
  }

  #samplesOf(contender: string): Sample[] {
    return this.#samples.filter((sample) => sample.contender === contender);
  }
}

function cellsOf(samples: readonly Sample[]): Cell[] {
  return [...Map.groupBy(samples, (sample) => sample.path)].flatMap(([path, ofPath]) =>
    [...Map.groupBy(ofPath, (sample) => sample.figure)].map(([name, own]) => new Cell(path, name, own)),
  );
}

/** Returns all targets, and the text to print. */
export function judge(samples: readonly Sample[], contenders: readonly Contender[]): { targets: Row[]; text: string } {
  const cells = cellsOf(samples);
  const names = contenders.map(({ name }) => name);
  const comparisons = cells.map((cell) => [againstRouters(cell), againstRelease(cell)]);
  const body = cells.map((cell, at) => [
    cell.path.name,
    cell.figure,
    ...names.map((name) => cell.text(name)),
    ...(comparisons[at] ?? []).map((one) => (one ? `${one.ratio.toFixed(2)}${one.ok ? "" : ", missed"}` : "")),
  ]);
  const compared = comparisons.flat().filter((one) => one !== undefined);
  const others = cells.flatMap(boundsOf);
  const targets = [...compared, ...others];
  const sections = [
    markdownTable(["path", "job", ...names, "÷ routers", "÷ release"], body),
    ...(others.length > 0 ? [tableOf(others)] : []),
    `Arctic meets ${targets.filter(({ ok }) => ok).length} of ${targets.length} targets.`,
  ];
  return { targets, text: sections.join("\n\n") };
}

function againstRouters(cell: Cell): Row | undefined {
  const own = cell.of(ARCTIC);
  const routers = cell.of(ROUTERS);
  if (!cell.isTime || own === undefined || routers === undefined) return undefined;
  const margin = GOALS.routers.marginMs / routers;
  return row(cell.name, "ms", own, ROUTERS, routers, {
    atMost: GOALS.routers.factor + margin,
    limit: ROUTERS_LIMIT + margin,
  });
}

function againstRelease(cell: Cell): Row | undefined {
  const own = cell.of(ARCTIC);
  const released = cell.of(RELEASE) ?? Number.NaN;
  if (!cell.isTime || own === undefined || Number.isNaN(released)) return undefined;
  return row(cell.name, "ms", own, RELEASE, released, { atMost: GOALS.release, limit: "none" });
}

/** The targets that compare with the path itself. */
function boundsOf(cell: Cell): Row[] {
  const { path, figure: job, name } = cell;
  const { roundTripMs, downMbit, lossPercent } = path.line;
  const own = cell.of(ARCTIC);
  if (own === undefined) return [];
  if ((job === "files" || job === "download") && isSteady(path) && lossPercent <= 1) {
    const limitMs = 2 * roundTripMs + (fileBytesOf(job, path.line) * 8) / (PAYLOAD_SHARE * downMbit * 1000);
    return [
      limited(name, "× the physical limit", own / limitMs, lossPercent > 0 ? GOALS.file.lossy : GOALS.file.clean),
    ];
  }
  if (job === "page" && path.name === "very-lossy") {
    const roundTrips = 1 + PAGE.objects / PAGE.connections;
    return [limited(name, "× its round trips", own / (roundTrips * roundTripMs), GOALS.pageRoundTrips)];
  }
  if (job === "stream" && path.name === "deep-queue") return [shareOf(name, 8000 / own, path, GOALS.ownSharePercent)];
  if (job === SIDE_FIGURES.neighbour && path.name === "fast-shallow-queue")
    return [shareOf(name, own, path, GOALS.neighbourSharePercent)];
  return [];
}

function isSteady({ line, alternative, hasNeighbour }: Path): boolean {
  return !hasNeighbour && alternative === undefined && line.bottleneck === undefined && !line.jitterMs;
}

function shareOf(name: string, mbit: number, path: Path, goalPercent: number): Row {
  const percent = (100 * mbit) / (PAYLOAD_SHARE * path.line.downMbit);
  return row(name, "% of the path", percent, "goal", goalPercent, { atLeast: 1, limit: "none" });
}
