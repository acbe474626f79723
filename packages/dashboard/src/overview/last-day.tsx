/** The outages that this agent has recorded in the last 24 hours, and the changes that operators made in that time. */

import type { LinkHistory } from "@arctic/client";
import { agoText, countText } from "@arctic/client/portable";
import { secondsText } from "@arctic/controlplane";
import { useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";
import { Folded } from "../parts/folded.tsx";
import { Card, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { useHistory } from "../state/history.ts";
import { nameOf } from "../state/names.ts";

const DAY_MS = 86_400_000;
const SHOWN = 5;

type Link = LinkHistory["links"][number];

export function RecentOutages({ state: { peers, overview } }: { readonly state: State }) {
  const read = () => request("GET", "/v1/link-history?outages=true");
  const { value: history, refusal } = useReading(["outages"], read, { source: "states" });
  const isMember = ({ peer_id }: Link): boolean => peer_id === undefined || peers.some(({ id }) => id === peer_id);
  const failed = (history?.links ?? [])
    .filter(isMember)
    .sort((a, b) => Number(isDown(b)) - Number(isDown(a)) || b.down_seconds - a.down_seconds);
  const recordingError = history?.recording_error;
  const localId = peers.find(({ is_local }) => is_local)?.id;
  const item = (link: Link) => (
    <li key={link.peer_id ?? link.uplink}>
      <a href={`#/peers/${link.peer_id ?? localId}`}>
        {link.peer_id === undefined ? `uplink ${link.uplink}` : nameOf(peers, link.peer_id)}
      </a>
      <small>{outagesText(link)}</small>
    </li>
  );
  return (
    <Card title="Outages in the last 24 hours">
      <Refusal error={refusal} />
      {history === undefined && refusal === undefined && <p class="empty">Reading the link history…</p>}
      {recordingError !== undefined && <p class="reason">{`Not recording: ${recordingError}`}</p>}
      {failed.length > 0 && <Folded items={failed}>{(some) => <ul class="events">{some.map(item)}</ul>}</Folded>}
      {history !== undefined && (
        <p class="hint">
          {failed.length === 0 ? `${overview.seen_from} has recorded none.` : `Seen from ${overview.seen_from}.`} Each
          site's page has more.
        </p>
      )}
    </Card>
  );
}

const isDown = ({ outages }: Link): boolean => outages.at(-1)?.outcome === "ongoing";

function outagesText({ outage_count, down_seconds, outages }: Link): string {
  const last = outages.at(-1);
  const total = `${countText(outage_count, "outage")}, ${secondsText(down_seconds)}`;
  if (last === undefined || last.outcome === "unknown") return total;
  return `${total}, ${last.outcome === "ongoing" ? "still down" : `until ${agoText(last.end, Date.now())}`}`;
}

export function RecentChanges() {
  const { value, refusal } = useHistory(SHOWN + 1);
  const entries = (value?.entries ?? []).filter(({ at }) => Date.parse(at) > Date.now() - DAY_MS);
  return (
    <Card title="Changes in the last 24 hours">
      <Refusal error={refusal} />
      {value !== undefined && entries.length === 0 && <p class="empty">Nobody has changed anything.</p>}
      {entries.length > 0 && (
        <ul class="events">
          {entries.slice(0, SHOWN).map(({ id, at, by_name, summary }) => (
            <li key={id}>
              <span title={summary}>{summary}</span>
              <small>{`${by_name}, ${agoText(at, Date.now())}`}</small>
            </li>
          ))}
        </ul>
      )}
      {entries.length > SHOWN && <a href="#/history">All changes</a>}
    </Card>
  );
}
