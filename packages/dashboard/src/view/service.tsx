import type { Service } from "@arctic/client";
import { bytesText } from "@arctic/client/portable";
import { useEffect, useRef, useState } from "preact/hooks";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { linesOf } from "../edit/effects.tsx";
import { Lines } from "../parts/confirm.tsx";
import { Card, DescriptionList, Refusal, StateBadge, Table } from "../parts/parts.tsx";
import { setService } from "../state/live.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { type Sample, TrafficChart } from "./chart.tsx";

const READ_EVERY_MS = 2_000;
const KEPT_SAMPLES = 150;

export function ServicePage({ state, service }: { readonly state: State; readonly service: Service }) {
  const { peers } = state;
  const { reason } = service;
  const { samples, latest } = useTraffic(service);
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
            <DeleteButton service={service} />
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
              service.requires_interface && (service.desired_ipv4_cidr ?? service.desired_ipv6_cidr ?? "from DHCP"),
            ],
            ["Parent interface", service.requires_interface && service.interface_parent],
            [
              "Last probe",
              latest?.probed_at &&
                `${Math.max(0, Math.round((Date.now() - Date.parse(latest.probed_at)) / 1000))} s ago`,
            ],
            ["Open without a rule", service.opens.join("; ") || "nothing"],
            ["Servers see", service.fully_transparent ? "the client's address" : "the address of the target peer"],
            ["Connections", pegasus && `${pegasus.flows_open} open, ${pegasus.flows_total} since the start`],
            [
              "TCP",
              pegasus && `${bytesText(pegasus.bytes_in)} from clients, ${bytesText(pegasus.bytes_out)} to clients`,
            ],
            [
              "Other traffic",
              tempest && `${bytesText(tempest.bytes_in)} from clients, ${bytesText(tempest.bytes_out)} to clients`,
            ],
          ]}
        />
      </Card>
      <Card title="Traffic">
        <TrafficChart samples={samples} names={["from clients", "to clients"]} />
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
            ]}
          />
        )}
      </Card>
    </>
  );
}

/** Asks the source peer for the service's traffic while the page is open. */
function useTraffic({ id, source_peer_id }: Service) {
  const [latest, setLatest] = useState<Service>();
  const [samples, setSamples] = useState<readonly Sample[]>([]);
  const before = useRef<{ readonly at: number; readonly bytes: readonly [number, number] }>(undefined);
  useEffect(() => {
    const read = async () => {
      if (document.hidden) return;
      const service = await request("GET", `/v1/services/${id}`, { peer: source_peer_id }).catch(() => undefined);
      if (service?.traffic === undefined) return;
      setLatest(service);
      const { pegasus, tempest } = service.traffic;
      const now = {
        at: Date.now(),
        bytes: [pegasus.bytes_in + tempest.bytes_in, pegasus.bytes_out + tempest.bytes_out] as const,
      };
      const last = before.current;
      before.current = now;
      if (last === undefined) return;
      const rate = (side: 0 | 1) => (Math.max(0, now.bytes[side] - last.bytes[side]) * 8_000) / (now.at - last.at);
      setSamples((all) => [...all, { at: now.at, values: [rate(0), rate(1)] as const }].slice(-KEPT_SAMPLES));
    };
    void read();
    const timer = setInterval(read, READ_EVERY_MS);
    return () => clearInterval(timer);
  }, [id, source_peer_id]);
  return { latest, samples };
}

function DeleteButton({ service }: { readonly service: Service }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { refusal, run } = useAction<void>();
  // Keep the ETag from when the dialog opened. Events replace `service` when another operator changes it.
  const etag = useRef("*");
  const ask = (): void => {
    etag.current = service.etag ?? "*";
    run(async () => dialog.current?.showModal());
  };
  const remove = async (): Promise<void> => {
    await request("DELETE", `/v1/services/${service.id}`, { headers: { "if-match": etag.current } });
    location.hash = "#/services";
    setService(service.id, undefined);
  };
  return (
    <>
      <button type="button" class="danger" onClick={ask}>
        Delete
      </button>
      <dialog ref={dialog} aria-labelledby="delete-title">
        <h2 id="delete-title">Delete {service.name}?</h2>
        <p>Its connections end at once, and its clients no longer reach the other network.</p>
        <Lines lines={linesOf({ opens: service.closes, closes: service.opens })} />
        <Refusal error={refusal} />
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            Keep it
          </button>
          <button type="button" class="danger" onClick={() => run(remove)}>
            Delete
          </button>
        </div>
      </dialog>
    </>
  );
}
