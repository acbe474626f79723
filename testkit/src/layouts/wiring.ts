/**
 * Builds sites in network namespaces. The routers masquerade, and drop invalid packets.
 * Every machine has a strict reverse path filter, and ignores ICMP redirects.
 */
import { useCubic } from "../hosts/congestion-control.ts";
import type { World } from "../hosts/world.ts";
import { PUBLISHED_PORT, ROAMING, type Site } from "./layouts.ts";

const FIREWALL = `add table ip site
add chain ip site arriving { type nat hook prerouting priority dstnat; }
add chain ip site leaving { type nat hook postrouting priority srcnat; }; add rule ip site leaving oifname wan0 masquerade
add chain ip site passing { type filter hook forward priority filter; }; add rule ip site passing ct state invalid drop`;

/** The rules of Docker's default network, with one published port. Forwarding was on before, so the policy is ACCEPT. */
const DOCKER = `iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER
iptables -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -A FORWARD -i docker0 -j ACCEPT
iptables -t nat -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
for p in tcp udp; do
  iptables -t nat -A PREROUTING -m addrtype --dst-type LOCAL ! -i docker0 -p $p --dport ${PUBLISHED_PORT} -j DNAT --to 172.17.0.2:9000
  iptables -A FORWARD -d 172.17.0.2 ! -i docker0 -o docker0 -p $p --dport 9000 -j ACCEPT
done`;

const FILTER_BRIDGES = "sysctl -qew net.bridge.bridge-nf-call-iptables=1";

const bridge = (name: string, address: string): string =>
  `ip link add ${name} up address 02:00:00:00:00:01 type bridge; ip address add ${address} dev ${name}
  sysctl -qew net.bridge.bridge-nf-call-iptables=0`;

const shell = (world: World<string>, place: string, script: string): Promise<string> =>
  world.inside(place, "sh", "-ec", `ip link set lo up; ${script}`);

/** Connects the places of `placesOf`. */
export async function wireSites(world: World<string>, sites: readonly Site[]): Promise<void> {
  await shell(world, "internet", bridge("br0", "203.0.113.254/24"));
  for (const [name, last] of Object.entries(ROAMING))
    await plug(world, name, "wan0", ["internet", "br0"], `203.0.113.${last}`, 254);
  await Promise.all(sites.map((site) => wireSite(world, site)));
  await useCubic(world, [
    ...Object.keys(ROAMING),
    ...sites.flatMap(({ machines }) => machines.map(({ name }) => name)),
  ]);
}

/** Opens a port of the site's public address, such as `udp/51830`, for the gateway. */
export async function forwardPort(world: World<string>, { router, gateway }: Site, port: string): Promise<void> {
  if (router === gateway.name) return;
  const match = `iifname wan0 ${port.replace("/", " dport ")}`;
  await shell(world, router, `nft add rule ip site arriving ${match} dnat to ${gateway.address}`);
}

async function wireSite(world: World<string>, site: Site): Promise<void> {
  const { layout, gateway, router, lan, vlan, machines, container } = site;
  await plug(world, router, "wan0", ["internet", "br0"], site.publicAddress, 254);
  await shell(world, router, `${bridge("br0", `${lan}.1/24`)}; sysctl -qw net.ipv4.ip_forward=1; nft '${FIREWALL}'`);
  if (layout === "campus") await shell(world, router, bridge("br1", `${vlan}.1/24`));
  if (layout !== "router") {
    await plug(world, gateway.name, "eth0", [router, "br0"], gateway.address);
    await shell(world, gateway.name, "sysctl -qw net.ipv4.ip_forward=0");
  }
  if (layout === "hypervisor") await shell(world, gateway.name, hypervisor(site));
  if (container !== undefined) {
    const daemon = `${bridge("docker0", "172.17.0.1/16")}; ${FILTER_BRIDGES}; sysctl -qw net.ipv4.ip_forward=1`;
    await shell(world, gateway.name, `export XTABLES_LOCKFILE=${world.folder}/xtables; ${daemon}; ${DOCKER}`);
    await plug(world, container.name, "eth0", [gateway.name, "docker0"], container.address);
  }
  const switchByName: Record<string, [string, string]> = {
    [`${gateway.name}-guest`]: [gateway.name, "vmbr0"],
    [`${gateway.name}-walled`]: [gateway.name, "fwbr100i0"],
    [`${gateway.name}-vlan`]: [router, "br1"],
  };
  for (const { name, address } of machines)
    await plug(world, name, "eth0", switchByName[name] ?? [router, "br0"], address);
}

/** The host's firewall sees bridged frames, and drops the invalid ones that pass the firewall bridge. */
function hypervisor({ gateway, lan }: Site): string {
  return `ip link add vmbr0 up address 02:00:00:00:00:05 type bridge; ip address flush eth0; ip link set eth0 master vmbr0
  ip address add ${gateway.address}/24 dev vmbr0; ip route add default via ${lan}.1
  ip link add fwbr100i0 up address 02:00:00:00:00:06 type bridge; ip link add fwln100i0 type veth peer name fwpr100p0
  ip link set fwln100i0 up master fwbr100i0; ip link set fwpr100p0 up master vmbr0; ${FILTER_BRIDGES}
  nft 'add table ip guests; add chain ip guests passing { type filter hook forward priority filter; }
  add rule ip guests passing iifname fwbr100i0 ct state invalid drop'`;
}

/** Gives a machine a cable into a bridge, an address in a /24, and a default route. */
async function plug(
  world: World<string>,
  machine: string,
  link: string,
  [place, into]: readonly [string, string],
  address: string,
  router = 1,
): Promise<void> {
  await shell(
    world,
    place,
    `ip link add ${machine} up master ${into} type veth peer name ${link} netns ${world.name(machine)}`,
  );
  await shell(
    world,
    machine,
    `sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.${link}.accept_redirects=0
    ip link set ${link} up; ip address add ${address}/24 dev ${link}; ip route add default via ${address.replace(/\d+$/, String(router))}`,
  );
}
