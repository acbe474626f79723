import type { Peer, Report } from "@arctic/client";
import { agoText, bytesText, rateText } from "@arctic/client/portable";
import { pathText } from "@arctic/controlplane";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { LinkHistoryCard } from "../links/history-card.tsx";
import { Problems } from "../parts/finding.tsx";
import { lossText, millisText, timeText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { Card, DescriptionList, PeerBadge, Refusal, StateBadge, Table } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { useReport } from "../state/reports.ts";
import { hasScope } from "../state/rights.ts";
import { ServiceTable } from "./services.tsx";

export function PeerPage({ state, peer }: { readonly state: State; readonly peer: Peer }) {
  const { peers, services } = state;
  const { value: reported, refusal } = useReport(peer);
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
            ["Path", pathText(peer, peers)],
            ["Reached at", peer.address],
            ["Addresses", peer.addresses.join(", ")],
            ["Networks", reported?.networks.map(({ cidr, link }) => `${cidr} (${link})`).join(", ")],
            ["Agent", peer.is_follower ? "none: it embeds core, and follows the cluster" : peer.agent_version],
            ["Last seen", !peer.is_local && peer.last_seen_at && lastSeenText(peer, peer.last_seen_at)],
            ["Data plane", peer.has_dataplane ? "yes" : "none, so it carries no traffic"],
            ["Answers", peer.api_access === "full" ? "operators and peers" : "only other peers"],
            ["Role", peer.entry && `${peer.entry.role}, since ${timeText(peer.entry.claimed_at)}`],
            ["Dashboard", peer.dashboard === false && "off"],
            ["Relay", peer.is_relay && "for peers that cannot reach each other"],
            ["Metered", peer.is_metered && "while it is idle, a failure is detected within two minutes"],
            ["Created", peer.created_at && timeText(peer.created_at)],
            ["Id", <code>{peer.id}</code>],
            ["Public key", peer.public_key && <code>{peer.public_key}</code>],
            ["Certificate", peer.tls_fingerprint && <code>SHA-256 {peer.tls_fingerprint}</code>],
          ]}
        />
        <Problems problems={state.overview.problems.filter(({ subject }) => subject.id === peer.id)} />
        <Refusal error={refusal} />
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
                isState: true,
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
              },
              {
                head: "Sends",
                cell: (link) => rateText(link.rate_sent_bps),
                sortKey: (link) => link.rate_sent_bps,
                isNumber: true,
              },
              {
                head: "Receives",
                cell: (link) => rateText(link.rate_received_bps),
                sortKey: (link) => link.rate_received_bps,
                isNumber: true,
              },
              { head: "Connections", cell: ({ flows_open }) => flows_open, isNumber: true },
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

function lastSeenText({ is_down }: Peer, at: string): string {
  return is_down === true ? new Date(at).toLocaleString() : agoText(at, Date.now());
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
          { head: "Sends", cell: ({ rate_out_bps }) => rateText(rate_out_bps), isNumber: true },
          { head: "Receives", cell: ({ rate_in_bps }) => rateText(rate_in_bps), isNumber: true },
          { head: "Sent", cell: ({ bytes_out }) => bytesText(bytes_out), isNumber: true },
          { head: "Received", cell: ({ bytes_in }) => bytesText(bytes_in), isNumber: true },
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
  const { isRunning, result, refusal, run } = useAction<{
    readonly at: Date;
    readonly findings: NonNullable<Report["findings"]>;
  }>();
  const check = async () => {
    const { findings = [] } = await request("GET", "/v1/report?detail=host", { peer: peer.id });
    return { at: new Date(), findings };
  };
  return (
    <div class="stack" aria-live="polite">
      <button type="button" disabled={isRunning} onClick={() => run(check)}>
        {isRunning ? "Checking…" : "Check the host"}
      </button>
      <Refusal error={refusal} />
      {result && <p class="hint">As of {result.at.toLocaleTimeString()}.</p>}
      {result?.findings.length === 0 && <p>Nothing on the host blocks its services.</p>}
      {result !== undefined && result.findings.length > 0 && (
        <ul class="problems">
          {result.findings.map(({ part, text }) => (
            <li key={text} class={part === "nothing" || part === "speed" ? "warning" : "failing"}>
              <span>{text}</span>
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}
