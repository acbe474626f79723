/**
 * Every problem that Arctic reports: its severity, and how its message names the subject. The sentences are in
 * `@arctic/core/faults`. docs/tasks/troubleshooting.md lists the same codes.
 */
import {
  type Advice,
  adviceText,
  atHost,
  commandText,
  type Fault,
  type FaultCode,
  faultAdvice,
} from "@arctic/core/faults";

/** `failing`: some traffic or some change does not work. `note`: nothing has to be done now. */
export type Severity = "failing" | "warning" | "note";

/** A fault's facts, with the `name` and the `id` of its subject. `others` counts the faults that were merged into it. */
type Facts = Readonly<Record<string, string | undefined>>;

export interface Entry {
  readonly severity: Severity;
  /** A sentence that names the subject, with the commands that cure the problem. */
  readonly advice: (facts: Facts) => Advice;
  /** The same as one line. */
  readonly text: (facts: Facts) => string;
  /** True if the problem stops the host's traffic, and so explains the faults of every path to that host. */
  readonly stopsHost?: true;
  /** True if every peer detects the problem by itself, so that it is not gossiped. */
  readonly isOfCluster?: true;
  /** True if each direction of a path has its own problem. Otherwise both ends report the same problem. */
  readonly isOneWay?: true;
}

/** Joins the subject and the fault's sentence. */
type Naming = (facts: Facts, sentence: string) => string;

type Flags = Pick<Entry, "stopsHost" | "isOfCluster" | "isOneWay">;

const row =
  (severity: Severity) =>
  (naming: Naming, flags: Flags = {}) => ({ severity, naming, ...flags });
const failing = row("failing");
const warning = row("warning");
const note = row("note");
const STOPS_HOST = { stopsHost: true } as const;
const ONE_WAY = { isOneWay: true } as const;
const OF_CLUSTER = { isOfCluster: true } as const;

/** For a sentence that names its own subject, or whose subject is the cluster. */
const alone: Naming = (_, sentence) => sentence;
const ofHost: Naming = ({ name, others }, sentence) => `${name}: ${sentence}${others ? ` (and ${others} more)` : ""}`;
const ofNetwork: Naming = ({ name }, sentence) => `the network ${name}: ${sentence}`;
const ofDevice: Naming = (facts, sentence) => `the device ${ofHost(facts, sentence)}`;
const ofRule: Naming = ({ name }, sentence) => `the rule ${name}: ${sentence}`;
const ofServer: Naming = (facts, sentence) => `the server ${ofHost(facts, sentence)}`;
const ofDomain: Naming = (facts, sentence) => `the domain ${ofHost(facts, sentence)}`;
const ofWebhook: Naming = (facts, sentence) =>
  `${ofHost(facts, sentence)}. Check webhook_url there, then run ${commandText(["arctic", "notifications", "test", "--peer", facts.name ?? ""])}`;
/** `hub` is the only site to which this site has had a link. This site hears from the others through the hub. */
const ofCutOff: Naming = ({ hub }, sentence) =>
  hub
    ? `this site is cut off, or ${hub} is down: ${sentence}. If ${hub} has a new address, run arctic peers dial NEW-ADDRESS here`
    : `this site is cut off: ${sentence}`;
/** `observer` is present if the cluster has no third site that could confirm the failure. */
const ofPeerDown: Naming = ({ observer }, sentence) =>
  observer ? `${sentence}. With only two sites, ${observer} may be cut off instead` : sentence;
const ofServices =
  (state: string): Naming =>
  ({ name, others }, reason) => {
    const subject = others
      ? `${name} and ${others} other service${others === "1" ? "" : "s"} are`
      : `the service ${name} is`;
    return `${subject} ${state}${reason && `: ${reason}`}`;
  };

const ROWS = {
  // Hosts
  site_cut_off: failing(ofCutOff),
  peer_down: failing(ofPeerDown, STOPS_HOST),
  peer_never_seen: warning(alone, STOPS_HOST),
  agent_down: warning(alone),
  peer_silent: failing(ofHost),
  peer_not_asked: note(ofHost),
  no_dataplane: warning(ofHost, STOPS_HOST),
  dataplane_down: failing(ofHost, STOPS_HOST),
  plan_refused: failing(ofHost, STOPS_HOST),
  storage_failed: failing(ofHost),
  storage_damaged: warning(ofHost),
  peer_left: failing(ofHost, STOPS_HOST),
  peer_revoked: failing(ofHost, STOPS_HOST),
  peer_not_admitted: failing(ofHost, STOPS_HOST),
  peer_cloned: warning(ofHost),
  clock_fell_back: warning(ofHost),
  clock_wrong: warning(ofHost),
  records_conflict: warning(ofHost),
  removals_lost: failing(ofHost, STOPS_HOST),
  kernel_incomplete: failing(ofHost, STOPS_HOST),
  pegasus_failed: failing(ofHost, STOPS_HOST),
  wireguard_failed: failing(ofHost, STOPS_HOST),
  firewall_drops: failing(ofHost),
  port_closed: failing(ofHost, STOPS_HOST),
  devices_failed: failing(ofHost),
  device_port_closed: failing(ofHost),
  resolver_failed: failing(ofHost),
  resolver_port_closed: warning(ofHost),
  resolver_port_taken: warning(ofHost),
  forwarder_down: warning(ofHost),
  dns_loop: failing(ofHost),
  reverse_loop: warning(ofHost),
  routing_loop: failing(ofHost),
  replies_lost: warning(ofHost),
  router_route_missing: warning(ofHost),
  network_unanswered: warning(ofHost),
  table_nearly_full: failing(ofHost),
  client_over_share: warning(ofHost),
  module_missing: failing(ofHost),
  lan_not_probed: warning(ofHost),
  uplink_down: warning((facts, why) => ofHost(facts, `the uplink ${facts.uplink} is ${facts.state}: ${why}`)),
  no_bbr: warning(ofHost),
  sysctls_read_only: warning(ofHost),
  flow_log_failed: warning(ofHost),
  webhook_failed: warning(ofWebhook),
  sign_in_failed: failing(ofHost),
  sign_in_lock_out: warning(ofHost),
  sign_in_provider_failed: warning(ofHost),
  port_filtered: note(ofHost),
  uplink_open: note(ofHost),
  peer_behind_vpn: note(ofHost),
  clock_not_kept: note(ofHost),
  disk_low: note(ofHost),
  capability_missing: note(ofHost),
  optional_module_missing: note(ofHost),
  /** A fault with a code from a later version, or the number of faults that did not fit into a report. */
  reported: warning(ofHost),
  // Paths between two hosts
  no_link: failing((facts, why) => ofHost(facts, facts.cause === "relay_needed" ? why : `TCP is not carried: ${why}`)),
  no_tunnel: failing((facts, why) => ofHost(facts, `traffic other than TCP is not carried: ${why}`)),
  traffic_not_carried: failing(ofHost),
  line_lossy: warning(({ name, peer }, predicate) => `the path from ${name} to ${peer} ${predicate}`, ONE_WAY),
  // The cluster
  license_expires: warning(alone, OF_CLUSTER),
  license_in_grace: warning(alone, OF_CLUSTER),
  license_read_only: warning(alone, OF_CLUSTER),
  license_suspended: failing(alone, OF_CLUSTER),
  license_exceeded: warning(alone, OF_CLUSTER),
  licenses_differ: warning(alone, OF_CLUSTER),
  versions_differ: warning(alone),
  peers_outdated: failing(alone),
  approvals_off: warning(alone),
  same_name: warning(alone),
  // Networks, rules and services
  edit_conflict: warning(alone),
  network_conflict: failing(ofNetwork),
  network_without_gateway: failing(ofNetwork),
  network_refused: failing(ofNetwork),
  network_degraded: warning(ofNetwork),
  device_conflict: failing(ofDevice),
  device_without_gateway: failing(ofDevice),
  device_without_failover: warning((facts, why) => ofDevice(facts, `it cannot fail over, because ${why}`)),
  rule_matches_nothing: warning(ofRule),
  rule_network_unusable: warning(ofRule),
  rule_target_hidden: warning(ofRule),
  rule_gateway_closed: warning(ofRule),
  rule_diverted: warning(ofRule),
  rule_ipv6_bypass: warning(ofRule),
  server_unusable: warning(ofServer),
  domain_unusable: failing(ofDomain),
  service_unapproved: warning(alone),
  // These two codes wrap the service's `reason`, because its ends gossip the reason as text.
  service_inactive: failing(ofServices("inactive")),
  service_degraded: warning(ofServices("degraded")),
  service_shadowed: warning(alone),
} satisfies Partial<Record<FaultCode, unknown>>;

export type ProblemKind = keyof typeof ROWS;

export const CATALOG = Object.fromEntries(
  Object.keys(ROWS).map((code) => [code, entryFor(code as ProblemKind)]),
) as Readonly<Record<ProblemKind, Entry>>;

/** Returns a code's entry. An unknown code from a later version gets the entry of `reported`. */
export const entryOf = (code: string): Entry =>
  Object.hasOwn(CATALOG, code) ? CATALOG[code as ProblemKind] : CATALOG.reported;

function entryFor(code: ProblemKind): Entry {
  const { naming, ...entry } = ROWS[code];
  const advice = (facts: Facts): Advice => {
    const present = Object.entries(facts).filter(([, value]) => value !== undefined);
    const found = faultAdvice({ code, facts: Object.fromEntries(present) as Fault["facts"] });
    return { ...atHost(found, facts.name ?? ""), summary: naming(facts, found.summary) };
  };
  return { ...entry, advice, text: (facts) => adviceText(advice(facts)) };
}
