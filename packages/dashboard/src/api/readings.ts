/**
 * The one layer for the server's data. A component names what it reads, and TanStack Query keeps that current while the
 * component is shown: it polls, drops overtaken responses, and reads again when the tab becomes visible.
 */
import { QueryClient, useQuery } from "@tanstack/preact-query";

/**
 * What outdates a reading before its next poll: a change of the records, or any event. `remote` data comes from other
 * hosts, so events, which may be frequent, leave it alone.
 */
export type Source = "records" | "states" | "remote";

export interface ReadingOptions {
  readonly source?: Source;
  /** The pause between two reads. No event reports faults, handshakes or traffic. `Infinity` reads only once. */
  readonly everyMs?: number;
  readonly isEnabled?: boolean;
  /** Returns the reading of the previous key until the new key has its own. */
  readonly keepsPrevious?: boolean;
}

/** All fields are absent until the first read has ended. */
export interface Reading<T> {
  /** Absent if the latest read has failed. */
  readonly value?: T | undefined;
  readonly refusal?: Error | undefined;
  /** The latest value, even if later reads have failed. */
  readonly last?: T | undefined;
}

/** @param show publishes a partial result while the read goes on */
export type Read<T> = (last: T | undefined, show: (partial: T) => void) => Promise<T>;

export const OFTEN_MS = 3_000;
const USUALLY_MS = 8_000;
/** A response that takes longer than this leaves the page out of date. */
const PATIENCE_MS = 6_000;

/** Nothing is cached beyond its component, so no page opens with old data. */
const client = new QueryClient({ defaultOptions: { queries: { gcTime: 0, networkMode: "always" } } });
client.mount();

export function useReading<T>(key: readonly unknown[], read: Read<T>, options: ReadingOptions = {}): Reading<T> {
  const { source = "records", everyMs = USUALLY_MS, isEnabled = true, keepsPrevious = false } = options;
  const queryKey = [source, ...key];
  const queryFn = async (): Promise<Reading<T>> => {
    const { last } = client.getQueryData<Reading<T>>(queryKey) ?? {};
    const show = (value: T): void => void client.setQueryData(queryKey, { value, last: value });
    try {
      const value = await read(last, show);
      return { value, last: value };
    } catch (error) {
      // A failure is data, so that its message stays while the next read runs.
      return { refusal: error as Error, last };
    }
  };
  const { data = {} } = useQuery<Reading<T>>(
    {
      queryKey,
      queryFn,
      enabled: isEnabled,
      meta: { everyMs },
      ...(everyMs === Infinity ? { staleTime: "static" } : { refetchInterval: everyMs }),
      ...(keepsPrevious && { placeholderData: (previous) => previous }),
    },
    client,
  );
  return isEnabled ? data : {};
}

/** Reads the data of these sources again, and resolves when it has arrived. */
export async function refresh(...sources: readonly Source[]): Promise<void> {
  await Promise.all(sources.map((source) => client.invalidateQueries({ queryKey: [source] })));
}

/**
 * Sends a change, and then waits until the page has the result. Otherwise the user's next change could start from the
 * previous version, and the agent would refuse it as a conflict.
 */
export async function change<T>(send: () => Promise<T>): Promise<T> {
  try {
    return await send();
  } finally {
    void refresh("remote");
    await refresh("records", "states");
  }
}

/** Whether the page shows data whose replacement is overdue. */
export function isOverdue(): boolean {
  return client
    .getQueryCache()
    .findAll({ type: "active", fetchStatus: "fetching" })
    .some(({ state, meta }) => state.data && Date.now() - state.dataUpdatedAt > Number(meta?.everyMs) + PATIENCE_MS);
}
