import type { Service } from "@arctic/client";
import { Folded } from "../parts/folded.tsx";
import { List } from "../parts/list.tsx";
import { StateBadge } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";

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
        {
          head: "State",
          isState: true,
          cell: (service) => <StateBadge state={service.state} />,
          text: (service) => service.state,
        },
        { head: "From", cell: (service) => nameOf(peers, service.source_peer_id) },
        { head: "To", cell: (service) => nameOf(peers, service.target_peer_id) },
        { head: "Limit", cell: ({ bandwidth_limit_mbps: limit }) => (limit > 0 ? `${limit} Mbit/s` : "") },
        {
          head: "Destinations",
          text: ({ routes }) =>
            routes
              .flatMap(({ dest_cidr, source_cidr }) => [dest_cidr, source_cidr])
              .join(" ")
              .trim(),
          cell: ({ routes, requires_interface }) => {
            if (routes.length === 0) return requires_interface ? "by its own address" : "none";
            const destinations = routes.map(({ dest_cidr = "any" }) => dest_cidr);
            return (
              <Folded items={destinations} shown={2}>
                {(some) => some.join(", ")}
              </Folded>
            );
          },
        },
      ]}
    />
  );
}
