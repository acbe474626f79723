import type { Service } from "@arctic/client";
import { List } from "../parts/list.tsx";
import { StateBadge } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";

export function Services({ state }: { readonly state: State }) {
  const { services } = state;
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
      {services.length === 0 ? (
        <p class="empty">There are no services yet. Most clusters need only networks and rules.</p>
      ) : (
        <ServiceTable state={state} services={services} />
      )}
    </>
  );
}

export function ServiceTable({ state, services }: { readonly state: State; readonly services: readonly Service[] }) {
  const { peers } = state;
  return (
    <List
      caption="Services"
      rows={services}
      keyOf={({ id }) => id}
      columns={[
        { head: "Name", cell: ({ id, name }) => <a href={`#/services/${id}`}>{name}</a>, text: ({ name }) => name },
        { head: "State", cell: (service) => <StateBadge state={service.state} />, text: (service) => service.state },
        { head: "From", cell: (service) => nameOf(peers, service.source_peer_id) },
        { head: "To", cell: (service) => nameOf(peers, service.target_peer_id) },
        {
          head: "Destinations",
          isExtra: true,
          text: ({ routes }) =>
            routes
              .flatMap(({ dest_cidr, source_cidr }) => [dest_cidr, source_cidr])
              .join(" ")
              .trim(),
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
