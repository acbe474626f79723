import type { Change } from "@arctic/client";
import type { HistoryEntry } from "@arctic/controlplane";
import { useState } from "preact/hooks";
import { rollbackTo } from "../edit/rollback.ts";
import { Confirm } from "../parts/confirm.tsx";
import { Lines } from "../parts/folded.tsx";
import { timeText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { type Column, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { type LatestChanges, useHistory } from "../state/history.ts";
import { hasScope } from "../state/rights.ts";

const PAGE = 50;
const SHOWN_STEPS = 5;

const COLUMNS: readonly Column<HistoryEntry>[] = [
  { head: "When", cell: ({ at }) => <time dateTime={at}>{timeText(at)}</time>, sortKey: ({ at }) => at },
  { head: "Who", cell: ({ by_name }) => by_name },
  {
    head: "What",
    text: ({ summary, steps }) => [summary, ...steps.map((step) => step.summary)].join(" "),
    cell: ({ summary, steps }) => (
      <>
        {summary}
        {steps.length > 1 && <Lines lines={[steps.map((step) => step.summary)]} shown={SHOWN_STEPS} />}
      </>
    ),
  },
  { head: "Change", cell: ({ id }) => <code>{id}</code>, text: ({ id }) => id },
];

/** Lists the changes with their authors and times, newest first. A search reads the whole history. */
export function HistoryPage({ state }: { readonly state: State }) {
  const [count, setCount] = useState(PAGE);
  const [isSearching, setSearching] = useState(false);
  const { last: latest, refusal } = useHistory(isSearching ? Infinity : count);
  const mayUndo = hasScope(state, "access.write") && hasScope(state, "services.write");
  return (
    <>
      <div class="page-head">
        <h1>History</h1>
      </div>
      <Refusal error={refusal} />
      {isSearching && latest?.hasMore && <p class="hint">Reading the older changes…</p>}
      {latest !== undefined && (
        <>
          <List
            firstRows={count}
            caption="Changes"
            rows={latest.entries}
            keyOf={({ id }) => id}
            columns={mayUndo ? [...COLUMNS, undoColumn(latest)] : COLUMNS}
            onSearch={(text) => setSearching(text !== "")}
          />
          {latest.hasMore && !isSearching && (
            <div class="actions">
              <button type="button" onClick={() => setCount(count + PAGE)}>
                Show older changes
              </button>
            </div>
          )}
          <p class="hint">This peer's history begins on {timeText(latest.history.since)}.</p>
        </>
      )}
    </>
  );
}

function undoColumn({ history }: LatestChanges): Column<HistoryEntry> {
  const ask = ({ id }: HistoryEntry) =>
    rollbackTo(id, { ...history, changes: history.changes.filter((one) => !isOfGateway(one)) });
  return {
    head: "Undo",
    cell: (entry) => !entry.steps.every(isOfGateway) && <Confirm verb="Roll back" ask={() => ask(entry)} />,
  };
}

/** A rollback leaves alone what people have enrolled. */
const isOfGateway = ({ type }: Change): boolean => type === "enrolment" || type === "person";
