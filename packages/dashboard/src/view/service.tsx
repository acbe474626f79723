import type { Service } from "@arctic/client";
import { agoText, bytesText } from "@arctic/client/portable";
import { effectsBetween } from "@arctic/controlplane";
import { type Read, useReading } from "../api/readings.ts";
import { request, unchangedSince } from "../api/request.ts";
import { linesOf } from "../edit/effects.ts";
import { Confirm, type Question } from "../parts/confirm.tsx";
import { Lines } from "../parts/folded.tsx";
import { timeText } from "../parts/format.ts";
import { Card, DescriptionList, StateBadge, Table } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import { type Sample, TrafficChart } from "./chart.tsx";

const READ_EVERY_MS = 2_000;
const KEPT_SAMPLES = 150;

export function ServicePage({ state, service }: { readonly state: State; readonly service: Service }) {
  const { peers } = state;
  const { reason } = service;
  const { samples, latest } = useTraffic(state, service);
  const source = service.source_peer_id;
  const target = service.target_peer_id;
  const { pegasus, tempest } = latest?.traffic ?? {};
  return (
    <>
      <div class="page-head">
        <h1>{service.name}</h1>
        {hasScope(state, "services.write") && (
          <div class="actions">
            <a class="button" href={`#/services/${service.id}/edit`}>
              Edit
            </a>
            <Confirm verb="Delete" ask={() => deletion(service)} />
          </div>
        )}
      </div>
      <Card title="State" side={<StateBadge state={service.state} />}>
        {reason !== undefined && <p class="reason">{reason}</p>}
        <DescriptionList
          rows={[
            ["From", <a href={`#/peers/${source}`}>{nameOf(peers, source)}</a>],
            ["To", <a href={`#/peers/${target}`}>{nameOf(peers, target)}</a>],
            ["Limit", service.bandwidth_limit_mbps > 0 && `${service.bandwidth_limit_mbps} Mbit/s in each direction`],
            [
              "Own address",
              service.requires_interface &&
                ([service.desired_ipv4_cidr, service.desired_ipv6_cidr].filter(Boolean).join(", ") || "from DHCP"),
            ],
            ["Parent interface", service.requires_interface && service.interface_parent],
            ["Last probe", latest?.probed_at && agoText(latest.probed_at, Date.now())],
            ["Approval", service.approval === "missing" && "missing"],
            ["Follows the rules", service.follows_rules ? "yes" : "no"],
            [
              "Open without a rule",
              service.opens.length === 0 ? "nothing" : <Lines lines={[service.opens]} shown={3} />,
            ],
            ["Servers see", service.fully_transparent ? "the client's address" : "the address of the target peer"],
            ["Connections", pegasus && `${pegasus.flows_open} open, ${pegasus.flows_total} since the start`],
            [
              "TCP",
              pegasus && `${bytesText(pegasus.bytes_in)} from clients, ${bytesText(pegasus.bytes_out)} to clients`,
            ],
            [
              "Other traffic",
              tempest &&
                `${tempest.packets_in} packets (${bytesText(tempest.bytes_in)}) from clients, ${tempest.packets_out} (${bytesText(tempest.bytes_out)}) to clients`,
            ],
            ["TCP between peers", service.transport_type],
            ["Created", timeText(service.created_at)],
            ["Id", <code>{service.id}</code>],
          ]}
        />
      </Card>
      <Card title="Traffic">
        <TrafficChart samples={samples} isCurrent={latest !== undefined} names={["from clients", "to clients"]} />
      </Card>
      <Card title="Routes">
        {service.routes.length === 0 ? (
          <p class="empty">It has no routes.</p>
        ) : (
          <Table
            caption="Routes"
            rows={service.routes}
            keyOf={({ route_id }) => String(route_id)}
            columns={[
              { head: "Clients in", cell: ({ source_cidr }) => source_cidr ?? "any network" },
              { head: "Destinations", cell: ({ dest_cidr }) => dest_cidr ?? "any" },
              { head: "Priority", cell: ({ priority }) => priority, isNumber: true },
              { head: "Weight", cell: ({ weight }) => weight, isNumber: true },
              { head: "Id", cell: ({ route_id }) => route_id, isNumber: true },
            ]}
          />
        )}
      </Card>
    </>
  );
}

interface Traffic {
  readonly service: Service;
  readonly at: number;
  readonly samples: readonly Sample[];
}

/** Asks the source peer for the service's traffic. `latest` is absent while that peer does not answer. */
function useTraffic(
  { peers }: State,
  { id, source_peer_id }: Service,
): { latest?: Service | undefined; samples: readonly Sample[] } {
  const read: Read<Traffic> = async (before) => {
    const service = await request("GET", `/v1/services/${id}`, { peer: source_peer_id });
    const at = Date.now();
    if (before?.service.traffic === undefined || service.traffic === undefined)
      return { service, at, samples: before?.samples ?? [] };
    const rate = (field: "bytes_in" | "bytes_out"): number =>
      (Math.max(0, bytesOf(service, field) - bytesOf(before.service, field)) * 8_000) / (at - before.at);
    const sample = { at, values: [rate("bytes_in"), rate("bytes_out")] as const };
    return { service, at, samples: [...before.samples, sample].slice(-KEPT_SAMPLES) };
  };
  const isEnabled = peers.some((peer) => peer.id === source_peer_id && peer.is_down !== true);
  const { value, last } = useReading(["traffic", id], read, { source: "remote", everyMs: READ_EVERY_MS, isEnabled });
  const isCurrent = value?.service.traffic !== undefined && Date.now() - value.at < 3 * READ_EVERY_MS;
  return { latest: isCurrent ? value.service : undefined, samples: last?.samples ?? NO_SAMPLES };
}

const NO_SAMPLES: readonly Sample[] = [];

function bytesOf({ traffic }: Service, field: "bytes_in" | "bytes_out"): number {
  return traffic === undefined ? 0 : traffic.pegasus[field] + traffic.tempest[field];
}

async function deletion(service: Service): Promise<Question> {
  const present = await request("GET", `/v1/services/${service.id}`);
  return {
    title: `Delete ${service.name}?`,
    lines: ["The connections that it carries end at once.", ...linesOf(effectsBetween(present, undefined))],
    act: async () => {
      await request("DELETE", `/v1/services/${service.id}`, { headers: unchangedSince(service.etag ?? "*") });
      location.replace("#/services");
    },
  };
}
