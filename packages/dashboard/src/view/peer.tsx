import type { Peer, Report } from "@arctic/client";
import { bytesText, rateText } from "@arctic/client/portable";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { LinkHistoryCard } from "../links/history-card.tsx";
import { lossText, millisText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { Card, DescriptionList, PeerBadge, Refusal, StateBadge, Table } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { ServiceTable } from "./services.tsx";

export function PeerPage({ state, peer }: { readonly state: State; readonly peer: Peer }) {
  const { peers, services, reportByPeer } = state;
  const reported = reportByPeer.get(peer.id);
  const own = services.filter((one) => one.source_peer_id === peer.id || one.target_peer_id === peer.id);
  return (
    <>
      <div class="page-head">
        <h1>{peer.name}</h1>
        {hasScope(state, "peers.write") && !peer.is_follower && (
          <a class="button" href={`#/peers/${peer.id}/edit`}>
            Edit
          </a>
        )}
      </div>
      <Card title="State" side={<PeerBadge peer={peer} site={state.overview.sites.find(({ id }) => id === peer.id)} />}>
        {peer.description !== "" && <p>{peer.description}</p>}
        <DescriptionList
          rows={[
            ["Addresses", peer.addresses.join(", ")],
            ["Networks", reported?.networks.map(({ cidr, link }) => `${cidr} (${link})`).join(", ")],
            ["Agent", peer.is_follower ? "none: it embeds core, and follows the cluster" : peer.agent_version],
            ["Last seen", peer.is_down === true && peer.last_seen_at && new Date(peer.last_seen_at).toLocaleString()],
            ["Data plane", !peer.has_dataplane && "none, so it carries no traffic"],
            ["Id", <code>{peer.id}</code>],
          ]}
        />
        {reported !== undefined && <Checks checks={reported.checks} />}
        {peer.is_down !== true && !peer.is_follower && <HostCheck peer={peer} />}
      </Card>
      <Uplinks uplinks={reported?.uplinks} />
      {reported !== undefined && reported.links.length > 0 && (
        <Card title="Links">
          <List
            caption={`Links of ${peer.name}`}
            rows={reported.links}
            keyOf={({ peer_id }) => peer_id}
            columns={[
              {
                head: "Peer",
                cell: ({ peer_id }) => <a href={`#/peers/${peer_id}`}>{nameOf(peers, peer_id)}</a>,
                text: ({ peer_id }) => nameOf(peers, peer_id),
              },
              {
                head: "State",
                cell: (link) => <StateBadge state={link.condition ?? link.state} />,
                text: (link) => link.condition ?? link.state,
              },
              {
                head: "Round trip",
                cell: ({ rtt_ms }) => millisText(rtt_ms),
                sortKey: ({ rtt_ms }) => rtt_ms,
                isNumber: true,
              },
              {
                head: "Retransmitted",
                cell: ({ loss }) => lossText(loss),
                sortKey: ({ loss }) => loss,
                isNumber: true,
                isExtra: true,
              },
              {
                head: "Sends",
                cell: (link) => rateText(link.rate_sent_bps),
                sortKey: (link) => link.rate_sent_bps,
                isExtra: true,
                isNumber: true,
              },
              {
                head: "Receives",
                cell: (link) => rateText(link.rate_received_bps),
                sortKey: (link) => link.rate_received_bps,
                isExtra: true,
                isNumber: true,
              },
              { head: "Connections", cell: ({ flows_open }) => flows_open, isNumber: true, isExtra: true },
            ]}
          />
        </Card>
      )}
      {!peer.is_follower && <LinkHistoryCard peer={peer} peers={peers} />}
      {own.length > 0 && (
        <Card title="Services">
          <ServiceTable state={state} services={own} />
        </Card>
      )}
    </>
  );
}

function Uplinks({ uplinks = [] }: Pick<Report, "uplinks">) {
  return uplinks.length === 0 ? null : (
    <Card title="Uplinks">
      <Table
        caption="Uplinks"
        rows={uplinks}
        keyOf={({ name }) => name}
        columns={[
          { head: "Uplink", cell: ({ name, is_backup }) => (is_backup ? `${name} (backup)` : name) },
          { head: "State", cell: ({ state }) => <StateBadge state={state.replace("tcp_only", "TCP only")} /> },
          { head: "Carries", cell: ({ carries }) => carries.replace("tcp", "TCP") },
          { head: "Round trip", cell: ({ rtt_ms }) => millisText(rtt_ms), isNumber: true },
          { head: "Loss", cell: ({ loss }) => lossText(loss), isNumber: true },
          { head: "Sends", cell: ({ rate_out_bps }) => rateText(rate_out_bps), isNumber: true, isExtra: true },
          { head: "Receives", cell: ({ rate_in_bps }) => rateText(rate_in_bps), isNumber: true, isExtra: true },
          { head: "In total", cell: (one) => bytesText(one.bytes_in + one.bytes_out), isNumber: true, isExtra: true },
        ]}
      />
      {uplinks.map(
        ({ name, reason }) => reason !== undefined && <p key={name} class="reason">{`${name}: ${reason}`}</p>,
      )}
    </Card>
  );
}

function Checks({ checks }: Pick<Report, "checks">) {
  const wrong = checks.filter(({ status }) => status !== "ok");
  if (wrong.length === 0) return <p class="hint">{`All ${checks.length} checks of the agent pass.`}</p>;
  return (
    <ul class="problems">
      {wrong.map(({ name, status, reason }) => (
        <li key={name} class={status}>
          <strong>{name}</strong>
          <span>{reason}</span>
        </li>
      ))}
    </ul>
  );
}

/** Asks the peer to check its host for settings that block services. */
function HostCheck({ peer }: { readonly peer: Peer }) {
  const { isRunning, result, refusal, run } = useAction<NonNullable<Report["findings"]>>();
  const check = async () => (await request("GET", "/v1/report?detail=host", { peer: peer.id })).findings ?? [];
  return (
    <div class="stack" aria-live="polite">
      <button type="button" disabled={isRunning} onClick={() => run(check)}>
        {isRunning ? "Checking…" : "Check the host"}
      </button>
      <Refusal error={refusal} />
      {result?.length === 0 && <p>Nothing on the host blocks its services.</p>}
      {result !== undefined && result.length > 0 && (
        <ul class="problems">
          {result.map(({ part, text }) => (
            <li key={text} class={part === "nothing" || part === "speed" ? "warning" : "failing"}>
              <span>{text}</span>
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}
