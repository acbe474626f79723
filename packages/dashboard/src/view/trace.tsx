import type { NamedEnd, Peer, Trace, TraceRequest } from "@arctic/client";
import {
  atSessionGateway,
  clientAddresses,
  deadGatewayHop,
  entryFor,
  gatewayFor,
  stepsOf,
  traceBothEnds,
} from "@arctic/controlplane";
import { networksOfDevice } from "@arctic/core/access";
import { parseAnyAddress } from "@arctic/core/cidr";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { Finding } from "../parts/finding.tsx";
import { NameInput } from "../parts/name-input.tsx";
import { Card, Field, Refusal, StateBadge, Table } from "../parts/parts.tsx";
import { hostNames, nameOf } from "../state/names.ts";
import type { State } from "../state/store.ts";

interface Traced extends Trace {
  readonly entry: Peer;
  readonly asked: TraceRequest;
}

const STATUS_TEXT = { ok: "ok", failing: "failing", unknown: "not tested" } as const;

/** Follows one connection through the cluster, as `arctic trace` does. */
export function TracePage({ state }: { readonly state: State }) {
  const { isRunning, result, refusal, run } = useAction<Traced>();
  const withAddress = state.services.filter(({ requires_interface }) => requires_interface);
  const start = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    run(() => runTrace(state, (name) => String(form.get(name) ?? "").trim() || undefined));
  };
  return (
    <>
      <div class="page-head">
        <h1>Trace a connection</h1>
      </div>
      <form onSubmit={start}>
        <div class="card fields">
          <Field label="Client" problem={refusal?.problemOf("source")}>
            <NameInput names={hostNames(state)} name="source" placeholder="address or name" />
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
            <NameInput names={hostNames(state)} name="destination" required placeholder="192.168.2.10 or a name" />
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
          {withAddress.length > 0 && (
            <Field label="Service" hint="If the client uses its address as the gateway">
              <select name="service">
                <option value="">none</option>
                {withAddress.map(({ id, name }) => (
                  <option key={id} value={id}>
                    {name}
                  </option>
                ))}
              </select>
            </Field>
          )}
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

function Hops({ traced }: { readonly traced: Traced }) {
  const { entry, asked, source, destination = asked.destination } = traced;
  const to = asked.port === undefined ? destination : `${destination} port ${asked.port}`;
  return (
    <Card title={`${source ?? "A client"} → ${to}, via ${entry.name}`}>
      <Table
        caption="Hops"
        rows={stepsOf(traced)}
        keyOf={({ title }) => title}
        columns={[
          { head: "Hop", cell: ({ title }) => title },
          { head: "Result", cell: ({ status }) => <StateBadge state={STATUS_TEXT[status]} /> },
          { head: "Finding", cell: (step) => <Finding of={step} /> },
        ]}
      />
    </Card>
  );
}

/** Runs the trace. The agent validates the values, so they are sent as typed. */
async function runTrace(
  { peers, networks: named, devices, reportByPeer }: State,
  typed: (field: string) => string | undefined,
): Promise<Traced> {
  // Resolve device names here: the client's address determines the entry gateway, and not every gateway accepts
  // names.
  const addressIn = (field: string) =>
    devices.find(({ name }) => name === typed(field)?.toLowerCase())?.address ?? typed(field);
  const tracer = tracerOf(peers);
  const client = addressIn("source");
  const destination = addressIn("destination") ?? "";
  const isNamed = client !== undefined && parseAnyAddress(client) === undefined;
  // The trace itself reports a client that is not a valid name.
  const [source = client] = isNamed ? await clientAddresses(addressesOf, client, destination).catch(() => []) : [];
  const port = typed("port");
  const protocol = typed("protocol") ?? (port === undefined ? "icmp" : "tcp");
  const asked = { source, destination, port, protocol, service_id: typed("service") } as TraceRequest;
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
  return { ...(await traceBothEnds(tracer, entry.id, asked)), entry, asked };
}

function tracerOf(peers: readonly Peer[]): Parameters<typeof traceBothEnds>[0] {
  return {
    trace: (peer, body) => request("POST", "/v1/trace", { peer, body }),
    exitOf: async (service) => {
      const { target_peer_id: id } = await request("GET", `/v1/services/${service}`);
      return { id, name: nameOf(peers, id) };
    },
  };
}

function addressesOf(name: string): Promise<NamedEnd> {
  return request("GET", `/v1/access/addresses?${new URLSearchParams({ name })}`);
}
