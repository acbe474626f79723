/** Lists the gateways' resolvers, each with what `arctic names resolver` shows there. */
import type { Client, Peer } from "@arctic/client";
import { useGatewayReplies } from "../api/gateway-replies.ts";
import { Folded } from "../parts/folded.tsx";
import { List } from "../parts/list.tsx";
import { Card } from "../parts/parts.tsx";

const EVERY_MS = 8_000;

interface Props {
  readonly peers: readonly Peer[];
  readonly resolvers: Awaited<ReturnType<Client["listNames"]>>["resolvers"];
}

export function Resolvers({ peers, resolvers }: Props) {
  const gateways = peers.filter(({ id }) => resolvers.some(({ peer_id }) => peer_id === id));
  const { value: replies = [] } = useGatewayReplies("/v1/resolver", gateways, EVERY_MS);
  const reports = new Map(
    replies.flatMap((reply) => (reply.state === "answered" ? [[reply.peer.id, reply.value]] : [])),
  );
  const rows = resolvers.map((resolver) => ({ ...resolver, report: reports.get(resolver.peer_id) }));
  return (
    <Card title="Resolvers">
      {rows.length === 0 ? (
        <p class="empty">The gateways start their resolvers once you name a server or forward a domain.</p>
      ) : (
        <List
          caption="Resolvers"
          rows={rows}
          firstRows={10}
          keyOf={({ peer_id }) => peer_id}
          columns={[
            { head: "Gateway", cell: ({ name }) => name },
            { head: "Addresses", cell: ({ addresses }) => addresses.join(", ") || "only for its devices" },
            {
              head: "State",
              isState: true,
              cell: ({ report }) =>
                report === undefined
                  ? "unknown"
                  : report.is_running
                    ? "running"
                    : report.is_off
                      ? "turned off"
                      : "not running",
            },
            { head: "Upstreams", cell: ({ report }) => report?.upstreams.join(", ") },
            {
              head: "Clients",
              cell: ({ report }) => report && <Folded items={report.clients}>{(some) => some.join(", ")}</Folded>,
            },
          ]}
        />
      )}
    </Card>
  );
}
