import type { Peer, Service, Trace, TraceRequest } from "@arctic/agent/client";
import {
  atSessionGateway,
  deadGatewayHop,
  entryFor,
  gatewayFor,
  hopTitle,
  traceBothEnds,
} from "@arctic/agent/client/portable";
import { networksOfDevice } from "@arctic/core/access";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { Card, Field, Refusal, StateBadge, Table } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";
import type { State } from "../state/store.ts";

interface Traced extends Trace {
  readonly entry: Peer;
  readonly asked: TraceRequest;
}

const STATUS_TEXT = { ok: "ok", failing: "failing", unknown: "not tested" } as const;

/** Follows one connection through the cluster, as `arctic trace` does. */
export function TracePage({ state }: { readonly state: State }) {
  const { isRunning, result, refusal, run } = useAction<Traced>();
  const start = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    run(() => traced(state, (name) => String(form.get(name)).trim() || undefined));
  };
  return (
    <>
      <div class="page-head">
        <h1>Trace a connection</h1>
      </div>
      <form onSubmit={start}>
        <div class="card fields">
          <Field label="Client" problem={refusal?.problemOf("source")}>
            <input name="source" placeholder="address or device" />
          </Field>
          <Field label="At the site">
            <select name="entry">
              <option value="">automatic</option>
              {state.peers.map(({ id, name }) => (
                <option key={id} value={id}>
                  {name}
                </option>
              ))}
            </select>
          </Field>
          <Field label="Server" problem={refusal?.problemOf("destination")}>
            <input name="destination" required placeholder="192.168.2.10 or a device" />
          </Field>
          <Field label="Port" problem={refusal?.problemOf("port")}>
            <input name="port" inputMode="numeric" placeholder="none: ping" />
          </Field>
          <Field label="Protocol">
            <select name="protocol">
              <option value="">automatic</option>
              <option value="tcp">TCP</option>
              <option value="udp">UDP</option>
              <option value="icmp">ICMP</option>
            </select>
          </Field>
        </div>
        <div class="actions">
          <button type="submit" class="primary" disabled={isRunning}>
            {isRunning ? "Tracing…" : "Trace"}
          </button>
        </div>
      </form>
      <Refusal error={refusal} />
      <div aria-live="polite">{result !== undefined && <Hops traced={result} />}</div>
    </>
  );
}

function Hops({ traced: { entry, asked, source, hops } }: { readonly traced: Traced }) {
  const to = asked.port === undefined ? asked.destination : `${asked.destination} port ${asked.port}`;
  return (
    <Card title={`${source ?? "A client"} → ${to}, via ${entry.name}`}>
      <Table
        caption="Hops"
        rows={hops}
        keyOf={({ name }) => name}
        columns={[
          { head: "Hop", cell: hopTitle },
          { head: "Result", cell: ({ status }) => <StateBadge state={STATUS_TEXT[status]} /> },
          { head: "Finding", cell: ({ text }) => text },
        ]}
      />
    </Card>
  );
}

/** Runs the trace. The agent validates the values, so they are sent as typed. */
async function traced(
  { peers, networks: named, devices, reportByPeer }: State,
  typed: (field: string) => string | undefined,
): Promise<Traced> {
  // Resolve device names here: the client's address determines the entry gateway, and not every gateway accepts
  // names.
  const addressIn = (field: string) =>
    devices.find(({ name }) => name === typed(field)?.toLowerCase())?.address ?? typed(field);
  const source = addressIn("source");
  const destination = addressIn("destination");
  const port = typed("port");
  const protocol = typed("protocol") ?? (port === undefined ? "icmp" : "tcp");
  const asked = { source, destination, port, protocol } as TraceRequest;
  const networks = peers.map((peer) => ({
    peer,
    cidrs: reportByPeer.get(peer.id)?.networks.map(({ cidr }) => cidr) ?? [],
  }));
  const entry =
    peers.find(({ id }) => id === typed("entry")) ??
    gatewayFor(source ?? "", [...named, ...devices.map(atSessionGateway).flatMap(networksOfDevice)], peers) ??
    entryFor(source ?? "", networks) ??
    peers.find(({ is_local }) => is_local);
  if (entry === undefined) throw new Error("this peer is no longer a member of the cluster");
  if (entry.is_down) return { source, hops: [deadGatewayHop(entry)], entry, asked };
  const tracer = {
    trace: (peer: string, body: TraceRequest) => request<Trace>("POST", "/v1/trace", { peer, body }),
    exitOf: async (service: string) => {
      const { target_peer_id: id } = await request<Service>("GET", `/v1/services/${service}`);
      return { id, name: nameOf(peers, id) };
    },
  };
  return { ...(await traceBothEnds(tracer, entry.id, asked)), entry, asked };
}
