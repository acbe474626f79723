/**
 * Three gateways on one switch, with a client and a server:
 *
 *     client ── 10.71.1.0/24, 10.71.2.0/24 ── alpha ──┐
 *                                             beta  ──┼── backbone 10.70.0.0/24, fd70::/64
 *     server ── 10.71.3.0/24, 10.71.4.0/24 ── gamma ──┘
 *
 * No gateway has a route to another gateway's LANs, so the client reaches the server only through Arctic.
 */
import { useCubic } from "./congestion-control.ts";
import { makeHosts, type World } from "./world.ts";

export const GATEWAYS = ["alpha", "beta", "gamma"] as const;
export type Gateway = (typeof GATEWAYS)[number];

export const ADDRESSES = {
  alpha: "10.70.0.11",
  beta: "10.70.0.12",
  gamma: "10.70.0.13",
  clientSecond: "10.71.2.10",
  server: "10.71.3.10",
  serverV6: "fd71:3::10",
  serverSecond: "10.71.4.10",
  /** The client's next hop to the server's second LAN. A service must take this address. */
  service: "10.71.2.50",
} as const;

const LANS = [
  { gateway: "alpha", machine: "client", first: 1, second: 2 },
  { gateway: "gamma", machine: "server", first: 3, second: 4 },
] as const;

/** @param others further hosts, which the caller connects */
export async function makeBackbone(others: readonly string[] = []): Promise<World<string>> {
  const hosts = ["backbone", "client", "server", ...GATEWAYS, ...others];
  const world = await makeHosts(hosts);
  try {
    for (const host of hosts) await ip(world, host, "link set lo up");
    await wire(world);
    return world;
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

/** Runs commands of `ip` on a host. */
export function ip(world: World<string>, host: string, ...lines: string[]): Promise<string> {
  return world.inside(host, "sh", "-ec", `ip -batch - <<EOF\n${lines.join("\n")}\nEOF`);
}

/** Connects a host's interface `eth0` to the backbone. `number` is the last part of its addresses. */
export async function plugIntoBackbone(world: World<string>, host: string, number: number): Promise<void> {
  await ip(world, "backbone", `link add name ${host} up master br0 type veth peer name eth0 netns ${world.name(host)}`);
  await ip(world, host, ...addressLines("eth0", `10.70.0.${number}/24`, `fd70::${number}/64`));
}

function addressLines(link: string, ...cidrs: string[]): string[] {
  const lines = cidrs.map((cidr) => `address add ${cidr} dev ${link}${cidr.includes(":") ? " nodad" : ""}`);
  return [`link set ${link} up`, ...lines];
}

async function wire(world: World<string>): Promise<void> {
  await ip(world, "backbone", "link add br0 type bridge", ...addressLines("br0", "10.70.0.1/24", "fd70::1/64"));
  for (const [at, gateway] of GATEWAYS.entries()) await plugIntoBackbone(world, gateway, 11 + at);
  for (const { gateway, machine, first, second } of LANS) {
    const cidrsOf = (number: number): string[] => [
      `10.71.${first}.${number}/24`,
      `10.71.${second}.${number}/24`,
      `fd71:${first}::${number}/64`,
    ];
    const cable = `link add lan0 type veth peer name eth0 netns ${world.name(machine)}`;
    await ip(world, gateway, cable, ...addressLines("lan0", ...cidrsOf(1)));
    await world.inside(gateway, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1");
    const routes = [`10.71.${first}.1`, `fd71:${first}::1`].map((router) => `route add default via ${router}`);
    await ip(world, machine, ...addressLines("eth0", ...cidrsOf(10)), ...routes);
  }
  await ip(world, "client", `route add 10.71.4.0/24 via ${ADDRESSES.service}`);
  await useCubic(world, ["client", "server"]);
}
