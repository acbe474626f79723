import { figure, markdownTable, median, type Row } from "../support/report.ts";
import { attempt } from "../support/side-by-side.ts";

/** Repeats trials, and reports the medians of their figures. */

export interface PartResult {
  readonly targets: readonly Row[];
  /** Markdown, with captions. */
  readonly tables: readonly string[];
}

/** The figures of a part's trials, by trial name. */
export class Runs<Figure extends string> {
  readonly #titles: Readonly<Record<Figure, string>>;
  readonly #runsByTrial = new Map<string, (Record<Figure, number> | undefined)[]>();

  /** @param titles the title of each figure's column. */
  constructor(titles: Readonly<Record<Figure, string>>) {
    this.#titles = titles;
  }

  /** Runs a trial once, and prints its figures or its failure to standard error. */
  async add(trial: string, measure: () => Promise<Record<Figure, number>>): Promise<void> {
    const figures = await attempt(trial, measure);
    this.#runsByTrial.set(trial, [...(this.#runsByTrial.get(trial) ?? []), figures]);
    if (figures === undefined) return;
    const texts = this.#figures().map((name) => `${this.#titles[name]} ${figure(figures[name])}`);
    process.stderr.write(`${process.uptime().toFixed(0)} s: ${trial}: ${texts.join("; ")}\n`);
  }

  has(trial: string): boolean {
    return this.#runsByTrial.has(trial);
  }

  /** Returns NaN if any run has failed, so that the trial misses its targets. */
  median(trial: string, name: Figure): number {
    const values = (this.#runsByTrial.get(trial) ?? []).map((figures) => figures?.[name] ?? Number.NaN);
    return values.some(Number.isNaN) ? Number.NaN : median(values);
  }

  /** Returns the caption and a table with a row for each trial, or nothing if no trial has run. */
  table(caption: string): string[] {
    const names = this.#figures();
    const trials = [...this.#runsByTrial.keys()].sort();
    const body = trials.map((trial) => [trial, ...names.map((name) => figure(this.median(trial, name)))]);
    const head = ["trial", ...names.map((name) => this.#titles[name])];
    return captionedTable(caption, head, body);
  }

  /** Formats a median, or returns an empty cell if the trial has not run. */
  cell(trial: string, name: Figure): string {
    return this.has(trial) ? figure(this.median(trial, name)) : "";
  }

  #figures(): Figure[] {
    return Object.keys(this.#titles) as Figure[];
  }
}

/** Returns the caption and the table, or nothing if the table has no rows. */
export function captionedTable(caption: string, head: readonly string[], body: readonly string[][]): string[] {
  return body.length === 0 ? [] : [caption, markdownTable(head, body)];
}
