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
import { pollOf } from "../api/gateway-replies.ts";
import { request } from "../api/request.ts";
import { readOnePort } from "../form/ports.ts";
import { SearchForm } from "../form/search-form.tsx";
import type { FieldSpec, TypedForm } from "../form/typed-form.ts";
import { Finding } from "../parts/finding.tsx";
import { Card, StateBadge, Table } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hostNames, nameOf } from "../state/names.ts";

interface Traced extends Trace {
  readonly entry: Peer;
  readonly asked: TraceRequest;
}

const STATUS_TEXT = { ok: "ok", failing: "failing", unknown: "not tested" } as const;

/** Follows one connection through the cluster, as `arctic trace` does. */
export function TracePage({ state }: { readonly state: State }) {
  const names = hostNames(state);
  const optionsOf = (
    none: string,
    items: readonly { readonly id: string; readonly name: string }[],
  ): NonNullable<FieldSpec["options"]> => [["", none], ...items.map(({ id, name }) => [id, name] as const)];
  const withAddress = state.services.filter(({ requires_interface }) => requires_interface);
  const service = {
    label: "Service",
    hint: "If the client uses its address as the gateway",
    options: optionsOf("none", withAddress),
  };
  const fields = [
    { label: "Client", path: "source", names, placeholder: "address or name" },
    { label: "At the site", options: optionsOf("automatic", state.peers) },
    { label: "Server", path: "destination", names, isRequired: true, placeholder: "192.168.2.10 or a name" },
    { label: "Port", path: "port", hint: "Leave empty for a ping", placeholder: "443, udp/53 or ssh" },
    ...(withAddress.length > 0 ? [service] : []),
  ];
  return (
    <>
      <div class="page-head">
        <h1>Trace a connection</h1>
      </div>
      <SearchForm verb="Trace" fields={fields} ask={(form) => runTrace(state, form)}>
        {(traced) => <Hops traced={traced} />}
      </SearchForm>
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
async function runTrace({ peers, networks, devices }: State, form: TypedForm): Promise<Traced> {
  const typed = (label: string): string | undefined => form.text(label) || undefined;
  const [protocol, port] = (form.text("Port") === "" ? "icmp" : form.one("Port", readOnePort)).split("/");
  // Resolve device names here: the client's address determines the entry gateway, and not every gateway accepts
  // names.
  const addressIn = (field: string) =>
    devices.find(({ name }) => name === typed(field)?.toLowerCase())?.address ?? typed(field);
  const tracer = tracerOf(peers);
  const client = addressIn("Client");
  const destination = addressIn("Server") ?? "";
  const isNamed = client !== undefined && parseAnyAddress(client) === undefined;
  // The trace itself reports a client that is not a valid name.
  const [source = client] = isNamed ? await clientAddresses(addressesOf, client, destination).catch(() => []) : [];
  const asked = { source, destination, port, protocol, service_id: typed("Service") } as TraceRequest;
  const entry =
    peers.find(({ id }) => id === typed("At the site")) ??
    gatewayFor(source ?? "", [...networks, ...devices.map(atSessionGateway).flatMap(networksOfDevice)], peers) ??
    (source === undefined ? undefined : entryFor(source, await attachedNetworks(peers))) ??
    peers.find(({ is_local }) => is_local);
  if (entry === undefined) throw new Error("this peer is no longer a member of the cluster");
  if (entry.is_down) return { source, hops: [deadGatewayHop(entry)], entry, asked };
  return { ...(await traceBothEnds(tracer, entry.id, asked)), entry, asked };
}

const REPORT_PATIENCE_MS = 3_000;

async function attachedNetworks(peers: readonly Peer[]): Promise<{ peer: Peer; cidrs: string[] }[]> {
  const replies = await pollOf("/v1/report", REPORT_PATIENCE_MS)(peers);
  return peers.map((peer, at) => {
    const reply = replies[at];
    return { peer, cidrs: reply?.state === "answered" ? reply.value.networks.map(({ cidr }) => cidr) : [] };
  });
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
