import type { ClusterStatus } from "@arctic/client";
import { agoText } from "@arctic/client/portable";
import { colorOfState, type Paint } from "./color.ts";
import { NEVER_EXPIRES, NO_LIMIT } from "./format.ts";
import { revocationText } from "./peers.ts";
import { fields, table } from "./table.ts";

export function statusText(status: ClusterStatus, now: number, paint?: Paint): string {
  const names = new Map(status.peers.map((peer) => [peer.peer_id, peer.name]));
  const differing = new Map(status.differences.map((entry) => [entry.peer_id, entry.reason]));
  const head = fields([
    ["cluster", status.cluster_id],
    ["answering peer", `${names.get(status.peer_id) ?? ""} (${status.peer_id})`],
    ["license", licenseText(status.license)],
    ["members", `${ofLimit(status.totals.members, status.license.max_nodes)}, ${status.totals.connected} connected`],
    ["services", ofLimit(status.totals.services, status.license.max_services)],
    ["data plane", dataplaneText(status)],
    ["open until", openText(status)],
    ["membership", standingText(status)],
    ["identity", duplicateText(status)],
    ["converged", status.converged ? "yes" : "not yet"],
  ]);
  const peers = table(
    [
      { head: "peer", cell: (peer) => (peer.is_local ? `${peer.name} *` : peer.name) },
      { head: "state", cell: (peer) => (peer.is_local ? "answering" : peer.state), color: colorOfState },
      { head: "seen", cell: (peer) => (peer.is_local ? "now" : agoText(peer.last_seen_at, now)) },
      { head: "rtt", cell: (peer) => millisText(peer.rtt_ms), align: "right" },
      { head: "skew", cell: (peer) => millisText(peer.skew_ms), align: "right" },
      { head: "state hash", cell: (peer) => hashText(peer.is_local ? status.hashes : peer.hashes) },
      { head: "differs", cell: (peer) => differing.get(peer.peer_id) ?? "" },
      { head: "revoked", cell: (peer) => revocationText(peer) ?? "" },
    ],
    status.peers,
    paint,
  );
  return `${head}\n\n${peers}`;
}

function licenseText({ license_id, state, expires_at }: ClusterStatus["license"]): string {
  return `${license_id}: ${state}${expires_at === NEVER_EXPIRES ? "" : `, until ${expires_at}`}`;
}

function ofLimit(count: number, limit: number): string {
  return limit === NO_LIMIT ? String(count) : `${count} of ${limit}`;
}

function openText({ open_until }: ClusterStatus): string | undefined {
  return open_until === undefined ? undefined : `${open_until}: another cluster can add this peer until then`;
}

function standingText(status: ClusterStatus): string | undefined {
  switch (status.standing) {
    case "member":
      return undefined;
    case "left":
      return "this peer has left the cluster";
    case "revoked":
      return `this peer was revoked ${revocationText(status) ?? ""}`;
    case "unknown":
      return "no operator has admitted this peer";
  }
}

function duplicateText({ duplicate_identity_at: at }: ClusterStatus): string | undefined {
  return at === undefined ? undefined : `another host used this peer's key at ${at}. Stop one of the two agents`;
}

/** The first digits of the hashes of peers, services and other records. */
function hashText(hashes: ClusterStatus["hashes"] | undefined): string {
  if (hashes === undefined) return "-";
  return [hashes.peers, hashes.services, hashes.others].map((hash) => hash.slice(0, 6)).join(" ");
}

function dataplaneText({ dataplane }: ClusterStatus): string {
  if (!dataplane.connected) return `not connected${dataplane.reason === undefined ? "" : `: ${dataplane.reason}`}`;
  const parts = [dataplane.version, dataplane.relay_engine, dataplane.tunnel_backend].filter(
    (part) => part !== undefined,
  );
  return parts.length === 0 ? "connected" : `connected (${parts.join(", ")})`;
}

export function millisText(ms: number | undefined): string {
  return ms === undefined ? "-" : `${ms < 10 && ms > -10 ? ms.toFixed(1) : ms.toFixed(0)} ms`;
}
