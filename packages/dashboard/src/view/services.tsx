import type { Service } from "@arctic/agent/client";
import { useState } from "preact/hooks";
import { countText } from "../parts/format.ts";
import { StateBadge, Table } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";

/** The maximum number of rows, to keep the page fast. The search finds the remaining services. */
const SHOWN = 200;

export function Services({ state }: { readonly state: State }) {
  const { services, peers } = state;
  const [search, setSearch] = useState("");
  const words = search
    .toLowerCase()
    .split(" ")
    .filter((word) => word !== "");
  const rows = services.filter((service) => {
    const text = [
      service.name,
      nameOf(peers, service.source_peer_id),
      nameOf(peers, service.target_peer_id),
      service.state,
      ...service.routes.flatMap(({ source_cidr, dest_cidr }) => [source_cidr ?? "", dest_cidr ?? ""]),
    ].join(" ");
    return words.every((word) => text.toLowerCase().includes(word));
  });
  return (
    <>
      <div class="page-head">
        <h1>Services</h1>
        {hasScope(state, "services.write") && (
          <a class="button" href="#/services/new">
            New service
          </a>
        )}
      </div>
      <label class="search">
        <span class="unseen">Search by name, peer, network or state</span>
        <input
          type="search"
          placeholder="Name, peer, network or state"
          value={search}
          onInput={(event) => setSearch(event.currentTarget.value)}
        />
      </label>
      {rows.length === 0 ? (
        <p class="empty">{services.length === 0 ? "There are no services yet." : "No service matches."}</p>
      ) : (
        <ServiceTable state={state} services={rows.slice(0, SHOWN)} />
      )}
      {rows.length > SHOWN && <p class="hint">{`${SHOWN} of ${countText(rows.length, "service")} are shown.`}</p>}
    </>
  );
}

export function ServiceTable({ state, services }: { readonly state: State; readonly services: readonly Service[] }) {
  const { peers } = state;
  return (
    <Table
      caption="Services"
      rows={services}
      keyOf={({ id }) => id}
      columns={[
        { head: "Name", cell: ({ id, name }) => <a href={`#/services/${id}`}>{name}</a> },
        { head: "State", cell: (service) => <StateBadge state={service.state} /> },
        { head: "From", cell: (service) => nameOf(peers, service.source_peer_id) },
        { head: "To", cell: (service) => nameOf(peers, service.target_peer_id) },
        {
          head: "Destinations",
          isExtra: true,
          cell: ({ routes, requires_interface }) =>
            routes.length === 0
              ? requires_interface
                ? "by its own address"
                : "none"
              : `${routes[0]?.dest_cidr ?? "any"}${routes.length > 1 ? ` and ${routes.length - 1} more` : ""}`,
        },
      ]}
    />
  );
}
