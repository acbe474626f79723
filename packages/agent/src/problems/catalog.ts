/**
 * Every problem that Arctic reports: its severity, its message and its remedy. docs/troubleshooting.md lists the same
 * codes.
 */

/** `failing`: some traffic or some change does not work. `note`: nothing has to be done now. */
export type Severity = "failing" | "warning" | "note";

/** `name` is the subject's name. `detail` is the finding of a check of the host or the configuration. */
type Facts = Readonly<Record<string, string | undefined>>;

export interface Entry {
  readonly severity: Severity;
  /** One sentence that names the subject. */
  readonly text: (facts: Facts) => string;
  /** True if the problem stops the host's traffic, and so explains the faults of every path to that host. */
  readonly stopsHost?: true;
  /** True if every peer detects the problem by itself, so that it is not gossiped. */
  readonly isOfCluster?: true;
}

const entry =
  (severity: Severity) =>
  (text: Entry["text"], more: Omit<Entry, "severity" | "text"> = {}): Entry => ({ severity, text, ...more });
const failing = entry("failing");
const warning = entry("warning");
const note = entry("note");
const STOPS_HOST = { stopsHost: true } as const;
const OF_CLUSTER = { isOfCluster: true } as const;

const found = ({ name, detail, others }: Facts) => `${name}: ${detail}${others ? ` (and ${others} more)` : ""}`;
const atHost = (text: (facts: Facts) => string) => (facts: Facts) => found({ ...facts, detail: text(facts) });
const ofNetwork = ({ name, detail }: Facts) => `the network ${name}: ${detail}`;
const ofDevice = (facts: Facts) => `the device ${found(facts)}`;
const ofRule = ({ name, detail }: Facts) => `the rule ${name}: ${detail}`;
const inState = (what: string, state: string) => (facts: Facts) => {
  const { name, others, detail } = facts;
  const subject = others
    ? `${name} and ${others} other ${what}${others === "1" ? "" : "s"} are`
    : `the ${what} ${name} is`;
  return `${subject} ${state}${detail ? `: ${detail}` : ""}`;
};

/** The messages of the faults that are also readiness checks, without the host's name. */
export const CHECK_TEXTS = {
  storage_failed: ({ detail }) => `writes are refused: ${detail}; the agent accepts them again when the disk does`,
  storage_damaged: ({ count, example }) =>
    `${count} stored records have no valid signature, such as ${example}: the database was changed or is damaged; restore it from a backup`,
  peer_left: () => "this peer has left its cluster permanently",
  peer_revoked: ({ by, reason }) => `this peer was revoked by ${by}: ${reason}`,
  peer_not_admitted: () => "no valid decision makes this peer a member any more: add it again",
  peer_cloned: ({ at }) =>
    `another running host used this peer's key at ${at}: stop one of them. If that host is not yours, the key was stolen: delete this peer on another one, and invite this host again`,
  license_expires: ({ at }) => `the license expires at ${at}: renew it`,
  license_in_grace: ({ at }) => `the license expired at ${at}: renew it before its grace ends`,
  license_read_only: ({ at }) => `the license expired at ${at}: nothing can be changed until it is renewed`,
  license_suspended: ({ at }) => `the license expired at ${at}: services are stopped until it is renewed`,
  license_exceeded: ({ count, most }) => `the cluster has ${count} members, and the license allows ${most}`,
  licenses_differ: ({ count }) => `linked peers use ${count} other licenses of this customer`,
  clock_fell_back: ({ by }) => `this host's clock has fallen back (${by}): check it, and use NTP`,
  clock_wrong: ({ peers }) => `this host's clock differs from most neighbours (${peers}): set it, and use NTP`,
  records_conflict: ({ count }) =>
    `an owner signed two different contents with the same version, ${count} times: was a host cloned, or an old disk started while the new one ran?`,
} as const satisfies Record<string, Entry["text"]>;

export const CATALOG = {
  // Hosts
  site_cut_off: failing(() => "no other site answers, so check the line of this site first"),
  peer_down: failing(({ name, seen, affects }) => {
    const more = `${seen ? `, last seen ${seen}` : ""}${affects ? `. It affects ${affects}` : ""}`;
    return `${name} is down${more}. If it is lost: arctic peers replace ${name}`;
  }, STOPS_HOST),
  agent_down: warning(({ name }) => `${name} carries traffic, but its agent is down: start arctic-agent there`),
  peer_silent: failing(
    atHost(({ detail }) => `it did not answer (${detail}): see systemctl status arctic-agent there`),
  ),
  peer_not_asked: note(
    atHost(() => "it was not asked: this host has no operator's secret. Run this command where arctic init ran"),
  ),
  no_dataplane: warning(
    atHost(() => "it runs no data plane: start arctic-dataplane there"),
    STOPS_HOST,
  ),
  dataplane_down: failing(found, STOPS_HOST),
  plan_refused: failing(found, STOPS_HOST),
  storage_failed: failing(atHost(CHECK_TEXTS.storage_failed)),
  storage_damaged: warning(atHost(CHECK_TEXTS.storage_damaged)),
  peer_left: failing(atHost(CHECK_TEXTS.peer_left), STOPS_HOST),
  peer_revoked: failing(atHost(CHECK_TEXTS.peer_revoked), STOPS_HOST),
  peer_not_admitted: failing(atHost(CHECK_TEXTS.peer_not_admitted), STOPS_HOST),
  peer_cloned: warning(atHost(CHECK_TEXTS.peer_cloned)),
  clock_fell_back: warning(atHost(CHECK_TEXTS.clock_fell_back)),
  clock_wrong: warning(atHost(CHECK_TEXTS.clock_wrong)),
  records_conflict: warning(atHost(CHECK_TEXTS.records_conflict)),
  kernel_incomplete: failing(found, STOPS_HOST),
  pegasus_failed: failing(found, STOPS_HOST),
  wireguard_failed: failing(found, STOPS_HOST),
  firewall_drops: failing(found),
  port_closed: failing(found, STOPS_HOST),
  devices_failed: failing(found),
  device_port_closed: failing(found),
  routing_loop: failing(found),
  table_nearly_full: failing(found),
  client_over_share: warning(found),
  module_missing: failing(found),
  lan_not_probed: warning(found),
  uplink_down: warning(atHost(({ uplink, state, detail }) => `the uplink ${uplink} is ${state}: ${detail}`)),
  no_bbr: warning(found),
  webhook_failed: warning(
    (facts) =>
      `${found(facts)}. Check webhook_url there, then run arctic notifications test --peer ${/^[\w.-]+$/.test(facts.name ?? "") ? facts.name : facts.id}`,
  ),
  port_filtered: note(found),
  uplink_open: note(found),
  peer_behind_vpn: note(found),
  clock_not_kept: note(found),
  disk_low: note(found),
  capability_missing: note(found),
  optional_module_missing: note(found),
  /** A fault from a peer before 0.4, which has no codes, or a fault with a code from a later version. */
  reported: warning(found),
  // Paths between two hosts
  no_link: failing(atHost(({ detail }) => `TCP is not carried: ${detail}`)),
  no_tunnel: failing(atHost(({ detail }) => `traffic other than TCP is not carried: ${detail}`)),
  traffic_not_carried: failing(found),
  line_lossy: warning(
    ({ name, peer, percent }) => `the line from ${name} to ${peer} loses over ${percent} % of its packets`,
  ),
  // The cluster
  license_expires: warning(CHECK_TEXTS.license_expires, OF_CLUSTER),
  license_in_grace: warning(CHECK_TEXTS.license_in_grace, OF_CLUSTER),
  license_read_only: warning(CHECK_TEXTS.license_read_only, OF_CLUSTER),
  license_suspended: failing(CHECK_TEXTS.license_suspended, OF_CLUSTER),
  license_exceeded: warning(CHECK_TEXTS.license_exceeded, OF_CLUSTER),
  licenses_differ: warning(CHECK_TEXTS.licenses_differ, OF_CLUSTER),
  versions_differ: warning(({ versions }) => `the peers run different versions (${versions}): upgrade the older ones`),
  peers_outdated: warning(
    ({ peers }) =>
      `upgrade Arctic on ${peers}. Until then, no traffic of networks enters or leaves there, and services that leave there are carried without an approval.`,
  ),
  approvals_off: warning(
    () =>
      "root on any member can create a service into every site. To list and approve the services that exist, and to require approvals from then on: arctic services approve --all",
  ),
  same_name: warning(({ count, what, shared }) => `${count} ${what} are named ${shared}, so commands need their ids`),
  // Networks, rules and services
  edit_conflict: warning(
    ({ title, kept, discarded, subject }) =>
      `${title} had concurrent changes. Kept: ${kept}. Discarded: ${discarded}. Make the change again, or run arctic conflicts dismiss ${subject}`,
  ),
  network_conflict: failing(ofNetwork),
  network_without_gateway: failing(ofNetwork),
  network_refused: failing(ofNetwork),
  network_degraded: warning(ofNetwork),
  device_conflict: failing(ofDevice),
  device_without_gateway: failing(ofDevice),
  device_without_failover: warning(
    (facts) => `the device ${found({ ...facts, detail: `it cannot fail over, because ${facts.detail}` })}`,
  ),
  rule_matches_nothing: warning(ofRule),
  rule_network_unusable: warning(ofRule),
  rule_target_hidden: warning(ofRule),
  rule_keeps_proxy: warning(ofRule),
  rule_ipv6_bypass: warning(ofRule),
  service_unapproved: warning(
    ({ name, id }) => `the service ${name} waits for an operator's approval: arctic services approve ${id}`,
  ),
  service_inactive: failing(inState("service", "inactive")),
  service_degraded: warning(inState("service", "degraded")),
  service_shadowed: warning(
    ({ name, route, other }) =>
      `the service ${name} gets no traffic for ${route}, because ${other} has the same route to the same peer: delete one`,
  ),
} as const satisfies Record<string, Entry>;

export type ProblemKind = keyof typeof CATALOG;

/** Returns a code's entry. An unknown code from a later version gets the entry of `reported`. */
export const entryOf = (code: string): Entry =>
  Object.hasOwn(CATALOG, code) ? CATALOG[code as ProblemKind] : CATALOG.reported;

/** A fault with a known code. */
export const fault = (code: ProblemKind, facts: Readonly<Record<string, string>> = {}) => ({ code, facts });
