import { type HistoryEntry, lineagesOf } from "@arctic/controlplane";
import { useMemo, useState } from "preact/hooks";
import { isOfGateway, rollbackTo } from "../edit/rollback.ts";
import { Confirm } from "../parts/confirm.tsx";
import { Lines } from "../parts/folded.tsx";
import { timeText } from "../parts/format.ts";
import { List, searchWordsOf } from "../parts/list.tsx";
import { type Column, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { useHistory } from "../state/history.ts";
import { hasScope } from "../state/rights.ts";

const PAGE = 50;
const SHOWN_STEPS = 3;

const UNDO_COLUMN: Column<HistoryEntry> = {
  head: "Undo",
  cell: ({ id, steps }) => !steps.every(isOfGateway) && <Confirm verb="Roll back" ask={() => rollbackTo(id)} />,
};

/** Returns a list for each kind of step. The steps that a search has found are a kind of their own. */
function stepLines({ steps }: HistoryEntry, words: readonly string[]): string[][] {
  const isFound = (summary: string): boolean => words.some((word) => summary.toLowerCase().includes(word));
  const kinds = Map.groupBy(steps, ({ action, type, summary }) => `${action} ${type} ${isFound(summary)}`);
  return [...kinds.values()].map((alike) => alike.map(({ summary }) => summary));
}

/** Returns all names that each step's object has had, by the step's id. */
function namesByStep(entries: readonly HistoryEntry[]): ReadonlyMap<string, string> {
  const steps = entries.flatMap((entry) => entry.steps);
  return new Map(
    lineagesOf(steps).flatMap((lineage) => {
      const names = [...new Set(lineage.map(({ name }) => name))].join(" ");
      return lineage.map(({ id }) => [id, names] as const);
    }),
  );
}

const columnsFor = (words: readonly string[], names: ReadonlyMap<string, string>): Column<HistoryEntry>[] => [
  { head: "When", cell: ({ at }) => <time dateTime={at}>{timeText(at)}</time>, sortKey: ({ at }) => at },
  { head: "Who", cell: ({ by_name }) => by_name },
  {
    head: "What",
    text: ({ summary, steps }) => [summary, ...steps.flatMap((step) => [step.summary, names.get(step.id)])].join(" "),
    cell: (entry) => (
      <>
        {entry.summary}
        {entry.steps.length > 1 && <Lines lines={stepLines(entry, words)} shown={SHOWN_STEPS} />}
      </>
    ),
  },
  { head: "Change", cell: ({ id }) => <code>{id}</code>, text: ({ id }) => id },
];

/** Lists the changes with their authors and times, newest first. A search reads the whole history. */
export function HistoryPage({ state }: { readonly state: State }) {
  const [count, setCount] = useState(PAGE);
  const [words, setWords] = useState<readonly string[]>([]);
  const isSearching = words.length > 0;
  const { last: latest, refusal } = useHistory(isSearching ? Infinity : count);
  const names = useMemo(() => namesByStep(latest?.entries ?? []), [latest]);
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
            columns={[...columnsFor(words, names), ...(mayUndo ? [UNDO_COLUMN] : [])]}
            onSearch={(text) => setWords(searchWordsOf(text))}
          />
          {latest.hasMore && !isSearching && (
            <div class="actions">
              <button type="button" onClick={() => setCount(count + PAGE)}>
                Show older changes
              </button>
            </div>
          )}
          <p class="hint">This peer's history begins on {timeText(latest.since)}.</p>
        </>
      )}
    </>
  );
}
