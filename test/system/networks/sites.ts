/**
 * Builds the layout in namespaces, runs programs there, and applies what both worlds have in common: host
 * configurations and failures.
 */

import { mkdir } from "node:fs/promises";
import { createInterface } from "node:readline";
import { useCubic } from "@arctic/testkit/hosts/congestion-control.ts";
import type { Child, World } from "@arctic/testkit/hosts/world.ts";
import type { Configuration } from "../gateway/configurations.ts";
import {
  addressIn,
  connectedLans,
  DEVICE_LINK,
  DEVICE_PORT,
  DEVICES,
  type DeviceName,
  deviceLansOf,
  FLOW_ADDRESSES,
  familyOf,
  type Gateway,
  HOST,
  HOST_CONFIGURATIONS,
  type Host,
  isDevice,
  lansOf,
  MACHINES,
  OWN_NUMBER,
  type Place,
  PORT,
  PUBLIC_ADDRESS,
  PUBLIC_LAN,
  ROUTER,
  type Setup,
  siteOf,
  UPLINK_NUMBER,
  uplinkOf,
  WEB,
} from "./model/layout.ts";
import { HOME, type Location, lookalikeOf, VISITOR } from "./model/locations.ts";
import { activeGateway, EMPTY, type Failure, type State } from "./model/state.ts";

export type Sites = World<Place>;

export const AGENT_PORT = 8080;
const FORWARD = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1";
const SETTINGS = `sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.default.keep_addr_on_down=1 \
  net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.default.send_redirects=0; ip link set lo up`;
const PORT_FORWARD = `nft 'add table ip forwards; add chain ip forwards in { type nat hook prerouting priority dstnat; }
  add rule ip forwards in ip daddr ${PUBLIC_ADDRESS} meta l4proto { tcp, udp } th dport ${PORT.other} dnat to 10.71.3.10'`;

/** A site's NAT, as far as a visiting laptop needs it. */
const VISITOR_NAT = `nft 'add table ip visitors; add chain ip visitors out { type nat hook postrouting priority srcnat; }
  add rule ip visitors out oifname "wan0" iifname "lan0" udp dport ${DEVICE_PORT} masquerade'`;

export const devicesOf = ({ deviceGateways }: Setup): readonly DeviceName[] => (deviceGateways ? DEVICES : []);
const gatewaysBehindNat = ({ hosts }: Setup): Gateway[] =>
  hosts.flatMap(({ name, isBehindNat }) => (isBehindNat ? name : []));
const natAddressOf = (gateway: Gateway): string => `10.70.0.${100 + UPLINK_NUMBER[gateway]}`;
export const placesOf = (setup: Setup): Place[] => [
  "wire",
  ...setup.hosts.map(({ name }) => name),
  ...gatewaysBehindNat(setup).map((gateway) => `nat-${gateway}` as const),
  ...MACHINES,
  ...devicesOf(setup),
  ...(setup.deviceGateways ? ["home" as const] : []),
];

export const shell = (sites: Sites, place: Place, ...scripts: string[]): Promise<string> =>
  sites.inside(place, "sh", "-ec", scripts.join("\n"));

/** A script that runs these commands of `ip` in one process. */
export const ip = (lines: readonly string[]): string => `ip -batch - <<EOF\n${lines.join("\n")}\nEOF`;

export const withLength = (address: string): string => `${address}/${familyOf(address) === 6 ? 64 : 24}`;

export async function wireUp(sites: Sites, setup: Setup): Promise<void> {
  await Promise.all(placesOf(setup).map((place) => shell(sites, place, SETTINGS)));
  await shell(sites, "wire", FORWARD, wireScript(sites, setup));
  await Promise.all([
    ...MACHINES.map((machine) => shell(sites, machine, machineScript(setup, machine))),
    ...devicesOf(setup).map((device) => shell(sites, device, deviceScript(setup, device))),
    ...(setup.deviceGateways ? [shell(sites, "home", FORWARD, homeScript(setup))] : []),
    ...gatewaysBehindNat(setup).map((gateway) => shell(sites, `nat-${gateway}`, FORWARD, natScript(gateway))),
    ...setup.hosts.map(async (host) => {
      await shell(sites, host.name, FORWARD, gatewayScript(setup, host.name));
      await configure(sites, setup, host, false);
      if (siteOf(host.name) === "b") await shell(sites, host.name, "ip route add 10.71.4.0/24 via 10.71.3.10");
    }),
  ]);
  await shell(sites, activeGateway(EMPTY, "b"), sharedAddresses("add"));
  await useCubic(sites, [...MACHINES, ...devicesOf(setup)]);
}

/** The wire's namespace also holds the switches of all LANs. A port is named after its machine and interface. */
function wireScript(sites: Sites, setup: Setup): string {
  const ports: [Place, link: string, bridge: string][] = [
    ...gatewaysBehindNat(setup).flatMap((gateway): [Place, string, string][] => [
      [`nat-${gateway}`, "wan0", "internet"],
      [`nat-${gateway}`, "lan0", `uplink-${gateway}`],
    ]),
    ...setup.hosts.flatMap(({ name, isBehindNat }): [Place, string, string][] => [
      [name, "wan0", isBehindNat ? `uplink-${name}` : "internet"],
      [name, "lan0", `lan-${siteOf(name)}`],
      [name, "guest0", `guests-${siteOf(name)}`],
    ]),
    ...(["a", "b", "c"] as const).map((site): [Place, string, string] => [`pc-${site}`, "eth0", `lan-${site}`]),
    ...(["a", "b"] as const).map((site): [Place, string, string] => [`guest-${site}`, "eth0", `guests-${site}`]),
    ...devicesOf(setup).flatMap((device): [Place, string, string][] =>
      device === "laptop"
        ? [
            [device, "wan0", HOME.bridge],
            ["home", "lan0", HOME.bridge],
            ["home", "wan0", "internet"],
          ]
        : [[device, "wan0", "internet"]],
    ),
    ["pc-b", "eth1", "lan-inner"],
    ["inner", "eth0", "lan-inner"],
  ];
  const links = ip([
    ...[...new Set(ports.map(([, , bridge]) => bridge))].map(
      (name) => `link add ${name} up type bridge mcast_snooping 0`,
    ),
    ...ports.map(
      ([place, link, bridge]) =>
        `link add ${place}.${link} up master ${bridge} type veth peer name ${link} netns ${sites.name(place)}`,
    ),
    ...["10.70.0.1/24", "fd70::1/64", WEB[4], WEB[6]].map((address) => `address add ${address} dev internet`),
    `route add ${PUBLIC_ADDRESS} via ${uplinkOf("b")}`,
    ...gatewaysBehindNat(setup).flatMap((gateway) => [
      // Otherwise the wire would answer for its own address on the private side of the NAT.
      `link set uplink-${gateway} arp off`,
      `route add ${uplinkOf(gateway)} via ${natAddressOf(gateway)}`,
    ]),
  ]);
  // Like a provider, the wire forwards nothing from private addresses. This chain also sees the frames
  // that the wire bridges.
  return `${links}\nnft 'add table ip provider; add chain ip provider forward { type filter hook forward priority 0; }
    add rule ip provider forward ip saddr ${PUBLIC_ADDRESS} udp sport ${DEVICE_PORT} accept
    add rule ip provider forward oifname "internet" ip saddr != 10.70.0.0/24 drop'`;
}

function machineScript(setup: Setup, machine: Place): string {
  const own = lansOf(setup).flatMap((lan) => (lan.machine === machine ? [lan.real] : []));
  const prefixes = machine === "guest-b" ? Object.values(PUBLIC_LAN) : own;
  const flows = Array.from({ length: FLOW_ADDRESSES }, (_, at) => HOST.firstFlow + at);
  const numbers = [HOST.main, ...flows, HOST.outsidePart, HOST.served];
  const router = machine === "guest-b" ? OWN_NUMBER.b : ROUTER;
  const script = ip([
    "link set eth0 up",
    ...prefixes.flatMap((prefix) => [
      ...numbers.map((number) => `address add ${withLength(addressIn(prefix, number))} dev eth0`),
      `route add default via ${addressIn(prefix, router)}`,
    ]),
    ...(machine === "pc-b" ? ["link set eth1 up", "address add 10.71.4.1/24 dev eth1"] : []),
  ]);
  return machine === "pc-b" ? `${script}\n${FORWARD}` : script;
}

/**
 * A branch's NAT router. With proxy ARP, the gateway keeps the addresses and routes that its configuration expects. The
 * operator may call the agent, as if at the host's console.
 */
function natScript(gateway: Gateway): string {
  const links = ["link set wan0 up", "link set lan0 up", `address add ${natAddressOf(gateway)}/24 dev wan0`];
  const routes = [`route add ${uplinkOf(gateway)} dev lan0`, "route add default via 10.70.0.1"];
  return `${ip([...links, ...routes, "address add fd70::1/64 dev lan0", "route add blackhole ::/0"])}
    sysctl -qw net.ipv4.conf.lan0.proxy_arp=1 net.ipv4.neigh.lan0.proxy_delay=0
    nft 'add table ip nat; add chain ip nat out { type nat hook postrouting priority srcnat; }
      add rule ip nat out oifname "wan0" masquerade
      add chain ip nat in { type filter hook prerouting priority filter; policy drop; }
      add rule ip nat in ct state established,related accept
      add rule ip nat in ip saddr ${uplinkOf(gateway)} accept
      add rule ip nat in ip saddr 10.70.0.1 tcp dport ${AGENT_PORT} accept'`;
}

/** A NAT router that also acts as the printer beside it. */
function homeScript(setup: Setup): string {
  const addresses = [HOME, lookalikeOf(setup)].flatMap(({ prefix }) =>
    [ROUTER, HOST.main].map((number) => `address add ${withLength(addressIn(prefix, number))} dev lan0`),
  );
  const links = ["link set wan0 up", "link set lan0 up", "address add 10.70.0.30/24 dev wan0"];
  return `${ip([...links, ...addresses, "route add default via 10.70.0.1"])}
    nft 'add table ip home; add chain ip home out { type nat hook postrouting priority srcnat; }
      add rule ip home out oifname "wan0" masquerade'`;
}

const visitorCommands = ({ prefix }: Location): string[] => [
  "link set wan0 up",
  `address add ${withLength(addressIn(prefix, VISITOR))} dev wan0 metric 600`,
  `route add default via ${addressIn(prefix, ROUTER)} dev wan0 metric 600`,
];

/** A device also acts as the machines in its LAN. */
function deviceScript(setup: Setup, device: DeviceName): string {
  if (device === "laptop") return ip(visitorCommands(HOME));
  const lans = deviceLansOf(setup).filter((lan) => lan.machine === device && !isDevice(lan));
  return ip([
    "link set wan0 up",
    `address add 10.70.0.${21 + DEVICES.indexOf(device)}/24 dev wan0`,
    "route add default via 10.70.0.1 metric 10",
    ...lans.flatMap(({ real }) =>
      [HOST.main, HOST.outsidePart].map((one) => `address add ${addressIn(real, one)} dev lo`),
    ),
  ]);
}

function gatewayScript(setup: Setup, gateway: Gateway): string {
  const publicLan = siteOf(gateway) === "b" ? Object.values(PUBLIC_LAN) : [];
  const lans = [...connectedLans(setup, gateway), ...publicLan.map((real) => ({ real, link: "guest0" }))];
  return ip([
    ...["wan0", "lan0", "guest0"].map((link) => `link set ${link} up`),
    ...([4, 6] as const).map((family) => `address add ${withLength(uplinkOf(gateway, family))} dev wan0`),
    ...["10.70.0.1", "fd70::1"].map((router) => `route add default via ${router}`),
    ...lans.map(({ real, link }) => `address add ${withLength(addressIn(real, OWN_NUMBER[gateway]))} dev ${link}`),
    ...(gateway === "b" ? [`address add ${PUBLIC_ADDRESS} dev wan0`] : []),
    ...(gateway === "c" ? ["address add 10.71.7.1/24 dev guest0"] : []),
  ]);
}

/**
 * Applies a host's configuration. With `isReload`, flushes the ruleset first, and loads only the
 * configuration's rules.
 */
export async function configure(sites: Sites, setup: Setup, host: Host, isReload: boolean): Promise<void> {
  const { setup: once = "", rules = "", daemon }: Configuration = HOST_CONFIGURATIONS[host.configuration];
  const folder = `${sites.folder}/${host.name}-configuration`;
  await mkdir(folder, { recursive: true });
  const lan = connectedLans(setup, host.name)[0]?.real.slice(0, -1);
  const guest = { a: "10.71.9", b: PUBLIC_LAN[4].slice(0, -1), c: "10.71.7" }[siteOf(host.name)];
  const variables = `export LAN=${lan} GUEST=${guest} UPLINK=${uplinkOf(host.name)} DIR=${folder} XTABLES_LOCKFILE=${folder}/lock`;
  // The configurations open only the ports between data planes. The configurations that use nftables also forward
  // traffic from devices.
  const withAgent = rules
    .replace("tcp dport 61000", `tcp dport { ${AGENT_PORT}, 61000 }`)
    .replace("allow 61000/tcp", `allow ${AGENT_PORT},61000/tcp`)
    .replace("udp dport 51840", `udp dport { ${DEVICE_PORT}, 51840 }`)
    .replace("allow 51840/udp", `allow ${DEVICE_PORT},51840/udp`)
    .replace('iifname "lan0" accept', `iifname { "lan0", "${DEVICE_LINK}" } accept`);
  // A daemon reloads its own table, and does not flush other tables.
  if (isReload && daemon !== undefined) return;
  const forwards = host.name === "b" ? PORT_FORWARD : "";
  const visitors = setup.deviceGateways ? VISITOR_NAT : "";
  await shell(sites, host.name, variables, isReload ? "nft flush ruleset" : once, withAgent, forwards, visitors);
  if (daemon !== undefined) await sites.start(host.name, "sh", "-ec", `${variables}\n${daemon}`).waitFor(/^ready$/m);
}

/**
 * Moves the laptop, and makes gateways fail and recover. Like VRRP, keeps the shared address of site b on the first
 * working gateway.
 */
export async function moveCables(sites: Sites, before: State, after: State): Promise<void> {
  if (before.location.text !== after.location.text) {
    await shell(sites, "laptop", "ip -4 address flush dev wan0; ip neighbour flush dev wan0");
    await shell(sites, "wire", `ip link set laptop.wan0 master ${after.location.bridge}`);
    await shell(sites, "laptop", ip(visitorCommands(after.location)));
  }
  if (before.failure !== after.failure) {
    const returning = before.failure === undefined ? [] : portCommands(before.failure, true);
    const failing = after.failure === undefined ? [] : portCommands(after.failure, false);
    await shell(sites, "wire", ip([...returning, ...failing]));
  }
  const from = activeGateway(before, "b");
  const to = activeGateway(after, "b");
  if (from === to) return;
  await shell(sites, from, sharedAddresses("delete"));
  await shell(sites, to, sharedAddresses("add"));
  await shell(sites, "pc-b", "ip neighbour flush dev eth0");
}

function portCommands({ gateway, kind }: Failure, isBack: boolean): string[] {
  if (kind === "cut-off") return [`link set ${gateway}.lan0 ${isBack ? "master lan-b" : "nomaster"}`];
  return ["wan0", "lan0", "guest0"].map((link) => `link set ${gateway}.${link} ${isBack ? "up" : "down"}`);
}

/** As with keepalived, the host does not choose the shared addresses as source addresses. */
const sharedAddresses = (verb: "add" | "delete"): string =>
  ip([
    `address ${verb} 10.71.3.1/24 dev lan0`,
    `address ${verb} fd71:3::1/64 dev lan0${verb === "add" ? " nodad preferred_lft 0" : ""}`,
  ]);

/** Calls a function of a helper program. Calls must not overlap. */
export type Call = <T>(name: string, ...parameters: unknown[]) => Promise<T>;

/** Speaks to a program that answers each JSON line on its input with one on its output. */
export function callsTo(child: Child): Call {
  const { stdin, stdout } = child.process;
  if (stdin === null || stdout === null) throw new Error("the helper has no pipes");
  // If the program has exited, the next call reports it.
  stdin.on("error", () => {});
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  return async (...request) => {
    stdin.write(`${JSON.stringify(request)}\n`);
    const { done, value } = await lines.next();
    if (done !== true) return JSON.parse(value);
    await child.ended;
    throw new Error(`a helper has ended: ${child.output().replace(/^(?:[[{].*|null)\n/gm, "")}`);
  };
}
