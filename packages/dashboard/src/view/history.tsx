import type { Change, History } from "@arctic/client";
import { entriesOf, type HistoryEntry } from "@arctic/controlplane";
import { useState } from "preact/hooks";
import { request } from "../api/request.ts";
import { useReading } from "../api/use-reading.ts";
import { rollbackTo } from "../edit/rollback.ts";
import { Confirm, Lines } from "../parts/confirm.tsx";
import { timeText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { Refusal } from "../parts/parts.tsx";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";

const PAGE = 100;
const SHOWN_STEPS = 5;
/** The maximum number of changes that one request returns. */
const MAX_SHOWN = 1000;

/** Lists the changes with their authors and times, newest first. */
export function HistoryPage({ state }: { readonly state: State }) {
  const [limit, setLimit] = useState(PAGE);
  const { value: history, refusal } = useReading(`${limit} ${state.revision}`, () =>
    request("GET", `/v1/history?enrolled=true&limit=${limit}`),
  );
  const mayUndo = hasScope(state, "access.write") && hasScope(state, "services.write");
  return (
    <>
      <div class="page-head">
        <h1>History</h1>
      </div>
      <Refusal error={refusal} />
      {history !== undefined && (
        <>
          <List<HistoryEntry>
            firstRows={MAX_SHOWN}
            caption="Changes"
            rows={wholeEntriesOf(history)}
            keyOf={({ id }) => id}
            columns={[
              { head: "When", cell: ({ at }) => <time dateTime={at}>{timeText(at)}</time>, sortKey: ({ at }) => at },
              { head: "Who", cell: ({ by_name }) => by_name },
              {
                head: "What",
                text: ({ summary, steps }) => [summary, ...steps.map((step) => step.summary)].join(" "),
                cell: ({ summary, steps }) =>
                  steps.length === 1 ? (
                    summary
                  ) : (
                    <>
                      {summary}
                      <Lines lines={steps.map((step) => step.summary)} limit={SHOWN_STEPS} />
                    </>
                  ),
              },
              { head: "Change", cell: ({ id }) => <code>{id}</code>, text: ({ id }) => id, isExtra: true },
              ...(mayUndo
                ? [
                    {
                      head: "Undo",
                      cell: (entry: HistoryEntry) =>
                        !entry.steps.every(isOfGateway) && (
                          <Confirm
                            verb="Roll back"
                            ask={() =>
                              rollbackTo(entry, {
                                ...history,
                                changes: history.changes.filter((one) => !isOfGateway(one)),
                              })
                            }
                          />
                        ),
                    },
                  ]
                : []),
            ]}
          />
          {history.next_cursor !== undefined && limit < MAX_SHOWN && (
            <div class="actions">
              <button type="button" onClick={() => setLimit(limit + PAGE)}>
                Show older changes
              </button>
            </div>
          )}
          <p class="hint">This peer's history begins on {timeText(history.since)}.</p>
        </>
      )}
    </>
  );
}

/** A rollback leaves alone what people have enrolled. */
const isOfGateway = ({ type }: Change): boolean => type === "enrolment" || type === "person";

/** Returns the complete entries. If there is another page, drops the oldest entry, whose steps may continue there. */
function wholeEntriesOf({ changes, next_cursor }: History): HistoryEntry[] {
  return entriesOf(changes).slice(0, next_cursor === undefined ? undefined : -1);
}
