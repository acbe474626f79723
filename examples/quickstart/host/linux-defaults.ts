/**
 * Linux's defaults for the settings that a new network namespace copies from the machine's first namespace. Docker turns
 * on forwarding there, and most distributions filter by reverse path. See `devconf_inherit_init_net` in
 * https://docs.kernel.org/admin-guide/sysctl/net.html.
 */

/** `forwarding` comes first, because a change of it also changes `accept_redirects`. */
const IPV4 = {
  forwarding: 0,
  accept_local: 0,
  accept_redirects: 1,
  arp_accept: 0,
  arp_announce: 0,
  arp_filter: 0,
  arp_ignore: 0,
  arp_notify: 0,
  bc_forwarding: 0,
  drop_gratuitous_arp: 0,
  drop_unicast_in_l2_multicast: 0,
  ignore_routes_with_linkdown: 0,
  log_martians: 0,
  promote_secondaries: 0,
  proxy_arp: 0,
  proxy_arp_pvlan: 0,
  route_localnet: 0,
  rp_filter: 0,
  secure_redirects: 1,
  send_redirects: 1,
  shared_media: 1,
  src_valid_mark: 0,
};

/** A namespace copies these only if the machine sets `devconf_inherit_init_net` to 1 or 3. */
const IPV6 = {
  forwarding: 0,
  accept_ra: 1,
  accept_redirects: 1,
  autoconf: 1,
  disable_ipv6: 0,
  hop_limit: 64,
  ignore_routes_with_linkdown: 0,
  keep_addr_on_down: 0,
  proxy_ndp: 0,
  use_tempaddr: 0,
};

const settingsBelow = (prefix: string, values: Readonly<Record<string, number>>): string[] =>
  Object.entries(values).map(([name, value]) => `${prefix}.${name}=${value}`);

/** The settings, as sysctl(8) and sysctl.d(5) take them. */
export const LINUX_DEFAULTS: readonly string[] = [
  ...["all", "default", "lo"].flatMap((link) => settingsBelow(`net.ipv4.conf.${link}`, IPV4)),
  ...["all", "default"].flatMap((link) => settingsBelow(`net.ipv6.conf.${link}`, IPV6)),
  "net.ipv4.tcp_rmem=4096 131072 33554432",
  "net.ipv4.tcp_wmem=4096 16384 4194304",
];

/** The command that gives its namespace these settings. Run it before the namespace has interfaces. */
export const SET_LINUX_DEFAULTS: readonly string[] = ["sysctl", "--quiet", "--ignore", "--write", ...LINUX_DEFAULTS];
