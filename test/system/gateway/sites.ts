import { mkdir } from "node:fs/promises";
import { useCubic } from "@arctic/testkit/hosts/congestion-control.ts";
import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { PROBE_SERVER } from "@arctic/testkit/probes/probes.ts";
import { ALL_CONFIGURATIONS, type Configuration, type ConfigurationName } from "./configurations.ts";

/**
 *     client, guest ── entry ── wire ── exit ── server
 *                            hub ┘ └ stranger
 *
 * The wire represents the internet: it is the default route of all gateways.
 */

/** bystanders.ts connects these machines. */
const VMS = ["entry-vm", "entry-vm2", "exit-vm", "exit-vm2"] as const;
const PLACES = ["client", "guest", "entry", "wire", "hub", "stranger", "exit", "server", ...VMS] as const;
export type Place = (typeof PLACES)[number];
export type Gateway = "entry" | "hub" | "exit";
export type Sites = World<Place>;

export const UPLINK = { entry: "10.70.0.11", hub: "10.70.0.12", exit: "10.70.0.13" } as const;
/** The exit has this address, too, if a scenario dials it there. */
export const SECONDARY_UPLINK = "10.70.0.113";
/** Debian's Python, without its site packages, because the probes start it hundreds of times. */
export const PYTHON = ["/usr/bin/python3", "-S"] as const;
export const STRANGER = "10.70.0.66";
export const FAR_NETWORKS = ["10.71.3.0/24", "fd71:3::/64"] as const;
/** Addresses in the remote LAN for which the exit answers with an ICMP error. */
export const UNREACHABLE = ["10.71.3.99", "fd71:3::99"] as const;
/**
 * A bystander on the entry's bridge has this address. If the host's firewall rejects its frames, the
 * error takes the default route.
 */
const BRIDGED_TWIN = "10.71.3.240";

export const shell = (sites: Sites, place: Place, script: string): Promise<string> =>
  sites.inside(place, "sh", "-ec", script);

/**
 * In the layouts `one-armed` and `beside-router`, the entry has a single interface, on the wire. In `beside-router`, the
 * wire is also the router of the entry's LAN, and only that router has routes to the entry.
 */
export type Layout = "gateways" | "one-armed" | "beside-router" | "hub";

export const isOneArmed = (layout: Layout): boolean => layout === "one-armed" || layout === "beside-router";

export async function makeSites(layout: Layout): Promise<Sites> {
  const sites = await makeHosts(PLACES);
  try {
    await wireUp(sites, isOneArmed(layout));
    if (layout === "beside-router") await addLanRouter(sites);
    await startServers(sites);
    return sites;
  } catch (error) {
    await sites.destroy();
    throw error;
  }
}

export const cable = (sites: Sites, link: string, place: Place, peer: string): string =>
  `ip link add ${link} up type veth peer name ${peer} netns ${sites.name(place)}`;

async function wireUp(sites: Sites, isOneArmed: boolean): Promise<void> {
  const settings =
    "net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.default.keep_addr_on_down=1 net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0";
  const noRedirects = "net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.default.send_redirects=0";
  await Promise.all(
    PLACES.map((place) => shell(sites, place, `ip link set lo up; sysctl -qw ${settings} ${noRedirects}`)),
  );
  const address = (link: string, net: number, host: number): string =>
    `ip link set ${link} up; ip address add 10.71.${net}.${host}/24 dev ${link}; ip address add fd71:${net}::${host}/64 dev ${link}`;
  const machine = (net: number): string =>
    `${address("eth0", net, 10)}; ip route add default via 10.71.${net}.1; ip route add default via fd71:${net}::1`;
  const gateway = (
    name: Gateway,
    link = "wan0",
  ): string => `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    ip link set ${link} up; ip address add ${UPLINK[name]}/24 dev ${link}; ip route add default via 10.70.0.1
    ip address add fd70::${UPLINK[name].slice(-2)}/64 dev ${link}; ip route add default via fd70::1`;
  const ports: [Place, string][] = [
    ["entry", isOneArmed ? "lan0" : "wan0"],
    ["hub", "wan0"],
    ["exit", "wan0"],
    ["stranger", "eth0"],
    ...(isOneArmed ? [["client", "eth0"] as [Place, string]] : []),
  ];
  await shell(
    sites,
    "wire",
    `ip link add br0 up type bridge; ip address add 10.70.0.1/24 dev br0; ip address add fd70::1/64 dev br0
    ${ports.map(([place, link]) => `${cable(sites, place, place, link)}; ip link set ${place} master br0`).join("\n")}`,
  );
  const scripts: [Place, string][] = [
    [
      "entry",
      `${isOneArmed ? "" : cable(sites, "lan0", "client", "eth0")}
      ${cable(sites, "guest0", "guest", "eth0")}; ${gateway("entry", isOneArmed ? "lan0" : "wan0")}
      ${address("lan0", 1, 1)}; ${address("guest0", 9, 1)}`,
    ],
    [
      "exit",
      `${cable(sites, "lan0", "server", "eth0")}; ip link add guest0 up type veth peer name guest1
      ${gateway("exit")}; ${address("lan0", 3, 1)}; ${address("guest0", 8, 1)}
      ${UNREACHABLE.map((to) => `ip route add unreachable ${to}`).join("; ")}`,
    ],
    ["hub", gateway("hub")],
    ["client", machine(1)],
    ["guest", `${machine(9)}; ip address add 10.71.3.200/32 dev lo`],
    ["server", machine(3)],
    [
      "stranger",
      `ip link set eth0 up; ip address add ${STRANGER}/24 dev eth0; ip route add default via ${UPLINK.entry}`,
    ],
  ];
  for (const [place, script] of scripts) await shell(sites, place, script);
  await useCubic(sites, ["client", "guest", "server", "stranger"]);
}

async function addLanRouter(sites: Sites): Promise<void> {
  await shell(
    sites,
    "wire",
    `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.br0.send_redirects=0
    ip address add 10.71.1.254/24 dev br0; ip address add fd71:1::fe/64 dev br0
    ip route add ${FAR_NETWORKS[0]} via 10.71.1.1; ip route add ${FAR_NETWORKS[1]} via fd71:1::1`,
  );
  const useRouter = "ip route replace default via 10.71.1.254; ip route replace default via fd71:1::fe";
  await shell(sites, "entry", useRouter);
  await shell(sites, "client", `${useRouter}; sysctl -qw net.ipv6.conf.eth0.accept_redirects=0`);
}

/** Makes the LAN's router drop the connections to the other site of which it sees only one direction. */
export async function addRouterFirewall(sites: Sites): Promise<void> {
  const table = `table inet router {
    chain passing {
      type filter hook forward priority filter;
      ip saddr 10.71.1.10 ip daddr ${FAR_NETWORKS[0]} ct state invalid drop
      ip6 saddr fd71:1::10 ip6 daddr ${FAR_NETWORKS[1]} ct state invalid drop
    }
  }`;
  await shell(sites, "wire", "sysctl -qew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0");
  await sites.inside("wire", "nft", "-f", await sites.file("router.nft", table));
}

async function startServers(sites: Sites): Promise<void> {
  await sites.file("page", "a page\n");
  const dnsmasq = ["-d", "-C", "/dev/null", "-R", "-h", "--address=/files.test/192.0.2.7", "--enable-tftp"];
  sites.start("server", "busybox", "httpd", "-f", "-h", sites.folder);
  await Promise.all([
    sites
      .start("server", "/usr/bin/python3", "-m", "pyftpdlib", "-p", "21", "-d", sites.folder)
      .waitFor(/starting FTP/),
    sites.start("server", "dnsmasq", ...dnsmasq, `--tftp-root=${sites.folder}`).waitFor(/TFTP root/),
    ...(["server", "guest", "client"] as const).map((place) =>
      sites.start(place, ...PYTHON, PROBE_SERVER).waitFor(/listening/),
    ),
  ]);
}

/** Applies a configuration. With `isReload`, flushes the ruleset first, and loads only the configuration's rules. */
export async function configure(
  sites: Sites,
  gateway: "entry" | "exit",
  name: ConfigurationName,
  isReload = false,
): Promise<void> {
  const { setup = "", rules = "", daemon }: Configuration = ALL_CONFIGURATIONS[name];
  const folder = `${sites.folder}/${gateway}-configuration`;
  await mkdir(folder, { recursive: true });
  const [lan, guest] = gateway === "entry" ? [1, 9] : [3, 8];
  const variables = `export LAN=10.71.${lan} GUEST=10.71.${guest} UPLINK=${UPLINK[gateway]} DIR=${folder} XTABLES_LOCKFILE=${folder}/lock`;
  // A daemon reloads its own table, and does not flush other tables.
  if (isReload)
    await shell(sites, gateway, `${variables}\n${daemon === undefined ? `nft flush ruleset\n${rules}` : ""}`);
  else if (daemon === undefined) await shell(sites, gateway, `${variables}\n${setup}\n${rules}`);
  else await sites.start(gateway, "sh", "-ec", `${variables}\n${daemon}`).waitFor(/^ready$/m);
}

/**
 * Watches for packets of the remote LAN that the gateways send on the wire, except replies to machines on the wire.
 * The returned function lists the packets by sender, source, destination, protocol and port.
 */
export async function watchWire(sites: Sites): Promise<() => Promise<string[]>> {
  const families = FAR_NETWORKS.map((network) => {
    const [ip, type] = network.includes(":") ? ["ip6", "ipv6_addr"] : ["ip", "ipv4_addr"];
    const note = `counter name clear add @seen_${ip} { iifname . ${ip} saddr . ${ip} daddr . meta l4proto . th dport }`;
    return {
      set: `set seen_${ip} { type ifname . ${type} . ${type} . inet_proto . inet_service; flags dynamic; }`,
      rules: `${ip} daddr ${network} ${note}\niifname != "entry" ${ip} saddr ${network} ${note}`,
    };
  });
  const table = `table bridge watch {\ncounter clear {\n}\n${families.map(({ set }) => set).join("\n")}
    chain sent {\ntype filter hook prerouting priority 0;
    ip saddr { ${UPLINK.entry}, 10.71.1.1 } ip daddr ${BRIDGED_TWIN} icmp type destination-unreachable return
    iifname != { "entry", "hub", "exit" } return\n${families.map(({ rules }) => rules).join("\n")}\n}\n}`;
  await sites.inside("wire", "nft", "-f", await sites.file("watch.nft", table));
  return async () => {
    const text = await shell(sites, "wire", "nft list table bridge watch");
    const count = /packets (\d+)/.exec(text)?.[1];
    const flows = text.match(/"\w+"( \. [\w.:-]+){4}/g) ?? [];
    return count === "0" ? [] : [`${count} packets crossed the wire in the clear: ${flows.join(", ")}`];
  };
}

/**
 * Gives the exit a secondary address. Like the NAT of a gateway that dials this address, the wire drops tunnel packets
 * from the exit's primary address. It also drops tunnel packets to the primary address, because a peer can learn that
 * address from the exit's other traffic, and the exit would then be right to answer from it. The returned function
 * reports whether any dropped packet was a reply.
 */
export async function dialAtSecondary(sites: Sites): Promise<() => Promise<string[]>> {
  await shell(sites, "exit", `ip address add ${SECONDARY_UPLINK}/24 dev wan0`);
  const fromPrimary = `ip saddr ${UPLINK.exit} udp sport 51840 udp dport 51840`;
  // The first two bytes of a STUN response, and of WireGuard's handshake response.
  const table = `table bridge dialled {
    chain sent {
      type filter hook prerouting priority 0;
      ${fromPrimary} @th,64,16 { 0x0101, 0x0200 } counter
      ${fromPrimary} drop
      ip daddr ${UPLINK.exit} udp dport { 51840, 61099, 61100 } drop
    }
  }`;
  await sites.inside("wire", "nft", "-f", await sites.file("dialled.nft", table));
  return async () => {
    const count = /packets (\d+)/.exec(await shell(sites, "wire", "nft list table bridge dialled"))?.[1];
    return count === "0" ? [] : [`${count} replies to requests at ${SECONDARY_UPLINK} left from ${UPLINK.exit}`];
  };
}
