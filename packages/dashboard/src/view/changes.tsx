import type { ClusterEvent } from "@arctic/agent/client";
import { nameOf } from "../state/findings.ts";
import type { State } from "../state/store.ts";

export function Changes({ state }: { readonly state: State }) {
  const lines = [...liveChanges(state), ...earlierChanges(state)];
  return (
    <>
      <div class="page-head">
        <h1>Changes</h1>
      </div>
      {lines.length === 0 ? (
        <p class="empty">Nothing has changed yet.</p>
      ) : (
        <ol class="changes">
          {lines.map(({ at, text }) => (
            <li key={`${at.getTime()} ${text}`}>
              <time dateTime={at.toISOString()}>{timeText(at)}</time>
              {text}
            </li>
          ))}
        </ol>
      )}
    </>
  );
}

interface ChangeLine {
  readonly at: Date;
  readonly text: string;
}

const EARLIER = 50;

/** The events since the page was opened. */
function liveChanges(state: State): ChangeLine[] {
  return state.changes.flatMap(({ at, event }) => {
    const text = changeText(event, state);
    return text === undefined ? [] : [{ at, text }];
  });
}

/** The agent does not replay events, but it knows since when peers and services exist. */
function earlierChanges({ peers, services, changes }: State): ChangeLine[] {
  const seen = new Set(changes.flatMap(({ event }) => (event.type === "record" ? [event.record.id as string] : [])));
  return [
    ...services.map(({ id, name, created_at }) => ({ id, created_at, text: `the service ${name} was created` })),
    ...peers.map(({ id, name, created_at }) => ({ id, created_at, text: `${name} joined the cluster` })),
  ]
    .flatMap(({ id, created_at, text }) =>
      created_at === undefined || seen.has(id) ? [] : [{ at: new Date(created_at), text }],
    )
    .sort((one, other) => other.at.getTime() - one.at.getTime())
    .slice(0, EARLIER);
}

function timeText(at: Date): string {
  const isToday = at.toDateString() === new Date().toDateString();
  return isToday ? at.toLocaleTimeString() : at.toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
}

/** A change for a person, or `undefined` if it is of no interest. */
function changeText(event: ClusterEvent, { peers, services }: State): string | undefined {
  switch (event.type) {
    case "peer_state":
      return `${event.name || event.peer_id} is ${event.state}`;
    case "service_state": {
      const name = services.find(({ id }) => id === event.service_id)?.name ?? event.service_id;
      return `${name} is ${event.state}${event.reason === undefined ? "" : `: ${event.reason}`}`;
    }
    case "record": {
      const { kind, owner, id } = event.record;
      const body = "body" in event.record ? event.record.body : undefined;
      const name = typeof body?.name === "string" ? body.name : id;
      if (kind === "service")
        return `the service ${name} was ${body === undefined ? "deleted" : "written"} by ${nameOf(peers, owner)}`;
      if (kind === "peer") return `${name} changed its own record`;
      if (kind === "admission") return `${nameOf(peers, id)} was admitted to the cluster`;
      if (kind === "revocation") return `${nameOf(peers, id)} was revoked`;
      return undefined;
    }
    case "license":
      return `the license ${event.license_id} is ${event.state}`;
    default:
      return undefined;
  }
}
