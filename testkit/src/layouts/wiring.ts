import { mkdir, writeFile } from "node:fs/promises";
import { useCubic } from "@arctic/testkit/hosts/congestion-control.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";

/**
 * The machines of the manual's first page. No host that runs Arctic is a router, or knows its public address. Each has a
 * strict reverse path filter. The routers drop invalid packets, and the PCs ignore ICMP redirects.
 *
 *     north, north-pc ── north-router ──┬── cloud-nat ── cloud     north: 192.168.1.5, south: 192.168.2.5
 *     south, south-pc ── south-router ──┴── laptop                 cloud: 10.0.0.5, public as 203.0.113.1
 */

const SITES = [
  { router: "cloud-nat", host: "cloud", lan: "10.0.0", pc: undefined },
  { router: "north-router", host: "north", lan: "192.168.1", pc: "north-pc" },
  { router: "south-router", host: "south", lan: "192.168.2", pc: "south-pc" },
];

export const SPARE_MACHINES: readonly string[] = [
  "internet",
  "laptop",
  ...SITES.flatMap(({ router, host, pc }) => [router, host, pc ?? []].flat()),
];

const FIREWALL = `add table ip site
add chain ip site leaving { type nat hook postrouting priority srcnat; }; add rule ip site leaving oifname wan0 masquerade
add chain ip site passing { type filter hook forward priority filter; }; add rule ip site passing ct state invalid drop`;

/** The cloud's security group admits only the ports that the page names. */
const CLOUD_PORTS = `add chain ip site arriving { type nat hook prerouting priority dstnat; }
add rule ip site arriving iifname wan0 tcp dport { 80, 8080, 61000 } dnat to 10.0.0.5
add rule ip site arriving iifname wan0 udp dport { 51830, 51840 } dnat to 10.0.0.5`;

export async function wireSpareMachines(world: World<string>): Promise<void> {
  const shell = (machine: string, script: string) => world.inside(machine, "sh", "-ec", `ip link set lo up; ${script}`);
  const plug = async (machine: string, link: string, into: string, subnet: string, last: number, router: number) => {
    await shell(into, `ip link add ${machine} up master br0 type veth peer name ${link} netns ${world.name(machine)}`);
    await shell(
      machine,
      `sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.${link}.accept_redirects=0
      ip link set ${link} up; ip address add ${subnet}.${last}/24 dev ${link}; ip route add default via ${subnet}.${router}`,
    );
  };
  const bridge = (address: string) =>
    `ip link add br0 up address 02:00:00:00:00:01 type bridge; ip address add ${address}/24 dev br0
    sysctl -qew net.bridge.bridge-nf-call-iptables=0`;
  await shell("internet", bridge("203.0.113.254"));
  await plug("laptop", "wan0", "internet", "203.0.113", 9, 254);
  for (const [at, { router, host, lan, pc }] of SITES.entries()) {
    await plug(router, "wan0", "internet", "203.0.113", at + 1, 254);
    const rules = pc === undefined ? `${FIREWALL}\n${CLOUD_PORTS}` : FIREWALL;
    await shell(router, `${bridge(`${lan}.1`)}; sysctl -qw net.ipv4.ip_forward=1; nft '${rules}'`);
    await plug(host, "eth0", router, lan, 5, 1);
    await shell(host, "sysctl -qw net.ipv4.ip_forward=0");
    if (pc !== undefined) await plug(pc, "eth0", router, lan, 10, 1);
    const server = pc ?? host;
    await mkdir(`${world.folder}/${server}-www`);
    await writeFile(`${world.folder}/${server}-www/index.html`, `Hello from ${server}\n`);
    world.start(server, "busybox", "httpd", "-f", "-h", `${world.folder}/${server}-www`);
  }
  await useCubic(world, ["north-pc", "south-pc", "laptop"]);
}
