/** The outages that this agent has recorded in the last 24 hours, and the changes that operators made in that time. */

import type { LinkHistory, Peer } from "@arctic/client";
import { agoText, countText } from "@arctic/client/portable";
import { entriesOf, isAgent, secondsText } from "@arctic/controlplane";
import { request } from "../api/request.ts";
import { useReading } from "../api/use-reading.ts";
import { Folded } from "../parts/folded.tsx";
import { Card, Refusal } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";
import type { State } from "../state/store.ts";

const DAY_MS = 86_400_000;
const READ_EVERY_MS = 300_000;
const SHOWN = 5;
/** A browser opens at most six connections to a host, so leave some for other requests. */
const CONCURRENCY = 3;

type Link = LinkHistory["links"][number];

export function RecentOutages({ state: { peers, overview } }: { readonly state: State }) {
  const down = peers.flatMap(({ id, is_down }) => (is_down ? id : []));
  const trigger = [peers.length, ...down, Math.floor(Date.now() / READ_EVERY_MS)].join();
  const { value: histories, refusal } = useReading(trigger, (signal) => readHistories(peers, signal));
  const links = histories?.flatMap((history) => history.links) ?? [];
  const failed = links
    .filter(({ outage_count }) => outage_count > 0)
    .sort((a, b) => Number(isDown(b)) - Number(isDown(a)) || b.down_seconds - a.down_seconds);
  const recordingError = histories?.[0]?.recording_error;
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
      {histories === undefined && refusal === undefined && <p class="empty">Reading the link history…</p>}
      {recordingError !== undefined && <p class="reason">{`Not recording: ${recordingError}`}</p>}
      {failed.length > 0 && <Folded items={failed}>{(some) => <ul class="events">{some.map(item)}</ul>}</Folded>}
      {histories !== undefined && (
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

/** Reads the history of this agent's uplinks, and then of its path to each site. No request leaves the agent's host. */
async function readHistories(peers: readonly Peer[], signal: AbortSignal): Promise<LinkHistory[]> {
  const queries = ["", ...peers.flatMap((peer) => (isAgent(peer) && !peer.is_local ? `peer_id=${peer.id}` : []))];
  const histories: LinkHistory[] = [];
  for (let at = 0; at < queries.length && !signal.aborted; at += CONCURRENCY) {
    const some = queries.slice(at, at + CONCURRENCY);
    histories.push(...(await Promise.all(some.map((query) => request("GET", `/v1/link-history?${query}`)))));
  }
  return histories;
}

export function RecentChanges({ state }: { readonly state: State }) {
  const { value, refusal } = useReading(state.revision, () => request("GET", "/v1/history?limit=1000"));
  const entries = entriesOf(value?.changes ?? []).filter(({ at }) => Date.parse(at) > Date.now() - DAY_MS);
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
