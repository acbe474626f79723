import type { Change, History } from "@arctic/agent/client";
import { useEffect, useState } from "preact/hooks";
import { type RequestError, request } from "../api/request.ts";
import type { State } from "../state/store.ts";
import { Refusal, Table } from "./parts.tsx";

const PAGE = 100;
/** The most that one request returns. */
const MAX_SHOWN = 1000;

/** Who changed what and when, newest first. */
export function HistoryPage({ state }: { readonly state: State }) {
  const [limit, setLimit] = useState(PAGE);
  const [{ history, refusal }, setReply] = useState<{ history?: History; refusal?: RequestError }>({});
  useEffect(() => {
    let isLatest = true;
    void request<History>("GET", `/v1/history?limit=${limit}`)
      .then(
        (reply) => ({ history: reply }),
        (error: RequestError) => ({ refusal: error }),
      )
      .then((reply) => isLatest && setReply(reply));
    return () => {
      isLatest = false;
    };
  }, [limit, state.revision]);
  return (
    <>
      <div class="page-head">
        <h1>History</h1>
      </div>
      <Refusal error={refusal} />
      {history !== undefined && (
        <>
          <Table<Change>
            caption="Changes"
            rows={history.changes}
            keyOf={({ id }) => id}
            columns={[
              { head: "When", cell: ({ at }) => <time dateTime={at}>{timeText(at)}</time> },
              { head: "Who", cell: ({ by_name }) => by_name },
              { head: "What", cell: ({ summary }) => summary },
              { head: "Change", cell: ({ id }) => <code>{id}</code>, isExtra: true },
            ]}
          />
          {history.next_cursor !== undefined && limit < MAX_SHOWN && (
            <div class="actions">
              <button type="button" onClick={() => setLimit(limit + PAGE)}>
                Show older changes
              </button>
            </div>
          )}
          <p class="hint">
            This peer's history begins on {timeText(history.since)}. To undo changes, run <code>arctic rollback</code>.
          </p>
        </>
      )}
    </>
  );
}

function timeText(at: string): string {
  return new Date(at).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
}
