/** The types of bench-page.mjs, which is JavaScript because `npm run bench` starts on any version of Node. */

/** The code that was measured. */
export interface Measured {
  readonly version: string;
  readonly commit: string;
}

export interface RecordedTable extends Measured {
  /** Each row has its cells by column. */
  readonly rows: readonly ReadonlyMap<string, string>[];
}

export function measuredVersion(): string;
export function measuredCommit(): Promise<string>;
export function recordedTables(page: string): RecordedTable[];
export function markedRuns(page: string): string[];
export function withRecordedTables(page: string, flags: readonly string[], output: string, measured: Measured): string;
