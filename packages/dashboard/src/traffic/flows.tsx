import {
  bytesText,
  type FlowsView,
  flowDurationText,
  flowNotes,
  localMomentReader,
  type MergedFlow,
  mergeFlows,
} from "@arctic/client/portable";
import { useState } from "preact/hooks";
import { RequestError } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { List } from "../parts/list.tsx";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/store.ts";
import { gatewaysAmong, MachineCell, machineText, Notes, pollOf } from "./parts.tsx";

const ROWS = 200;
const PATIENCE_MS = 15_000;

/** Searches the gateways' flow logs, as `arctic flows` does. */
export function FlowsPage({ state }: { readonly state: State }) {
  const { isRunning, refusal, run } = useAction<unknown>();
  const [view, setView] = useState<FlowsView | undefined>(undefined);
  const search = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setView(undefined);
    run(async () => {
      const query = queryOf(form);
      const poll = pollOf(`/v1/traffic/flows?${query}`, PATIENCE_MS);
      await poll(gatewaysAmong(state.peers), (replies) => setView(mergeFlows(replies, Number(query.get("limit")))));
    });
  };
  const problemOf = (field: string) => refusal?.issues?.find(({ path }) => path === `query.${field}`)?.message;
  const fields = [
    { name: "from", label: "Client", placeholder: "address or name" },
    { name: "to", label: "Server", placeholder: "address or name" },
    { name: "ports", label: "Ports", placeholder: "tcp/80,443 or ssh" },
    { name: "since", label: "Since", placeholder: "7d or yesterday" },
    { name: "until", label: "Until", placeholder: "now" },
    { name: "limit", label: "At most", placeholder: `${ROWS} flows` },
  ];
  const isExplained = fields.some(({ name }) => problemOf(name) !== undefined);
  return (
    <>
      <div class="page-head">
        <h1>Flows</h1>
      </div>
      <form onSubmit={search}>
        <div class="card fields">
          {fields.map(({ name, label, placeholder }) => (
            <Field key={name} label={label} problem={problemOf(name)}>
              <input name={name} placeholder={placeholder} autocapitalize="none" />
            </Field>
          ))}
        </div>
        <div class="actions">
          <button type="submit" class="primary" disabled={isRunning}>
            {isRunning ? "Searching…" : "Search"}
          </button>
        </div>
      </form>
      <Refusal error={isExplained ? undefined : refusal} />
      {view !== undefined && refusal === undefined && <Found view={view} isRunning={isRunning} />}
    </>
  );
}

function Found({ view, isRunning }: { readonly view: FlowsView; readonly isRunning: boolean }) {
  const rows = view.flows.map((flow, index) => ({ ...flow, index }));
  const none = view.has_more ? "None of the most recent flows match." : "No logged flow matches.";
  return (
    <>
      <Notes notes={flowNotes(view, exactTimeText)} />
      {rows.length === 0 && !isRunning && <p class="empty">{none}</p>}
      {rows.length > 0 && (
        <Card title="Connections, newest first">
          <List
            firstRows={ROWS}
            caption="Connections"
            rows={rows}
            keyOf={({ index }) => String(index)}
            columns={[
              {
                head: "Start",
                cell: ({ started_at }) => exactTimeText(started_at),
                sortKey: ({ started_at }) => started_at,
              },
              {
                head: "Client",
                cell: ({ client }) => <MachineCell machine={client} />,
                text: ({ client }) => machineText(client),
              },
              {
                head: "Server",
                text: ({ server, port }) => `${machineText(server)} ${port}`,
                cell: ({ server, port, dialled }) => (
                  <>
                    <MachineCell machine={server} />
                    <small class="detail">{dialled === undefined ? port : `${port}, dialled as ${dialled}`}</small>
                  </>
                ),
              },
              { head: "Duration", cell: flowDurationText, sortKey: durationOf, isNumber: true, isExtra: true },
              {
                head: "Download",
                cell: (flow) => bytesText(flow.bytes_received),
                sortKey: (flow) => flow.bytes_received,
                isNumber: true,
                isExtra: true,
              },
              {
                head: "Upload",
                cell: (flow) => bytesText(flow.bytes_sent),
                sortKey: (flow) => flow.bytes_sent,
                isNumber: true,
                isExtra: true,
              },
            ]}
          />
        </Card>
      )}
      {view.has_more && <p class="hint">There are older flows. Narrow the search, for example with Until.</p>}
    </>
  );
}

/**
 * Builds the query. The agent validates addresses and ports, but times are parsed here, in the browser's time zone.
 * Throws RequestError.
 */
function queryOf(form: FormData): URLSearchParams {
  const query = new URLSearchParams({ limit: String(ROWS) });
  for (const [name, value] of form) {
    const text = String(value).trim();
    if (text === "") continue;
    query.set(name, name === "since" || name === "until" ? momentOf(name, text) : text);
  }
  return query;
}

function momentOf(field: "since" | "until", text: string): string {
  const read = localMomentReader(field)(text);
  if (read.ok) return read.value;
  const message = `${text} ${read.problem}`;
  throw new RequestError(400, "INVALID_REQUEST", message, [{ path: `query.${field}`, message }]);
}

function durationOf({ started_at, ended_at }: MergedFlow): number {
  return (ended_at === undefined ? Date.now() : Date.parse(ended_at)) - Date.parse(started_at);
}

function exactTimeText(at: string): string {
  return new Date(at).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}
