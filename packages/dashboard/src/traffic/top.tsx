import {
  type BusyMachine,
  mergeTop,
  rateText,
  type TopView,
  type TrafficRate,
  topNotes,
  topRowsToAsk,
} from "@arctic/client/portable";
import { useState } from "preact/hooks";
import { useGatewayReplies } from "../api/gateway-replies.ts";
import { Card, type Column, Field, Refusal, Table } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { gatewaysAmong, MachineCell, Notes } from "./parts.tsx";

const ROWS = 10;
/** A measurement takes one second, so with this pause the page updates every two seconds. */
const PAUSE_MS = 1_000;

const RATES: readonly Column<TrafficRate>[] = [
  { head: "Download", cell: ({ download_bps }) => rateText(download_bps), isNumber: true },
  { head: "Upload", cell: ({ upload_bps }) => rateText(upload_bps), isNumber: true },
  { head: "Flows", cell: ({ flows }) => flows, isNumber: true },
];

/** Shows the busiest clients, servers and ports, as `arctic top` does. */
export function TopPage({ state }: { readonly state: State }) {
  const [peerId, setPeerId] = useState("");
  const gateways = gatewaysAmong(state.peers).filter(({ id }) => peerId === "" || id === peerId);
  const { value: replies, refusal } = useGatewayReplies(
    `/v1/traffic/top?limit=${topRowsToAsk(ROWS)}`,
    gateways,
    PAUSE_MS,
  );
  const view = replies && mergeTop(replies, peerId === "" ? "cluster" : "gateway", ROWS);
  return (
    <>
      <div class="page-head">
        <h1>Traffic</h1>
        <Field label="Through">
          <select value={peerId} onChange={(event) => setPeerId(event.currentTarget.value)}>
            <option value="">all gateways</option>
            {gatewaysAmong(state.peers).map(({ id, name }) => (
              <option key={id} value={id}>
                {name}
              </option>
            ))}
          </select>
        </Field>
      </div>
      <Refusal error={refusal} />
      {view !== undefined && <Notes notes={topNotes(view)} />}
      {view === undefined && refusal === undefined && <p class="empty">Measuring…</p>}
      {view?.gateways.some((gateway) => gateway.state === "answered") && <Busiest view={view} />}
    </>
  );
}

function Busiest({ view: { scope, total, clients, servers, ports } }: { readonly view: TopView }) {
  if (total.flows === 0) return <p class="empty">No traffic in the last second.</p>;
  const machine = (head: string): Column<BusyMachine> => ({ head, cell: (row) => <MachineCell machine={row} /> });
  const entry: Column<BusyMachine>[] =
    scope === "cluster" ? [{ head: "Gateway", cell: ({ gateways }) => gateways.join(", ") }] : [];
  return (
    <>
      <ul class="tiles rates">
        <Tile title="Download" value={rateText(total.download_bps)} hint="servers to clients" />
        <Tile title="Upload" value={rateText(total.upload_bps)} hint="clients to servers" />
        <Tile title="Active flows" value={total.flows.toLocaleString("en")} hint="in the last second" />
      </ul>
      <Card title="Clients">
        <Table<BusyMachine>
          caption="The busiest clients"
          rows={clients}
          keyOf={({ address, gateways }) => `${address} ${gateways[0]}`}
          columns={[machine("Client"), ...entry, ...RATES]}
        />
      </Card>
      <Card title="Servers">
        <Table<BusyMachine>
          caption="The busiest servers"
          rows={servers}
          keyOf={({ address }) => address}
          columns={[machine("Server"), ...RATES]}
        />
      </Card>
      <Card title="Ports">
        <Table<TopView["ports"][number]>
          caption="The busiest ports"
          rows={ports}
          keyOf={({ port }) => port}
          columns={[{ head: "Port", cell: ({ port }) => port }, ...RATES]}
        />
      </Card>
    </>
  );
}

function Tile({ title, value, hint }: { readonly title: string; readonly value: string; readonly hint: string }) {
  return (
    <li class="tile">
      <span>{title}</span>
      <strong>{value}</strong>
      <small>{hint}</small>
    </li>
  );
}
