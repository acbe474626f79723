import type { Peer } from "@arctic/agent/client";
import { OpenTickets } from "../edit/tickets.tsx";
import { millisText } from "../parts/format.ts";
import { StateBadge, Table } from "../parts/parts.tsx";
import { peerState } from "../state/findings.ts";
import { hasScope } from "../state/rights.ts";
import type { ReportPair, State } from "../state/store.ts";

export function Peers({ state }: { readonly state: State }) {
  const { peers, services, reportByPeer } = state;
  const own = [...reportByPeer.values()].find(({ report }) =>
    peers.some(({ id, is_local }) => is_local && id === report.peer_id),
  );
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
      <Table
        caption="Peers"
        rows={peers.toSorted((a, b) => Number(b.is_down === true) - Number(a.is_down === true))}
        keyOf={({ id }) => id}
        columns={[
          { head: "Name", cell: ({ id, name }) => <a href={`#/peers/${id}`}>{name}</a> },
          { head: "State", cell: (peer) => <StateBadge state={peerState(peer)} /> },
          { head: "Round trip", cell: (peer) => roundTrip(peer, own), isNumber: true },
          {
            head: "Services",
            cell: ({ id }) => services.filter((one) => one.source_peer_id === id || one.target_peer_id === id).length,
            isNumber: true,
          },
          {
            head: "LANs",
            cell: ({ id }) =>
              state.networks.flatMap(({ cidr, peer_ids }) => (peer_ids.includes(id) ? cidr : [])).join(", "),
            isExtra: true,
          },
          { head: "Address", cell: ({ address, addresses }) => address ?? addresses[0], isExtra: true },
          { head: "Version", cell: ({ agent_version }) => agent_version, isExtra: true },
        ]}
      />
      <OpenTickets state={state} />
    </>
  );
}

function roundTrip({ id, is_local, is_down }: Peer, own: ReportPair | undefined): string {
  if (is_local) return "this peer";
  if (is_down === true) return millisText(undefined);
  return millisText(own?.report.links.find(({ peer_id }) => peer_id === id)?.rtt_ms);
}
