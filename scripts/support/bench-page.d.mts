/** The types of bench-page.mjs, which is JavaScript because `npm run bench` starts on any version of Node. */

export interface RecordedTable {
  /** The version of Arctic that was measured. */
  readonly version: string;
  /** Each row has its cells by column. */
  readonly rows: readonly ReadonlyMap<string, string>[];
}

export function measuredVersion(): string;
export function recordedTables(page: string): RecordedTable[];
export function countMarkedTables(page: string, flags: readonly string[]): number;
export function withRecordedTables(page: string, flags: readonly string[], output: string, version: string): string;
