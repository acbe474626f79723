/** The history of a peer's links: a row for each link, and the charts of the selected one. */

import type { Peer } from "@arctic/client";
import { countText, rateText } from "@arctic/client/portable";
import {
  type AskLinkHistory,
  type LinkEvent,
  type LinkSurvey,
  linkEventsOf,
  type SurveyedLink,
  secondsText,
  surveyLinks,
} from "@arctic/controlplane";
import { useState } from "preact/hooks";
import { useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";
import { Folded } from "../parts/folded.tsx";
import { lossText, millisText, timeText } from "../parts/format.ts";
import { Card, Table } from "../parts/parts.tsx";
import { HistoryCharts } from "./history-charts.tsx";
import "./links.css";

const PERIODS = [
  { hours: 1, label: "Last hour" },
  { hours: 6, label: "Last 6 hours" },
  { hours: 24, label: "Last 24 hours" },
  { hours: 72, label: "Last 3 days" },
  { hours: 168, label: "Last 7 days" },
  { hours: 720, label: "Last 30 days" },
];
const MAX_EVENTS = 10;

const ask: AskLinkHistory = (gateway, query) => {
  const given = Object.entries(query).filter((entry): entry is [string, string] => entry[1] !== undefined);
  return request("GET", `/v1/link-history?${new URLSearchParams(given)}`, { peer: gateway });
};

export function LinkHistoryCard({ peer, peers }: { readonly peer: Peer; readonly peers: readonly Peer[] }) {
  const [wanted, setWanted] = useState({ hours: 24, asksAll: false });
  const [selectedKey, setSelectedKey] = useState<string>();
  const read = () =>
    surveyLinks(peer, peers, { since: `${wanted.hours}h` }, ask, wanted.asksAll ? peers.length : undefined);
  const { value: survey } = useReading(["links", peer.id, peer.is_down, wanted], read, { source: "remote" });
  const selected = survey?.links.find((link) => keyOf(link) === selectedKey) ?? survey?.links[0];
  const controls = (
    <div class="actions link-period">
      <select
        aria-label="Period"
        value={wanted.hours}
        onChange={(event) => setWanted({ ...wanted, hours: Number(event.currentTarget.value) })}
      >
        {PERIODS.map(({ hours, label }) => (
          <option key={hours} value={hours}>
            {label}
          </option>
        ))}
      </select>
    </div>
  );
  return (
    <Card title="Link history" side={controls}>
      {survey === undefined && <p class="hint">Asking the gateways…</p>}
      {survey?.warnings.map(({ gateway, text }) => (
        <p key={gateway.id} class="reason">
          {text}
        </p>
      ))}
      {survey?.links.length === 0 && <p class="empty">No gateway that answered has link history for this period.</p>}
      {survey !== undefined && selected !== undefined && (
        <SummaryTable survey={survey} selected={selected} onSelect={(link) => setSelectedKey(keyOf(link))} />
      )}
      {survey !== undefined && survey.not_asked > 0 && (
        <button type="button" onClick={() => setWanted({ ...wanted, asksAll: true })}>
          {`Ask ${countText(survey.not_asked, "other gateway")}`}
        </button>
      )}
      {selected !== undefined && <LinkDetails link={selected} hours={wanted.hours} />}
    </Card>
  );
}

function SummaryTable(props: {
  readonly survey: LinkSurvey;
  readonly selected: SurveyedLink;
  readonly onSelect: (link: SurveyedLink) => void;
}) {
  const pairOf = (textOf: (value: number) => string, word: string) => (mean?: number, most?: number) => (
    <>
      {mean === undefined ? "–" : textOf(mean)}
      {most !== undefined && <div class="hint">{`${word} ${textOf(most)}`}</div>}
    </>
  );
  const times = pairOf(millisText, "worst");
  const losses = pairOf(lossText, "worst");
  const rates = pairOf(rateText, "peak");
  const choice = (link: SurveyedLink) => (
    <label class="link-choice">
      <input type="radio" name="link" checked={link === props.selected} onChange={() => props.onSelect(link)} />
      {link.name}
    </label>
  );
  return (
    <Table
      caption="Link history"
      rows={props.survey.links}
      keyOf={keyOf}
      columns={[
        { head: "Link", cell: choice },
        { head: "Round trip", cell: (link) => times(link.rtt_ms, link.worst_rtt_ms), isNumber: true },
        { head: "Loss", cell: (link) => losses(link.loss, link.worst_loss), isNumber: true },
        { head: "Sent", cell: (link) => rates(link.sent_bps, link.peak_sent_bps), isNumber: true },
        { head: "Received", cell: (link) => rates(link.received_bps, link.peak_received_bps), isNumber: true },
        {
          head: "Down",
          cell: (link) => (link.outage_count === 0 ? "none" : secondsText(link.down_seconds)),
          isNumber: true,
        },
        { head: "No data", cell: (link) => secondsText(link.gap_seconds), isNumber: true },
      ]}
    />
  );
}

function LinkDetails({ link, hours }: { readonly link: SurveyedLink; readonly hours: number }) {
  const read = () =>
    ask(link.gateway.id, { since: `${hours}h`, peer_id: link.peer_id, uplink: link.uplink, points: "true" });
  const { value, refusal } = useReading(["points", keyOf(link), hours], read, { source: "remote" });
  const events = linkEventsOf([link]);
  const unlisted = link.outage_count + link.gap_count - events.length;
  const table = (some: readonly LinkEvent[]) => (
    <Table
      caption={`Outages and gaps of ${link.name}`}
      rows={some}
      keyOf={({ start }) => start}
      columns={[
        { head: "Event", cell: ({ type }) => (type === "gap" ? "no data" : "outage") },
        { head: "Start", cell: ({ start }) => timeText(start) },
        { head: "End", cell: ({ end }) => (end === undefined ? "still down" : timeText(end)) },
        { head: "Length", cell: ({ length }) => length, isNumber: true },
      ]}
    />
  );
  return (
    <>
      {refusal && <p class="reason">{`${link.gateway.name} could not be asked: ${refusal.message}`}</p>}
      {value && <HistoryCharts points={value.links[0]?.points ?? []} until={value.until} />}
      {events.length > 0 && (
        <Folded items={events} shown={MAX_EVENTS}>
          {table}
        </Folded>
      )}
      {unlisted > 0 && <p class="hint">{`The gateway lists only the latest ones, and leaves out ${unlisted}.`}</p>}
    </>
  );
}

function keyOf({ gateway, peer_id, uplink }: SurveyedLink): string {
  return `${gateway.id} ${peer_id ?? uplink}`;
}
