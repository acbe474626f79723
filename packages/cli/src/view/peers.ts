import type { Peer, Report } from "@arctic/client";
import { agoText, bytesText } from "@arctic/client/portable";
import { pathText } from "@arctic/controlplane";
import { colorOfState, type Paint } from "./color.ts";
import { fields, table } from "./table.ts";

export function peersTable(peers: readonly Peer[], now: number, paint?: Paint): string {
  if (peers.length === 0) return "There are no such peers.";
  return table(
    [
      { head: "name", cell: (peer) => (peer.is_local ? `${peer.name} *` : peer.name) },
      { head: "state", cell: stateText, color: colorOfState },
      { head: "address", cell: (peer) => peer.address ?? peer.addresses[0] ?? "-" },
      { head: "seen", cell: (peer) => (peer.is_local ? "now" : agoText(peer.last_seen_at, now)) },
      { head: "traffic", cell: (peer) => trafficText(peer, peers) },
      { head: "metered", cell: (peer) => (peer.is_metered === true ? "yes" : "") },
      { head: "version", cell: (peer) => peer.agent_version || "-" },
      { head: "id", cell: (peer) => peer.id },
      { head: "revoked", cell: (peer) => revocationText(peer) ?? "" },
    ],
    peers,
    paint,
  );
}

/** A peer that no member reaches is `down`, as in `arctic status`. An `unreachable` peer lacks only a path from here. */
function stateText({ is_local, is_down, is_unknown, state }: Peer): string {
  if (is_local) return "answering";
  if (is_unknown === true) return "unknown";
  return is_down === true ? "down" : state;
}

/**
 * Describes the path from the answering peer to this peer, as `arctic status` does. Without a path, says whether the
 * peer can carry traffic.
 */
function trafficText(peer: Peer, peers: readonly Peer[]): string {
  const { state, is_down, is_follower, has_dataplane, udp_over_tcp } = peer;
  if (state === "left" || state === "revoked") return "no";
  if (is_follower === true) return "no: a follower";
  if (!has_dataplane) return "no data plane";
  if (is_down === true) return "no";
  const unlinked = udp_over_tcp === true ? "yes, UDP over TCP" : "yes";
  return pathText(peer, peers) ?? (state === "unreachable" ? "unknown" : unlinked);
}

/** Names the credential or license that revoked the peer, and the reason. */
export function revocationText({ revoked_by, reason }: Pick<Peer, "revoked_by" | "reason">): string | undefined {
  if (revoked_by === undefined) return undefined;
  const by = revoked_by === "license" ? "the license" : revoked_by;
  return `by ${by}${reason === undefined || reason === "" ? "" : `: ${reason}`}`;
}

function downText({ is_down, is_unknown }: Peer): string | undefined {
  if (is_unknown === true) return "unknown: the answering peer is cut off, or has only just reconnected";
  return is_down === true ? "yes: no member can reach it" : undefined;
}

export function peerFields(peer: Peer, now: number): string {
  return fields([
    ["id", peer.id],
    ["name", peer.name],
    ["description", peer.description],
    ["state", peer.is_local ? `${peer.state} (the answering peer)` : peer.state],
    ["down", downText(peer)],
    ["last seen", peer.is_local ? undefined : agoText(peer.last_seen_at, now)],
    ["address", peer.address],
    ["addresses", peer.addresses.join(", ")],
    ["public key", peer.public_key],
    ["certificate", peer.tls_fingerprint === undefined ? undefined : `SHA-256 ${peer.tls_fingerprint}`],
    ["api access", peer.api_access],
    ["primary role", peer.entry === undefined ? undefined : `${peer.entry.role}, since ${peer.entry.claimed_at}`],
    ["data plane", peer.has_dataplane ? "yes" : "no"],
    ["dashboard", peer.dashboard === false ? "off" : undefined],
    ["path", peer.path === "relayed" ? `relayed by ${peer.relay_id}` : peer.path],
    ["udp", peer.udp_over_tcp === true ? "over TCP, because UDP does not pass between the hosts" : undefined],
    ["relay", peer.is_relay ? "yes: it relays traffic between peers that cannot reach each other" : undefined],
    [
      "metered",
      peer.is_metered === true ? "yes: while it is idle, a failure is detected within two minutes" : undefined,
    ],
    ["revoked", revocationText(peer)],
    ["created", peer.created_at],
    ["agent", peer.is_follower === true ? "none: it embeds core, and follows the cluster" : peer.agent_version],
  ]);
}

/** Formats a row for each uplink of a host, followed by the uplinks' problems. */
export function uplinksText(uplinks: NonNullable<Report["uplinks"]>): string {
  const mbps = (bps: number): string => (bps / 1e6).toFixed(1);
  const rows = table(
    [
      { head: "uplink", cell: ({ name, is_backup }) => (is_backup ? `${name} (backup)` : name) },
      { head: "state", cell: ({ state }) => state.replace("tcp_only", "TCP only") },
      { head: "carries", cell: ({ carries }) => carries.replace("tcp", "TCP") },
      {
        head: "round trip",
        align: "right",
        cell: ({ rtt_ms }) => (rtt_ms === undefined ? "-" : `${Math.round(rtt_ms)} ms`),
      },
      { head: "loss", align: "right", cell: ({ loss }) => (loss === undefined ? "-" : `${(100 * loss).toFixed(1)} %`) },
      { head: "mbit/s in/out", cell: (one) => `${mbps(one.rate_in_bps)} / ${mbps(one.rate_out_bps)}` },
      { head: "bytes in/out", cell: (one) => `${bytesText(one.bytes_in)} / ${bytesText(one.bytes_out)}` },
    ],
    uplinks,
  );
  const reasons = fields(uplinks.map(({ name, reason }) => [name, reason]));
  return reasons === "" ? rows : `${rows}\n\n${reasons}`;
}
