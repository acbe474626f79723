import type { History } from "@arctic/client";
import { entriesOf, type HistoryEntry } from "@arctic/controlplane";
import { type Reading, useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";

/** Every change causes an event, so the poll only backs that up. */
const EVERY_MS = 60_000;
const MAX_PAGE = 1_000;

export interface LatestChanges {
  /** The newest first. Each has all its steps. */
  readonly entries: readonly HistoryEntry[];
  readonly hasMore: boolean;
  /** When the history begins. */
  readonly since: string;
}

/** Reads this many entries of the history. One entry may have more steps than a page. */
export function useHistory(count: number): Reading<LatestChanges> {
  const read = async (): Promise<LatestChanges> => {
    const history = await readHistory(Math.min(2 * count, MAX_PAGE), (whole) => whole.length >= count);
    const entries = entriesOf(history.changes);
    return { entries: entries.slice(0, count), hasMore: entries.length > count, since: history.since };
  };
  return useReading(["history", String(count)], read, { everyMs: EVERY_MS, keepsPrevious: true });
}

/** Reads pages until their whole entries are enough. The oldest entry is not whole, because it may continue on the next page. */
export async function readHistory(
  firstPage: number,
  isEnough: (whole: readonly HistoryEntry[]) => boolean,
): Promise<History> {
  let history = await request("GET", `/v1/history?enrolled=true&limit=${firstPage}`);
  while (history.next_cursor !== undefined && !isEnough(entriesOf(history.changes).slice(0, -1))) {
    const older = await request("GET", `/v1/history?enrolled=true&limit=${MAX_PAGE}&cursor=${history.next_cursor}`);
    history = { ...older, changes: [...history.changes, ...older.changes] };
  }
  return history;
}
