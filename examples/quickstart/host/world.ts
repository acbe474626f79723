import { fileURLToPath } from "node:url";
import { run } from "./command.ts";
import type { Inventory } from "./inventory.ts";
import { SET_LINUX_DEFAULTS } from "./linux-defaults.ts";

/**
 * The quickstart's network: a client's LAN, three hosts on a backbone, and a server's LAN behind the third.
 *
 *     client ── 10.71.1.0/24 ── alpha ──┐
 *               10.71.2.0/24    │       │
 *     guest ─── 10.71.9.0/24 ───┘       │
 *                               beta  ──┼── backbone 10.70.0.0/24, fd70::/64
 *     server ── 10.71.3.0/24 ── gamma ──┘
 *               10.71.4.0/24
 *
 * Alpha and gamma are gateways. Each has NAT, and a firewall that drops by default.
 *
 * Only gamma and the server know the server's networks. Alpha has no route to them, and no default route: a packet
 * from the client gets there through the cluster or not at all.
 */
export const places = ["backbone", "client", "guest", "alpha", "beta", "gamma", "server"] as const;
export type Place = (typeof places)[number];

const FIREWALL = fileURLToPath(new URL("../gateway.nft", import.meta.url));

export const hosts = ["alpha", "beta", "gamma"] as const;

export const addresses = {
  client: "10.71.1.10",
  clientV6: "fd71:1::10",
  clientSecond: "10.71.2.10",
  server: "10.71.3.10",
  serverV6: "fd71:3::10",
  serverSecond: "10.71.4.10",
  alpha: "10.70.0.11",
  beta: "10.70.0.12",
  gamma: "10.70.0.13",
} as const;

/** A cable between two interfaces, each given by its namespace and name. */
type Cable = readonly [Place, string, Place, string];

const cables: readonly Cable[] = [
  ["alpha", "eth0", "backbone", "alpha"],
  ["beta", "eth0", "backbone", "beta"],
  ["gamma", "eth0", "backbone", "gamma"],
  ["client", "eth0", "alpha", "lan0"],
  ["guest", "eth0", "alpha", "guest0"],
  ["server", "eth0", "gamma", "lan0"],
];

/**
 * Lines for `ip -batch` in each namespace, after the cables exist. `nodad` makes an address usable at once. Clients
 * and servers use Linux's default congestion control, CUBIC, even if this machine has another default.
 */
const settings: Record<Place, readonly string[]> = {
  backbone: [
    "link add br0 type bridge",
    ...hosts.flatMap((host) => [`link set ${host} master br0`, `link set ${host} up`]),
    "addr add 10.70.0.1/24 dev br0",
    "addr add fd70::1/64 dev br0 nodad",
    "link set br0 up",
  ],
  client: [
    ...interfaceUp("eth0", ["10.71.1.10/24", "fd71:1::10/64", "10.71.2.10/24"]),
    "route add default via 10.71.1.1 congctl cubic",
    "route add default via fd71:1::1 congctl cubic",
    // The address of the service "own-address" in this LAN. See cluster.yaml.
    "route add 10.71.4.0/24 via 10.71.2.50 congctl cubic",
  ],
  guest: [...interfaceUp("eth0", ["10.71.9.10/24"]), "route add default via 10.71.9.1 congctl cubic"],
  alpha: [
    ...interfaceUp("eth0", ["10.70.0.11/24", "fd70::11/64"]),
    ...interfaceUp("lan0", ["10.71.1.1/24", "fd71:1::1/64", "10.71.2.1/24"]),
    ...interfaceUp("guest0", ["10.71.9.1/24"]),
  ],
  beta: interfaceUp("eth0", ["10.70.0.12/24", "fd70::12/64"]),
  gamma: [
    ...interfaceUp("eth0", ["10.70.0.13/24", "fd70::13/64"]),
    ...interfaceUp("lan0", ["10.71.3.1/24", "fd71:3::1/64", "10.71.4.1/24"]),
  ],
  server: [
    ...interfaceUp("eth0", ["10.71.3.10/24", "fd71:3::10/64", "10.71.4.10/24"]),
    "route add default via 10.71.3.1 congctl cubic",
    "route add default via fd71:3::1 congctl cubic",
  ],
};

function interfaceUp(name: string, cidrs: readonly string[]): string[] {
  const assign = (cidr: string) => `addr add ${cidr} dev ${name}${cidr.includes(":") ? " nodad" : ""}`;
  return [...cidrs.map(assign), `link set ${name} up`];
}

export type World = { namespaceByPlace: Record<Place, string> };

/** Creates the network in namespaces that are named after the run. Does not change the host's own network. */
export async function buildWorld(inventory: Inventory, runId: string): Promise<World> {
  const named = (place: Place) => `arctic-${runId}-${place}`;
  for (const place of places) {
    inventory.addNamespace(named(place));
    // `ip netns add` switches back to its original namespace. The root of a user namespace may do that only if it owns
    // the original namespace.
    await run(["unshare", "--net", "ip", "netns", "add", named(place)]);
    await run(["ip", "netns", "exec", named(place), ...SET_LINUX_DEFAULTS]);
  }
  for (const [from, fromName, to, toName] of cables) {
    await run([
      "ip",
      "-n",
      named(from),
      "link",
      "add",
      fromName,
      "type",
      "veth",
      "peer",
      "name",
      toName,
      "netns",
      named(to),
    ]);
  }
  for (const place of places) {
    const lines = ["link set lo up", ...settings[place]];
    await run(["ip", "-n", named(place), "-batch", "-"], { stdin: `${lines.join("\n")}\n` });
  }
  for (const gateway of ["alpha", "gamma"] as const) {
    await run([
      "ip",
      "netns",
      "exec",
      named(gateway),
      "sysctl",
      "-qw",
      "net.ipv6.conf.all.forwarding=1",
      "net.ipv4.ip_forward=1",
    ]);
    await run(["ip", "netns", "exec", named(gateway), "nft", "-f", FIREWALL]);
  }
  const namespaceByPlace = Object.fromEntries(places.map((place) => [place, named(place)])) as Record<Place, string>;
  return { namespaceByPlace };
}

/** Sets a host's interface to the backbone down, runs `meanwhile`, and sets the interface up again. */
export async function restartUplink(world: World, host: Place, meanwhile: () => Promise<void>): Promise<void> {
  const ip = (lines: readonly string[]) =>
    run(["ip", "-n", world.namespaceByPlace[host], "-batch", "-"], { stdin: `${lines.join("\n")}\n` });
  await ip(["link set eth0 down"]);
  try {
    await meanwhile();
  } finally {
    // The kernel has removed the interface's IPv6 addresses.
    const own = settings[host].filter((line) => line.split(" ").includes("eth0"));
    await ip(own.map((line) => line.replace("addr add", "addr replace")));
  }
}
