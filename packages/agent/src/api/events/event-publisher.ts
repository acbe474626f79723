import type { ClusterEvent } from "@arctic/client/schema";
import { isDown, isReport, liveServices, STATE_REPORT } from "@arctic/controlplane/agent";
import { isTombstone, type Millis, type PeerId, rfc3339FromMs, type ServiceId } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { PeerNotice } from "../../peer/peer-notice.ts";
import { stateOfPeer } from "../resources/peer-state.ts";
import { serviceStates } from "../resources/service-records.ts";

type Subscriber = (event: ClusterEvent) => void;

/** Turns a peer's notices into events, once for all subscribers. It watches the peer only while there are subscribers. */
export class EventPublisher {
  readonly #subscribers = new Set<Subscriber>();
  /** The last state that was sent for each id. Only changes are sent. */
  readonly #lastSentById = new Map<string, string>();
  #stopWatching: (() => void) | undefined;

  /** Returns the first event of a stream. */
  opening(peer: LocalPeer, now: Millis): ClusterEvent {
    const { identity, node } = peer;
    return {
      type: "opened",
      peer_id: identity.peerId,
      cluster_id: node.cluster.id,
      at: rfc3339FromMs(now),
      replays: false,
    };
  }

  /** Sends events to the subscriber until the returned function is called. */
  subscribe(peer: LocalPeer, subscriber: Subscriber): () => void {
    this.#subscribers.add(subscriber);
    this.#stopWatching ??= this.#watch(peer);
    return () => {
      this.#subscribers.delete(subscriber);
      if (this.#subscribers.size > 0) return;
      this.#stopWatching?.();
      this.#stopWatching = undefined;
    };
  }

  #watch(peer: LocalPeer): () => void {
    this.#lastSentById.clear();
    for (const event of [...peerEvents(peer), ...serviceEvents(peer)]) this.#hasChanged(event);
    return peer.subscribe((notice) => {
      for (const event of eventsFrom(peer, notice)) {
        if (!this.#hasChanged(event)) continue;
        for (const subscriber of [...this.#subscribers]) subscriber(event);
      }
    });
  }

  #hasChanged(event: ClusterEvent): boolean {
    if (event.type === "record" && isTombstone(event.record)) this.#lastSentById.delete(event.record.id);
    const id = event.type === "peer_state" ? event.peer_id : event.type === "service_state" ? event.service_id : "";
    if (id === "") return true;
    const text = JSON.stringify(event);
    const hasChanged = this.#lastSentById.get(id) !== text;
    this.#lastSentById.set(id, text);
    return hasChanged;
  }
}

function eventsFrom(peer: LocalPeer, notice: PeerNotice): ClusterEvent[] {
  switch (notice.type) {
    case "applied": {
      const { records, dropped } = notice;
      const changes: ClusterEvent[] = records.flatMap((record) =>
        isReport(record.kind) ? [] : { type: "record", record },
      );
      // A change of a peer can change the state of services that use it.
      const isAboutPeers = dropped.length > 0 || records.some(({ kind }) => PEER_KINDS.has(kind));
      const states = isAboutPeers
        ? [...peerEvents(peer), ...serviceEvents(peer)]
        : serviceEvents(peer, new Set(records.map(({ id }) => id)));
      return [...changes, ...dropped.flatMap(droppedEvent), ...states];
    }
    case "peer_linked":
    case "peer_unlinked":
    case "peer_unreachable":
    case "peer_reachability":
    case "peer_ended":
      return [...peerEvents(peer, notice.peer), ...serviceEvents(peer)];
    case "services_observed":
      return [...peerEvents(peer), ...serviceEvents(peer)];
    case "license_changed":
    case "license_state": {
      const { license, licenseState } = peer.node.cluster;
      return [{ type: "license", license_id: license.license_id, state: licenseState }];
    }
    case "cluster_changed": {
      return [{ type: "cluster", cluster_id: peer.node.cluster.id }];
    }
    case "stopped":
      return [{ type: "closed", code: "STOPPED", error: "the agent is stopping: open the stream again in a moment" }];
    case "not_admitted":
    case "joined":
    case "join_failed":
    case "refused":
    case "equivocation":
    case "duplicate_identity":
    case "clock_skew":
    case "too_many_absent":
    case "called":
    case "answered":
    case "call_failed":
      return [];
  }
}

const PEER_KINDS: ReadonlySet<string> = new Set([
  "peer",
  "admission",
  "revocation",
  "credential",
  "rotation",
  STATE_REPORT,
]);

/** Returns the state event of the peer `only`, or of all other peers. */
function peerEvents(peer: LocalPeer, only?: PeerId): ClusterEvent[] {
  const views = only === undefined ? peer.node.peers.list() : [peer.node.peers.get(only)];
  return views.flatMap((view) =>
    view === undefined
      ? []
      : [
          {
            type: "peer_state",
            peer_id: view.peerId,
            name: peer.nameOf(view.peerId),
            state: stateOfPeer(view),
            ...(isDown(view) && !peer.isFollower(view.peerId) ? { is_down: true } : {}),
          },
        ],
  );
}

/** Returns the state events of the services in `only`, or of all services. */
function serviceEvents(peer: LocalPeer, only?: ReadonlySet<string>): ClusterEvent[] {
  const records = liveServices(peer).filter(({ id }) => only === undefined || only.has(id));
  const stateOf = serviceStates(peer);
  return records.map((record) => {
    const { local_role, state, reason } = stateOf(record);
    const service_id = record.id as ServiceId;
    return { type: "service_state", service_id, local_role, state, ...(reason === undefined ? {} : { reason }) };
  });
}

/** A registry key is `kind|owner|id`. */
function droppedEvent(key: string): ClusterEvent[] {
  const [kind = "", owner, ...id] = key.split("|");
  return owner !== undefined && !isReport(kind) ? [{ type: "record_dropped", kind, owner, id: id.join("|") }] : [];
}
