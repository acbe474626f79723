import { problemsOf } from "@arctic/controlplane";
import { isTombstone, msFromRfc3339 } from "@arctic/core";
import { CONNECT_OUTCOMES, UPLINK_STATES } from "@arctic/dataplane";
import { Counter, Gauge, Registry } from "prom-client";
import { AGENT_VERSION } from "../../base/host/version.ts";
import { describedAs } from "../../monitoring/metrics/meters.ts";
import type { MetricName } from "../../monitoring/metrics/table.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { clusterViewOf } from "../monitoring/cluster-view.ts";
import type { ApiContext } from "../resources/context.ts";

/** The metrics as Prometheus text: counters that the agent keeps while it runs, and values that are read now. */
export async function metricsText(context: ApiContext): Promise<string> {
  const { meters } = context.gauges;
  const read = readings();
  const peer = context.peer();
  measureProcess(context, peer, read);
  if (peer !== undefined) {
    measurePeer(context, peer, read);
    measureMembers(context, peer, read);
    measureServices(peer, read);
    measureRepairs(peer, read);
    measureUplinks(peer, read);
    measureProblems(context, peer, read);
  }
  return `${await meters.registry.metrics()}\n${await read.registry.metrics()}`;
}

/** The values that are read for one scrape. */
interface Readings {
  readonly registry: Registry;
  gauge(name: MetricName): Gauge;
  /** For values that only grow and are counted elsewhere. */
  counter(name: MetricName): Counter;
}

function readings(): Readings {
  const registry = new Registry();
  const registers = [registry];
  return {
    registry,
    gauge: (name) => new Gauge({ ...describedAs(name), registers }),
    counter: (name) => new Counter({ ...describedAs(name), registers }),
  };
}

const SECONDS_A_DAY = 24 * 3600;

function measureProcess(context: ApiContext, peer: LocalPeer | undefined, { gauge, counter }: Readings): void {
  const { loopWatch, traffic } = context.gauges;
  gauge("info").set({ version: AGENT_VERSION }, 1);
  gauge("bootstrapped").set(peer === undefined ? 0 : 1);
  const { rss, heapUsed } = process.memoryUsage();
  gauge("process_resident_bytes").set(rss);
  gauge("process_heap_bytes").set(heapUsed);
  gauge("process_uptime_seconds").set(process.uptime());
  const delay = gauge("event_loop_delay_seconds");
  const { p50, p99, max } = loopWatch.delays();
  delay.set({ quantile: "0.5" }, p50);
  delay.set({ quantile: "0.99" }, p99);
  delay.set({ quantile: "1" }, max);
  const { total, overflows } = traffic;
  const bytes = counter("gossip_bytes_total");
  bytes.inc({ direction: "sent" }, total.sentBytes);
  bytes.inc({ direction: "received" }, total.receivedBytes);
  const frames = counter("gossip_frames_total");
  frames.inc({ direction: "sent" }, total.sentFrames);
  frames.inc({ direction: "received" }, total.receivedFrames);
  counter("links_overflowed_total").inc(overflows);
}

function measurePeer(context: ApiContext, peer: LocalPeer, { gauge }: Readings): void {
  const { registry, cluster } = peer.node;
  const now = context.clock.now();
  gauge("records").set(registry.size);
  gauge("services").set(registry.live("service").length);
  const kinds = gauge("registry_records");
  for (const record of registry.all())
    kinds.inc({ kind: record.kind, state: isTombstone(record) ? "deleted" : "live" });
  const state = gauge("license_state");
  for (const name of ["valid", "warning", "grace", "read_only", "suspended"] as const)
    state.set({ state: name }, cluster.licenseState === name ? 1 : 0);
  const { expires_at, max_nodes, max_services } = cluster.license;
  const secondsUntil = (instant: string) => ((msFromRfc3339(instant) ?? now) - now) / 1000;
  gauge("license_days_left").set(secondsUntil(expires_at) / SECONDS_A_DAY);
  gauge("license_max_nodes").set(max_nodes);
  gauge("license_max_services").set(max_services);
  const voucher = context.gauges.voucher();
  if (voucher !== undefined) gauge("voucher_expires_seconds").set(secondsUntil(voucher.expires_at));
  gauge("storage_ok").set(peer.storageError === undefined ? 1 : 0);
  gauge("dataplane_connected").set(peer.dataplane.status.type === "connected" ? 1 : 0);
  gauge("identity_duplicate_seen_timestamp_seconds").set(Math.floor((peer.duplicateSeenAt ?? 0) / 1000));
  gauge("writes_open").set(now >= cluster.writesFrom ? 1 : 0);
  gauge("storage_invalid_records").set(peer.invalidRecords().length);
  gauge("foreign_licenses").set(cluster.otherLicenseHashes.length);
}

const REACHABILITY = ["connected", "idle", "unreachable"] as const;

function measureMembers(context: ApiContext, peer: LocalPeer, { gauge, counter }: Readings): void {
  const { hashWatch, traffic } = context.gauges;
  const now = context.clock.now();
  const members = gauge("peers");
  const names = gauge("peer_info");
  const linked = gauge("peer_linked");
  const state = gauge("peer_state");
  const rtt = gauge("peer_rtt_seconds");
  const seen = gauge("peer_seen_age_seconds");
  const handshake = gauge("peer_handshake_age_seconds");
  const skew = gauge("peer_clock_skew_seconds");
  const differ = gauge("peer_hashes_differ_seconds");
  const path = gauge("peer_path");
  const overTcp = gauge("peer_udp_over_tcp");
  const bytes = counter("peer_link_bytes_total");
  const sent = counter("peer_segments_sent_total");
  const resent = counter("peer_segments_resent_total");
  for (const view of peer.node.peers.list()) {
    members.inc({ standing: view.standing });
    if (view.standing !== "member" || peer.isFollower(view.peerId)) continue;
    const labels = { peer_id: view.peerId };
    names.set({ ...labels, name: peer.nameOf(view.peerId) }, 1);
    linked.set(labels, view.link === undefined ? 0 : 1);
    for (const name of REACHABILITY) state.set({ ...labels, state: name }, view.reachability === name ? 1 : 0);
    if (view.rttMs !== undefined) rtt.set(labels, view.rttMs / 1000);
    if (view.lastSeenAt !== undefined) seen.set(labels, (now - view.lastSeenAt) / 1000);
    if (view.lastHandshakeAt !== undefined) handshake.set(labels, (now - view.lastHandshakeAt) / 1000);
    if (view.skewMs !== undefined) skew.set(labels, view.skewMs / 1000);
    if (view.hashes !== undefined) differ.set(labels, hashWatch.differsForMs(view.peerId) / 1000);
    const measured = peer.dataplane.linkTo(view.peerId)?.path;
    if (measured !== undefined) {
      sent.inc(labels, measured.segments_sent);
      resent.inc(labels, measured.segments_resent);
    }
    const { path: found, relay_id = "", udp_over_tcp: isOverTcp = false } = peer.dataplane.pathTo(view.peerId);
    if (found !== undefined) path.set({ ...labels, path: found, relay_id }, 1);
    overTcp.set(labels, isOverTcp ? 1 : 0);
    const carried = view.link === undefined ? undefined : traffic.of(view.link);
    if (carried === undefined) continue;
    bytes.inc({ ...labels, direction: "sent" }, carried.sentBytes);
    bytes.inc({ ...labels, direction: "received" }, carried.receivedBytes);
  }
}

function measureProblems(context: ApiContext, peer: LocalPeer, { gauge }: Readings): void {
  const problems = problemsOf(clusterViewOf(peer, context));
  const counts = gauge("problems");
  for (const { code, severity, subject } of problems)
    counts.inc({ code, severity, subject_type: subject.type, subject: subject.name });
}

function measureRepairs(peer: LocalPeer, { gauge, counter }: Readings): void {
  const lost = gauge("peer_loss_ratio");
  const active = gauge("peer_repairing");
  const bytes = counter("peer_repair_bytes_total");
  for (const { peerId: peer_id } of peer.otherMembers()) {
    const loss = peer.dataplane.lossTo(peer_id);
    if (loss !== undefined) lost.set({ peer_id }, loss.share);
    const repair = peer.dataplane.repairTo(peer_id);
    if (repair === undefined) continue;
    active.set({ peer_id }, repair.is_repairing ? 1 : 0);
    bytes.inc({ peer_id }, repair.copy_bytes);
  }
}

function measureUplinks(peer: LocalPeer, { gauge, counter }: Readings): void {
  const states = gauge("uplink_state");
  const carried = gauge("uplink_carries");
  const rtt = gauge("uplink_rtt_seconds");
  const lost = gauge("uplink_loss_ratio");
  const bytes = counter("uplink_bytes_total");
  for (const { name: uplink, state, carries, rtt_ms, loss, bytes_in, bytes_out } of peer.dataplane.uplinks ?? []) {
    for (const name of UPLINK_STATES) states.set({ uplink, state: name }, state === name ? 1 : 0);
    carried.set({ uplink, carries }, 1);
    if (rtt_ms !== undefined) rtt.set({ uplink }, rtt_ms / 1000);
    if (loss !== undefined) lost.set({ uplink }, loss);
    bytes.inc({ uplink, direction: "in" }, bytes_in);
    bytes.inc({ uplink, direction: "out" }, bytes_out);
  }
}

/** Reads the data plane's counters for each service that has an end on this host. */
function measureServices(peer: LocalPeer, { gauge, counter }: Readings): void {
  const names = gauge("service_info");
  const active = gauge("service_active");
  const open = gauge("service_flows_open");
  const flows = counter("service_flows_total");
  const bytes = counter("service_bytes_total");
  const packets = counter("service_packets_total");
  const connects = counter("service_connects_total");
  const drops = counter("service_limit_drops_total");
  if (peer.dataplane.flowsAtMost !== undefined) gauge("flows_at_most").set(peer.dataplane.flowsAtMost);
  if (peer.dataplane.activity !== undefined)
    counter("dataplane_dropped_values_total").inc(peer.dataplane.activity.dropped_values);
  if (peer.dataplane.deniedPackets !== undefined)
    counter("access_denied_packets_total").inc(peer.dataplane.deniedPackets);
  for (const { service_id: id, name } of peer.dataplane.planned) {
    const seen = peer.dataplane.observationOf(id);
    if (seen === undefined) continue;
    const labels = { service_id: id, role: seen.role };
    names.set({ service_id: id, name }, 1);
    active.set(labels, seen.state === "active" ? 1 : 0);
    open.set(labels, seen.pegasus.flows_open);
    flows.inc(labels, seen.pegasus.flows_total);
    bytes.inc({ ...labels, direction: "in", path: "pegasus" }, seen.pegasus.bytes_in);
    bytes.inc({ ...labels, direction: "out", path: "pegasus" }, seen.pegasus.bytes_out);
    bytes.inc({ ...labels, direction: "in", path: "tempest" }, seen.tempest.bytes_in);
    bytes.inc({ ...labels, direction: "out", path: "tempest" }, seen.tempest.bytes_out);
    packets.inc({ ...labels, direction: "in" }, seen.tempest.packets_in);
    packets.inc({ ...labels, direction: "out" }, seen.tempest.packets_out);
    for (const outcome of CONNECT_OUTCOMES) connects.inc({ ...labels, outcome }, seen.connects[outcome] ?? 0);
    drops.inc(labels, seen.limit_drops);
  }
}
