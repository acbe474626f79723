/** Finds the faults of this host. The peer gossips them, and its readiness checks report the same faults. */

import { gatewaysIn, isDown } from "@arctic/controlplane/agent";
import { type PeerId, rfc3339FromMs } from "@arctic/core";
import { type Fault, fault, faultAdvice } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { withRelaysNeeded } from "./relay-needed.ts";

const SKEW_NOTABLE_MS = 60_000;

/** The faults behind each readiness check. */
export function faultsByCheck(
  peer: LocalPeer,
): Record<"storage" | "identity" | "license" | "peers" | "clock" | "records", Fault[]> {
  const { equivocations, otherLicenseHashes, license } = peer.node.cluster;
  const members = peer.otherMembers().length + 1;
  const ifAny = (count: number, code: "records_conflict" | "licenses_differ") =>
    count > 0 ? [fault(code, { count: String(count) })] : [];
  const licenseCode = LICENSE_CODES[peer.licenseState];
  return {
    storage: storage(peer),
    identity: identity(peer),
    license: licenseCode === undefined ? [] : [fault(licenseCode, { at: license.expires_at })],
    peers:
      members > license.max_nodes
        ? [fault("license_exceeded", { count: `${members}`, most: `${license.max_nodes}` })]
        : [],
    clock: clock(peer),
    records: [
      ...ifAny(peer.hasNoticed("equivocation") ? equivocations.count : 0, "records_conflict"),
      ...ifAny(otherLicenseHashes.length, "licenses_differ"),
    ],
  };
}

/** Returns all faults of this host, and of its paths to peers that are up. */
export function ownFaults(peer: LocalPeer): Fault[] {
  return [
    ...Object.values(faultsByCheck(peer)).flat(),
    ...dataplaneFaults(peer),
    ...uplinks(peer),
    ...lossyLines(peer),
    ...webhook(peer),
    ...peer.signInFaults,
    ...[peer.restoreHold.fault ?? []].flat(),
  ];
}

const LICENSE_CODES = {
  valid: undefined,
  warning: "license_expires",
  grace: "license_in_grace",
  read_only: "license_read_only",
  suspended: "license_suspended",
} as const;

function storage(peer: LocalPeer): Fault[] {
  if (peer.storageError !== undefined) return [fault("storage_failed", { error: peer.storageError.message })];
  const invalid = peer.invalidRecords();
  return invalid.slice(0, 1).map((example) => fault("storage_damaged", { count: String(invalid.length), example }));
}

function identity(peer: LocalPeer): Fault[] {
  const { node, duplicateSeenAt } = peer;
  const { standing, ending } = node.cluster;
  if (standing === "left") return [fault("peer_left")];
  if (standing === "revoked") return [fault("peer_revoked", { by: `${ending?.by}`, reason: `${ending?.reason}` })];
  if (standing === "unknown") return [fault("peer_not_admitted")];
  return duplicateSeenAt !== undefined && peer.hasNoticed("duplicate_identity")
    ? [fault("peer_cloned", { at: rfc3339FromMs(duplicateSeenAt) })]
    : [];
}

/** Describes the neighbours whose clocks differ from this host's, and says whether they are the majority. */
export function skewedClocks(peer: LocalPeer): { readonly peers: string; readonly areMost: boolean } | undefined {
  const skews = peer.node.peers
    .list()
    .flatMap(({ peerId, skewMs }) => (skewMs === undefined ? [] : [{ peerId, skewMs }]));
  const off = skews.filter(({ skewMs }) => Math.abs(skewMs) > SKEW_NOTABLE_MS);
  const peers = off.map(({ peerId, skewMs }) => `${peer.nameOf(peerId) || peerId} by ${minutes(skewMs)}`).join(", ");
  return off.length === 0 ? undefined : { peers, areMost: off.length * 2 > skews.length };
}

/**
 * Reports this host's clock as wrong if it differs from most neighbours' clocks. If only a few differ, those neighbours
 * report their own clocks.
 */
function clock(peer: LocalPeer): Fault[] {
  const skewed = skewedClocks(peer);
  const { clockSkewMs } = peer.node.cluster;
  if (skewed !== undefined) return skewed.areMost ? [fault("clock_wrong", { peers: skewed.peers })] : [];
  return clockSkewMs === undefined ? [] : [fault("clock_fell_back", { by: minutes(-clockSkewMs) })];
}

function minutes(skewMs: number): string {
  return `${skewMs < 0 ? "-" : "+"}${Math.round(Math.abs(skewMs) / 60_000)} min`;
}

/**
 * Returns the data plane's faults. Faults with the same code, subject and remedies are merged, because a hub may have
 * hundreds.
 */
export function dataplaneFaults(peer: LocalPeer): Fault[] {
  const { status, faults } = peer.dataplane;
  // If the host never had a data plane, its record already says so, and no fault is needed.
  if (status.type === "absent") return peer.ownBody()?.pegasus ? [status.fault] : [];
  if (status.refusal !== undefined) return [fault("plan_refused", { error: status.refusal })];
  const current = faults.filter(({ peer_id }) => peer_id === undefined || isUp(peer, peer_id as PeerId));
  // A closed port does no harm while this host's own dials succeed.
  const isCut = current.some(({ code }) => code === "no_link" || code === "no_tunnel");
  const groups = Map.groupBy(current, ({ code, facts = {}, peer_id }) =>
    JSON.stringify([code, peer_id, facts.domain, facts.server, faultAdvice({ code, facts }).remedies]),
  );
  const merged = [...groups.values()].flatMap(([first, ...rest]) => {
    if (first === undefined) return [];
    const { code, peer_id } = first;
    // Behind NAT, opening the port on this host would give no direct path either.
    if (code === "port_closed" && !isCut && gatewaysIn(peer.planSource())(peer.identity.peerId).isBehindNat) return [];
    const facts = {
      ...first.facts,
      ...(peer_id && { peer_id }),
      ...(rest.length > 0 && { others: String(rest.length) }),
    };
    return { code: code === "port_closed" && !isCut ? "port_filtered" : code, facts };
  });
  return withRelaysNeeded(peer, merged);
}

function isUp({ node }: LocalPeer, id: PeerId): boolean {
  const view = node.peers.get(id);
  return view?.standing === "member" && !isDown(view);
}

function webhook({ webhookFailure }: LocalPeer): Fault[] {
  return webhookFailure === undefined ? [] : [{ code: "webhook_failed", facts: webhookFailure.facts }];
}

function uplinks({ dataplane }: LocalPeer): Fault[] {
  // While the data plane hangs or refuses its plan, its last observation is stale.
  if (dataplane.status.type === "connected" && dataplane.status.refusal !== undefined) return [];
  return (dataplane.uplinks ?? [])
    .filter(({ state }) => state !== "up" && state !== "unknown")
    .map(({ name, state, reason = "" }) =>
      fault("uplink_down", { uplink: name, state: state.replace("tcp_", "TCP "), reason }),
    );
}

function lossyLines(peer: LocalPeer): Fault[] {
  return peer.otherMembers().flatMap(({ peerId: peer_id }) => {
    const percent = peer.dataplane.lossTo(peer_id)?.overPercent;
    return percent === undefined || !isUp(peer, peer_id) ? [] : fault("line_lossy", { peer_id, percent: `${percent}` });
  });
}
