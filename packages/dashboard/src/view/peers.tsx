import type { Peer } from "@arctic/client";
import { OpenTickets } from "../edit/tickets.tsx";
import { millisText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { PeerBadge, peerWord } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

export function Peers({ state }: { readonly state: State }) {
  const { peers, services, overview } = state;
  const siteById = new Map(overview.sites.map((site) => [site.id, site]));
  const serviceCount = {
    head: "Services",
    cell: ({ id }: Peer) => services.filter((one) => one.source_peer_id === id || one.target_peer_id === id).length,
    isNumber: true,
  };
  return (
    <>
      <div class="page-head">
        <h1>Peers</h1>
        {hasScope(state, "peers.write") && (
          <a class="button" href="#/peers/invite">
            Invite a host
          </a>
        )}
      </div>
      <List<Peer>
        caption="Peers"
        rows={peers.toSorted((a, b) => Number(b.is_down === true) - Number(a.is_down === true))}
        keyOf={({ id }) => id}
        columns={[
          {
            head: "Name",
            cell: ({ id, name }) => <a href={`#/peers/${id}`}>{name}</a>,
            text: ({ name, description }) => `${name} ${description}`,
          },
          {
            head: "State",
            isState: true,
            cell: (peer) => <PeerBadge peer={peer} site={siteById.get(peer.id)} />,
            text: (peer) => peerWord(peer, siteById.get(peer.id)),
          },
          { head: "Path", cell: ({ id }) => siteById.get(id)?.line },
          {
            head: "Round trip",
            cell: ({ id }) => millisText(siteById.get(id)?.rtt_ms),
            sortKey: ({ id }) => siteById.get(id)?.rtt_ms,
            isNumber: true,
          },
          ...(services.length === 0 ? [] : [serviceCount]),
          {
            head: "LANs",
            cell: ({ id }) =>
              state.networks.flatMap(({ cidr, peer_ids }) => (peer_ids.includes(id) ? cidr : [])).join(", "),
          },
          { head: "Address", cell: ({ address, addresses }) => address ?? addresses[0] },
          { head: "Version", cell: ({ agent_version }) => agent_version },
        ]}
      />
      <OpenTickets state={state} />
    </>
  );
}
