import { ok } from "../base/result.ts";
import { frozenCopy, nextSnapshot } from "../base/snapshot.ts";
import { isId, type PeerId } from "../identity/id.ts";
import { recordKey, type SignedRecord } from "../registry/record.ts";
import type { ClusterView, PeersView, PeerView, RegistryView } from "./contract/view.ts";
import type { FailureDetector } from "./failure-detection/failure-detector.ts";
import type { ReachabilityReports } from "./failure-detection/reachability-reports.ts";
import { checkAdmission } from "./membership/admission-policy.ts";
import { recordsFor } from "./membership/introduction.ts";
import type { Apply } from "./replication/apply.ts";
import { decidedUntil } from "./replication/operator-decisions.ts";
import type { OwnRecords } from "./replication/own-records.ts";
import type { NodeState } from "./state/state.ts";

export function registryView(state: NodeState): RegistryView {
  const { registry } = state;
  return {
    get size() {
      return registry.size;
    },
    get hashes() {
      return registry.hashes;
    },
    get: (kind, owner, id) => {
      const entry = registry.entry(recordKey({ kind, owner, id }));
      return entry?.isUnderstood === true ? entry.record : undefined;
    },
    live: (kind) => registry.live(kind),
    all: () => recordsOf(state),
  };
}

export function peersView(state: NodeState, detector: FailureDetector, reports: ReachabilityReports): PeersView {
  const known = () => {
    const linked = state.links.inUse().map(({ peer }) => peer);
    return [...new Set([...state.authority.admitted(), ...linked])].filter((peer) => peer !== state.self).sort();
  };
  const isKnown = (peer: PeerId) =>
    peer !== state.self && (state.authority.admitted().has(peer) || state.links.to(peer) !== undefined);
  const viewByPeer = new Map<PeerId, PeerView>();
  const viewOf = (peer: PeerId): PeerView => {
    const previous = viewByPeer.get(peer);
    const next = peerView(state, detector, reports, peer);
    // Return a new view if the hashes are a new object, even with equal values: this shows that the peer has answered.
    const view = previous?.hashes === next.hashes ? nextSnapshot(previous, next) : frozenCopy(next);
    viewByPeer.set(peer, view);
    return view;
  };
  let list: readonly PeerView[] = Object.freeze([]);
  return {
    list: () => {
      const views = known().map(viewOf);
      if (views.length !== list.length || views.some((view, at) => view !== list[at])) list = Object.freeze(views);
      for (const peer of viewByPeer.size > list.length ? viewByPeer.keys() : [])
        if (!isKnown(peer)) viewByPeer.delete(peer);
      return list;
    },
    get: (peer) => (isKnown(peer) ? viewOf(peer) : undefined),
    isMember: (peer): peer is PeerId => isId("peer", peer) && state.isMember(peer),
    hashes: () =>
      state.links
        .inUse()
        .flatMap(({ peer, heartbeat }) =>
          heartbeat === undefined || !state.isMember(peer) ? [] : [[peer, heartbeat.hashes]],
        ),
  };
}

export function clusterView(state: NodeState, own: OwnRecords, apply: Apply): ClusterView {
  let equivocations: ClusterView["equivocations"] | undefined;
  let otherLicenseHashes: readonly string[] | undefined;
  return {
    get id() {
      return state.cluster;
    },
    get license() {
      return state.license;
    },
    get keptLicenses() {
      return state.flags.keptLicenses;
    },
    get hasSynced() {
      return own.hasSynced;
    },
    get licenseState() {
      return state.licenseProgress.state;
    },
    get openUntil() {
      return state.open !== undefined && state.now.wall < state.open.until ? state.open.until : undefined;
    },
    get writesFrom() {
      return own.writesFrom;
    },
    get clockSkewMs() {
      return state.time.skewMs;
    },
    decidedUntil: (client) => decidedUntil(state, client),
    get equivocations() {
      equivocations = nextSnapshot(equivocations, apply.equivocations);
      return equivocations;
    },
    get otherLicenseHashes() {
      const named = state.links.inUse().flatMap(({ heartbeat }) => heartbeat?.licenseHash ?? []);
      const others = [...new Set(named)].filter((hash) => hash !== state.licenseHash).sort();
      otherLicenseHashes = nextSnapshot(otherLicenseHashes, others);
      return otherLicenseHashes;
    },
    get clients() {
      return state.authority.clients;
    },
    get standing() {
      return state.flags.hasLeft === true ? "left" : (state.standingOf(state.self) ?? "unknown");
    },
    get ending() {
      return state.authority.endingOf(state.self);
    },
    ownerOf: (peer) => state.authority.ownerOf(peer),
    recordsFor: (decision) => {
      const rejection = decision.kind === "admission" ? checkAdmission(state, decision) : undefined;
      return rejection === undefined ? ok(recordsFor(state, decision)) : { ok: false, rejection };
    },
  };
}

function peerView(state: NodeState, detector: FailureDetector, reports: ReachabilityReports, peer: PeerId): PeerView {
  const link = state.links.to(peer);
  const entry = state.book.get(peer);
  const isGone = entry?.reachability === "unreachable" || state.deadPeers.has(peer);
  return {
    peerId: peer,
    publicKey: state.keyByOwner.get(peer),
    standing: state.standingOf(peer) ?? "unknown",
    reachability: link !== undefined ? "connected" : isGone ? "unreachable" : "idle",
    link: link?.id,
    rttMs: link === undefined ? undefined : detector.rttMsOf(link),
    lastSeenAt: link === undefined ? entry?.lastSeenAt : detector.lastSeenAt(link),
    lastHandshakeAt: entry?.lastHandshakeAt,
    skewMs: link && state.skewMsOf(link),
    hashes: link?.heartbeat?.hashes,
    ending: state.authority.endingOf(peer),
    ...reports.about(peer),
    provenAddresses: entry?.provenAddresses ?? [],
    observedHost: link?.heartbeat?.observedHost,
  };
}

function* recordsOf(state: NodeState): Iterable<SignedRecord> {
  for (const { record } of state.registry.all()) yield record;
}
