import {
  bytesText,
  type FlowsView,
  flowDurationText,
  flowNotes,
  localMomentReader,
  type MergedFlow,
  mergeFlows,
} from "@arctic/client/portable";
import type { Reader } from "@arctic/core/readers";
import { pollOf } from "../api/gateway-replies.ts";
import { readSearchedPorts } from "../form/ports.ts";
import { SearchForm } from "../form/search-form.tsx";
import type { TypedForm } from "../form/typed-form.ts";
import { List } from "../parts/list.tsx";
import { Card } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hostNames } from "../state/names.ts";
import { gatewaysAmong, MachineCell, machineText, Notes } from "./parts.tsx";

const ROWS = 200;
const PATIENCE_MS = 15_000;

/** Searches the gateways' flow logs, as `arctic flows` does. */
export function FlowsPage({ state }: { readonly state: State }) {
  const names = hostNames(state);
  const fields = [
    { label: "Client", path: "from", names, isList: true, placeholder: "address, name or person" },
    { label: "Server", path: "to", names, isList: true, placeholder: "address or name" },
    { label: "Ports", path: "ports", placeholder: "443, udp/53 or ssh" },
    { label: "Since", path: "since", placeholder: "7d or yesterday" },
    { label: "Until", path: "until", placeholder: "now" },
    { label: "At most", path: "limit", placeholder: `${ROWS} flows` },
  ];
  const search = async (form: TypedForm, show: (view: FlowsView) => void): Promise<FlowsView> => {
    const query = queryOf(form);
    const limit = Number(query.get("limit"));
    const poll = pollOf(`/v1/traffic/flows?${query}`, PATIENCE_MS);
    return mergeFlows(await poll(gatewaysAmong(state.peers), (replies) => show(mergeFlows(replies, limit))), limit);
  };
  return (
    <>
      <div class="page-head">
        <h1>Flows</h1>
      </div>
      <SearchForm verb="Search" fields={fields} ask={search}>
        {(view, isWhole) => <Found view={view} isWhole={isWhole} />}
      </SearchForm>
    </>
  );
}

function Found({ view, isWhole }: { readonly view: FlowsView; readonly isWhole: boolean }) {
  const rows = view.flows.map((flow, index) => ({ ...flow, index }));
  const none = view.has_more ? "None of the most recent flows match." : "No logged flow matches.";
  return (
    <>
      <Notes notes={flowNotes(view, exactTimeText)} />
      {rows.length === 0 && isWhole && <p class="empty">{none}</p>}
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
              { head: "Duration", cell: flowDurationText, sortKey: durationOf, isNumber: true },
              {
                head: "Download",
                cell: (flow) => bytesText(flow.bytes_received),
                sortKey: (flow) => flow.bytes_received,
                isNumber: true,
              },
              {
                head: "Upload",
                cell: (flow) => bytesText(flow.bytes_sent),
                sortKey: (flow) => flow.bytes_sent,
                isNumber: true,
              },
              { head: "Gateways", cell: ({ gateways }) => gateways.join(", ") },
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
function queryOf(form: TypedForm): URLSearchParams {
  const optional = <T,>(label: string, reader: Reader<T>) =>
    form.text(label) === "" ? undefined : form.one(label, reader);
  const query = {
    from: form.text("Client"),
    to: form.text("Server"),
    ports: optional("Ports", readSearchedPorts)?.join(),
    since: optional("Since", localMomentReader("since")),
    until: optional("Until", localMomentReader("until")),
    limit: form.text("At most") || String(ROWS),
  };
  return new URLSearchParams(Object.entries(query).filter((entry): entry is [string, string] => Boolean(entry[1])));
}

function durationOf({ started_at, ended_at }: MergedFlow): number {
  return (ended_at === undefined ? Date.now() : Date.parse(ended_at)) - Date.parse(started_at);
}

function exactTimeText(at: string): string {
  return new Date(at).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}
