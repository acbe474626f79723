/** Signs in and out, and lets the agent's events outdate what the page has read. */
import type { ClusterEvent, Peer } from "@arctic/client";
import { useEffect } from "preact/hooks";
import { OFTEN_MS, type Reading, refresh, type Source, useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";
import { followEvents } from "../api/shared-events.ts";

/** The signed-in user and their permissions. */
export interface OperatorSession {
  readonly peer_id: Peer["id"];
  readonly client_id: string;
  readonly scopes: readonly string[];
  readonly expires_at: string;
}

const codeInAddress = (): string | undefined => /^#sign-in=(.+)$/.exec(location.hash)?.[1];

/** Signs in if the address contains a sign-in code. Returns the reason if that fails. */
export async function signInByLink(): Promise<Error | undefined> {
  // A new link in the same tab changes only the part after `#`, which loads no page.
  addEventListener("hashchange", () => codeInAddress() !== undefined && location.reload());
  const code = codeInAddress();
  if (code === undefined) return undefined;
  // Remove the single-use code from the browser's history.
  history.replaceState(null, "", "#/");
  return request("POST", "/v1/dashboard/session", { body: { code } }).catch((error: Error) => error);
}

export async function signOut(): Promise<void> {
  await request("DELETE", "/v1/dashboard/session").finally(() => refresh("states"));
}

export function useSession(): Reading<OperatorSession> {
  // Only the dashboard has this route, so it is no operation of the API.
  return useReading(["session"], () => request("GET", "/v1/dashboard/session"), {
    source: "states",
    everyMs: OFTEN_MS,
  });
}

/** One refresh covers the events of this time. */
const GATHER_MS = 200;

export function useEvents(): void {
  useEffect(() => {
    const following = new AbortController();
    const stale = new Set<Source>();
    let latestRefresh = Promise.resolve();
    const refreshStale = async (): Promise<void> => {
      await new Promise((resolve) => setTimeout(resolve, GATHER_MS));
      const sources = [...stale];
      stale.clear();
      if (!document.hidden) await refresh(...sources);
    };
    const onEvent = ({ type }: ClusterEvent): void => {
      if (type === "cluster") location.reload();
      // Refreshes never overlap, so a flood of events cannot keep all of them from ending.
      if (stale.size === 0) latestRefresh = latestRefresh.then(refreshStale);
      stale.add("states");
      if (type !== "peer_state" && type !== "service_state") stale.add("records");
    };
    followEvents(onEvent, following.signal);
    return () => following.abort();
  }, []);
}
