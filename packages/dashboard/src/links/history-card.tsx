/** The history of a peer's links: a row for each link, and the charts of the selected one. */

import type { Peer } from "@arctic/client";
import { countText, rateText } from "@arctic/client/portable";
import {
  type AskLinkHistory,
  type LinkSurvey,
  linkEventsOf,
  type SurveyedLink,
  secondsText,
  surveyLinks,
} from "@arctic/controlplane";
import { useEffect, useState } from "preact/hooks";
import { request } from "../api/request.ts";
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

/**
 * Queries the gateways when the card opens and when the user changes the period. It does not poll, because links may be
 * metered.
 */
export function LinkHistoryCard({ peer, peers }: { readonly peer: Peer; readonly peers: readonly Peer[] }) {
  const [wanted, setWanted] = useState({ hours: 24, asksAll: false });
  const [selectedKey, setSelectedKey] = useState<string>();
  const survey = useAnswer(wanted, () =>
    surveyLinks(peer, peers, { since: `${wanted.hours}h` }, ask, wanted.asksAll ? peers.length : undefined),
  );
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
      <button type="button" onClick={() => setWanted({ ...wanted })}>
        Refresh
      </button>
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
  const rate = (bps: number | undefined): string => (bps === undefined ? "–" : rateText(bps));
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
        { head: "Round trip", cell: (link) => millisText(link.rtt_ms), isNumber: true },
        { head: "Worst", cell: (link) => millisText(link.worst_rtt_ms), isNumber: true, isExtra: true },
        { head: "Loss", cell: (link) => lossText(link.loss), isNumber: true },
        { head: "Sent", cell: (link) => rate(link.sent_bps), isNumber: true, isExtra: true },
        { head: "Received", cell: (link) => rate(link.received_bps), isNumber: true, isExtra: true },
        {
          head: "Down",
          cell: (link) => (link.outage_count === 0 ? "none" : secondsText(link.down_seconds)),
          isNumber: true,
        },
        { head: "No data", cell: (link) => secondsText(link.gap_seconds), isNumber: true, isExtra: true },
      ]}
    />
  );
}

function LinkDetails({ link, hours }: { readonly link: SurveyedLink; readonly hours: number }) {
  const answer = useAnswer(link, () =>
    ask(link.gateway.id, { since: `${hours}h`, peer_id: link.peer_id, uplink: link.uplink, points: "true" }).catch(
      (error: Error) => `${link.gateway.name} could not be asked: ${error.message}`,
    ),
  );
  const events = linkEventsOf([link]).slice(0, MAX_EVENTS);
  const hidden = link.outage_count + link.gap_count - events.length;
  return (
    <>
      {typeof answer === "string" && <p class="reason">{answer}</p>}
      {typeof answer === "object" && <HistoryCharts points={answer.links[0]?.points ?? []} until={answer.until} />}
      {events.length > 0 && (
        <Table
          caption={`Outages and gaps of ${link.name}`}
          rows={events}
          keyOf={({ start }) => start}
          columns={[
            { head: "Event", cell: ({ type }) => (type === "gap" ? "no data" : "outage") },
            { head: "Start", cell: ({ start }) => timeText(start) },
            { head: "End", cell: ({ end }) => (end === undefined ? "still down" : timeText(end)) },
            { head: "Length", cell: ({ length }) => length, isNumber: true },
          ]}
        />
      )}
      {hidden > 0 && <p class="hint">{`And ${hidden} earlier.`}</p>}
    </>
  );
}

function keyOf({ gateway, peer_id, uplink }: SurveyedLink): string {
  return `${gateway.id} ${peer_id ?? uplink}`;
}

/** Calls `load` whenever `question` changes. Returns `undefined` until the answer to the current question arrives. */
function useAnswer<T>(question: object, load: () => Promise<T>): T | undefined {
  const [loaded, setLoaded] = useState<{ readonly question: object; readonly answer: T }>();
  useEffect(() => {
    let isWanted = true;
    void load().then((answer) => isWanted && setLoaded({ question, answer }));
    return () => {
      isWanted = false;
    };
  }, [question]);
  return loaded?.question === question ? loaded.answer : undefined;
}
