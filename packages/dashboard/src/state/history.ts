import type { History } from "@arctic/client";
import { entriesOf, type HistoryEntry } from "@arctic/controlplane";
import { type Reading, useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";

/** Every change causes an event, so the poll only backs that up. */
const EVERY_MS = 60_000;

export interface LatestChanges {
  /** The newest first. Each has all its steps. */
  readonly entries: readonly HistoryEntry[];
  readonly hasMore: boolean;
  /** The pages that contain the entries. */
  readonly history: History;
}

/** Reads this many entries of the history. One entry may have more steps than a page. */
export function useHistory(count: number): Reading<LatestChanges> {
  return useReading(["history", String(count)], () => readHistory(count), { everyMs: EVERY_MS, keepsPrevious: true });
}

async function readHistory(count: number): Promise<LatestChanges> {
  let history = await request("GET", `/v1/history?enrolled=true&limit=${Math.min(2 * count, 1_000)}`);
  // The oldest entry may continue on the next page, so one more than `count` is needed.
  while (history.next_cursor !== undefined && entriesOf(history.changes).length <= count) {
    const older = await request("GET", `/v1/history?enrolled=true&limit=1000&cursor=${history.next_cursor}`);
    history = { ...older, changes: [...history.changes, ...older.changes] };
  }
  const entries = entriesOf(history.changes);
  return { entries: entries.slice(0, count), hasMore: entries.length > count, history };
}
