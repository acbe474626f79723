/** A metric and its panel. In an expression, `METRIC` stands for its name. */
export interface Metric {
  readonly type: "gauge" | "counter";
  readonly help: string;
  readonly labels: readonly string[];
  /** Its panel on the monitoring dashboard. */
  readonly panel?: {
    readonly group: "Cluster" | "Services" | "Agents";
    readonly title: string;
    /** The unit, as Grafana names it. */
    readonly unit: string;
    /** Default: the value of a gauge, the rate of a counter. */
    readonly expression?: string;
    /** The legend of the panel's series. */
    readonly legend: string;
  };
}

const gauge = (help: string, labels: readonly string[] = [], more: Pick<Metric, "panel"> = {}) =>
  ({ type: "gauge", help, labels, ...more }) as const satisfies Metric;
/** For values that only grow. */
const counter = (help: string, labels: readonly string[] = [], more: Pick<Metric, "panel"> = {}) =>
  ({ type: "counter", help, labels, ...more }) as const satisfies Metric;

const PEER = ["peer_id"];
const SERVICE = ["service_id", "role"];
const UPLINK = ["uplink"];

/** The metrics of `/metrics`, without the prefix `arctic_`. The monitoring dashboard is made from this table. */
export const METRICS = {
  info: gauge("The agent's version", ["version"]),
  bootstrapped: gauge("1 once this host is a peer"),
  problems: gauge("The problems that arctic status lists", ["code", "severity", "subject_type", "subject"]),
  process_resident_bytes: gauge("Resident memory of the agent", [], {
    panel: { group: "Agents", title: "Memory", unit: "bytes", legend: "{{instance}}" },
  }),
  process_heap_bytes: gauge("JavaScript heap in use"),
  process_uptime_seconds: gauge("Time since the agent started"),
  event_loop_delay_seconds: gauge("Event loop delay over the last minute or two", ["quantile"], {
    panel: {
      group: "Agents",
      title: "Event loop delay",
      unit: "s",
      expression: 'METRIC{quantile="0.99"}',
      legend: "{{instance}}",
    },
  }),
  gossip_bytes_total: counter("Bytes of gossip, without headers", ["direction"], {
    panel: { group: "Agents", title: "Gossip", unit: "Bps", legend: "{{instance}} {{direction}}" },
  }),
  gossip_frames_total: counter("Frames of gossip", ["direction"]),
  links_overflowed_total: counter("Links that were dropped because their receivers were too slow"),
  links_total: counter("Authenticated links, by direction", ["direction"]),
  links_closed_total: counter("Authenticated links that ended"),
  records: gauge("Records in the registry"),
  services: gauge("Live service records"),
  registry_records: gauge("Records in the registry, by kind", ["kind", "state"]),
  records_merged_total: counter("Records that changed the registry, by their origin", ["from"]),
  records_ended_total: counter("Records that were dropped, by age or with their owner"),
  refused_total: counter("Refused records and frames, by reason", ["reason"]),
  equivocations_total: counter("Cases of two different records signed with the same version"),
  signature_checks_total: counter("Checked signatures, by outcome", ["outcome"]),
  signatures_made_total: counter("Signatures that this peer made"),
  license_state: gauge("1 for the license's current state", ["state"]),
  license_days_left: gauge("Days until the license expires; negative after that"),
  license_max_nodes: gauge("Members that the license allows"),
  license_max_services: gauge("Services that the license allows"),
  voucher_expires_seconds: gauge("Time until this peer's voucher expires"),
  storage_ok: gauge("1 while the disk is writable"),
  storage_failures_total: counter("Changes that could not be stored"),
  storage_invalid_records: gauge("Stored records whose signature is not valid"),
  dataplane_connected: gauge("1 while the data plane is reachable"),
  identity_duplicate_seen_timestamp_seconds: gauge("When another running host last used this peer's key; 0 for never"),
  writes_open: gauge("1 once this peer has caught up after a start and accepts writes"),
  foreign_licenses: gauge("Other licenses that linked peers hold"),
  peers: gauge("Other peers, by standing", ["standing"]),
  peer_info: gauge("The name of a member", [...PEER, "name"]),
  peer_linked: gauge("1 while there is an authenticated link", PEER),
  peer_state: gauge("1 for the member's current state", [...PEER, "state"], {
    panel: {
      group: "Cluster",
      title: "Unreachable peers",
      unit: "none",
      expression: 'sum by (instance) (METRIC{state="unreachable"})',
      legend: "{{instance}}",
    },
  }),
  peer_rtt_seconds: gauge("Round trip over the link", PEER, {
    panel: { group: "Cluster", title: "Round trip between peers", unit: "s", legend: "{{instance}} to {{name}}" },
  }),
  peer_path: gauge("1 for the current path of this host's TCP traffic to the peer: direct or relayed", [
    "peer_id",
    "path",
    "relay_id",
  ]),
  peer_udp_over_tcp: gauge("1 if UDP does not pass to the peer, so that TCP links carry the tunnel", PEER),
  peer_segments_sent_total: counter("TCP segments that the services' links have sent to the peer", PEER),
  peer_loss_ratio: gauge(
    "The share of packets lost on the path to the peer in the last 30 seconds. Packet duplication does not mask this loss",
    PEER,
    {
      panel: { group: "Cluster", title: "Path loss", unit: "percentunit", legend: "{{instance}} to {{name}}" },
    },
  ),
  peer_repairing: gauge("1 while small packets to the peer are sent twice", PEER),
  peer_repair_bytes_total: counter("Bytes of duplicate packets sent to repair loss on the path to the peer", PEER, {
    panel: { group: "Cluster", title: "Duplication overhead", unit: "Bps", legend: "{{instance}} to {{name}}" },
  }),
  peer_segments_resent_total: counter("TCP segments that were retransmitted to the peer", PEER, {
    panel: {
      group: "Cluster",
      title: "TCP retransmissions",
      unit: "percentunit",
      expression: "rate(METRIC[5m]) / rate(arctic_peer_segments_sent_total[5m])",
      legend: "{{instance}} to {{name}}",
    },
  }),
  peer_seen_age_seconds: gauge("Time since the peer was last heard from, usually a heartbeat", PEER),
  peer_handshake_age_seconds: gauge("Time since the last handshake with the peer", PEER),
  peer_clock_skew_seconds: gauge("The peer's clock minus ours", PEER),
  peer_hashes_differ_seconds: gauge("How long its registry has differed from ours; 0 if equal", PEER),
  peer_link_bytes_total: counter("Bytes over the current link", [...PEER, "direction"]),
  peers_unreachable_total: counter("Peers that this peer stopped dialling after several attempts"),
  uplink_state: gauge("1 for the uplink's current state", [...UPLINK, "state"], {
    panel: {
      group: "Cluster",
      title: "Uplinks that are down",
      unit: "none",
      expression: 'sum by (instance, uplink) (METRIC{state=~"down|missing"})',
      legend: "{{instance}} {{uplink}}",
    },
  }),
  uplink_carries: gauge("1 for the traffic that the uplink carries: all, tcp or nothing", [...UPLINK, "carries"]),
  uplink_rtt_seconds: gauge("Round trip of the uplink's probes", UPLINK, {
    panel: { group: "Cluster", title: "Round trip of uplinks", unit: "s", legend: "{{instance}} {{uplink}}" },
  }),
  uplink_loss_ratio: gauge("The share of the uplink's recent probes that were lost", UPLINK, {
    panel: { group: "Cluster", title: "Loss on uplinks", unit: "percentunit", legend: "{{instance}} {{uplink}}" },
  }),
  uplink_bytes_total: counter("Bytes on the uplink, including other programs' traffic", [...UPLINK, "direction"], {
    panel: {
      group: "Cluster",
      title: "Traffic on uplinks",
      unit: "Bps",
      legend: "{{instance}} {{uplink}} {{direction}}",
    },
  }),
  service_info: gauge("The name of a service that has an end here", ["service_id", "name"]),
  service_active: gauge("1 if everything that the service needs is in place", SERVICE),
  service_flows_open: gauge("TCP flows that are open", SERVICE, {
    panel: {
      group: "Services",
      title: "Open connections",
      unit: "none",
      expression: 'METRIC{role="entry"}',
      legend: "{{name}}",
    },
  }),
  service_flows_total: counter("TCP flows since the data plane started", SERVICE),
  service_bytes_total: counter("Bytes of the service", [...SERVICE, "direction", "path"], {
    panel: {
      group: "Services",
      title: "Traffic",
      unit: "Bps",
      expression: 'sum by (service_id, direction) (rate(METRIC{role="entry"}[5m]))',
      legend: "{{name}} {{direction}}",
    },
  }),
  service_packets_total: counter("Packets through the tunnel", [...SERVICE, "direction"]),
  service_connects_total: counter("Attempted TCP connections, by outcome", [...SERVICE, "outcome"], {
    panel: {
      group: "Services",
      title: "Failed connections",
      unit: "cps",
      expression: 'sum by (service_id, outcome) (rate(METRIC{role="entry",outcome!~"connected|cancelled"}[5m])) > 0',
      legend: "{{name}} {{outcome}}",
    },
  }),
  service_limit_drops_total: counter("Packets other than TCP that the bandwidth limit dropped", SERVICE),
  dataplane_dropped_values_total: counter("Implausible values that were dropped from reports of the data plane"),
  access_denied_packets_total: counter("Packets that no access rule allowed"),
  flows_at_most: gauge("TCP flows that the host has file descriptors for"),
} as const satisfies Record<string, Metric>;

export type MetricName = keyof typeof METRICS;
