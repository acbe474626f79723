/** Builds the sites for host events, and joins their networks and devices by plain routers or by Arctic. */
import { readFile } from "node:fs/promises";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { type Cluster, type Gateways, plainRouters } from "@arctic/testkit/sites/gateways.ts";
import type { Gateway } from "@arctic/testkit/sites/sites.ts";
import {
  addressOf,
  GATEWAYS,
  LANS,
  macOf,
  type Place,
  type Sites,
  shell,
  wireUp,
} from "@arctic/testkit/sites/sites.ts";
import { Interfaces } from "./interfaces.ts";
import {
  DEVICES,
  MACHINES,
  MAPPED_LANS,
  MASQUERADED_LAN,
  PORT,
  ROUTED_LANS,
  SECOND_UPLINKS,
  SERVICE,
  subnetsAt,
} from "./layout.ts";

const WIREGUARD_PORT = 51820;
const RULE = `--ports tcp/${PORT},udp/${PORT}`;

/** Wires up the machines, the gateways and the devices' homes. */
export async function buildSites(sites: Sites, gateways: Gateways, hasTwoUplinks: boolean): Promise<Interfaces> {
  await wireUp(sites, 1);
  const interfaces = new Interfaces(sites, gateways);
  for (const gateway of GATEWAYS) {
    const { name: device, home } = DEVICES[gateway];
    const provider = `${SECOND_UPLINKS[gateway]}.1`;
    await shell(
      sites,
      "wire",
      `ip link add wan2-${gateway} address ${macOf(provider)} up type bridge`,
      `ip address add ${provider}/24 dev wan2-${gateway}`,
      `ip link add ${device} up type veth peer name eth0 netns ${sites.name(device)}`,
      `ip address add ${home}.1/24 dev ${device}`,
    );
    await shell(
      sites,
      device,
      "ip link set eth0 up",
      `ip address add ${home}.2/24 dev eth0`,
      `ip route add default via ${home}.1`,
    );
    await shell(
      sites,
      MACHINES[gateway],
      ...subnetsAt(gateway).map((subnet) => `ip address replace ${subnet}.10/24 dev eth0`),
    );
    await interfaces.complete(gateway, hasTwoUplinks);
  }
  return interfaces;
}

/** Plain routers, each of which terminates its device's tunnel with stock WireGuard. */
export function routersWithDevices(sites: Sites): Gateways {
  const routers = plainRouters(sites, (gateway) => [
    ...subnetsAt(gateway).map((subnet) => `${subnet}.0/24`),
    DEVICES[gateway].address,
  ]);
  const tunnels = new Map<Gateway, Child>();
  return {
    ...routers,
    connect: async () => {
      await routers.connect();
      for (const gateway of GATEWAYS) tunnels.set(gateway, await joinDevice(sites, gateway));
    },
    reroute: async (gateway, address) => {
      await routers.reroute(gateway, address);
      tunnels.get(gateway)?.process.stdin?.write("\n");
    },
  };
}

/** Returns the router's end of the tunnel. */
async function joinDevice(sites: Sites, gateway: Gateway): Promise<Child> {
  const { name, address } = DEVICES[gateway];
  const ofRouter = await makeKeys(sites);
  const ofDevice = await makeKeys(sites);
  const tunnel = await startTunnel(sites, gateway, [
    "[Interface]",
    `PrivateKey = ${ofRouter.privateKey}`,
    `ListenPort = ${WIREGUARD_PORT}`,
    "[Peer]",
    `PublicKey = ${ofDevice.publicKey}`,
    `AllowedIPs = ${address}/32`,
  ]);
  await startTunnel(sites, name, [
    "[Interface]",
    `PrivateKey = ${ofDevice.privateKey}`,
    `Address = ${address}/32`,
    "[Peer]",
    `PublicKey = ${ofRouter.publicKey}`,
    `AllowedIPs = ${LANS.exit}.0/24`,
    `Endpoint = ${addressOf(gateway)}:${WIREGUARD_PORT}`,
    "PersistentKeepalive = 25",
  ]);
  return tunnel;
}

/**
 * The rule leads in one direction only. So the entry has no exit into its own networks, and the server's datagrams pass
 * only as long as the gateways remember the client's request.
 */
export async function joinByArctic(sites: Sites, cluster: Cluster): Promise<void> {
  await cluster.form();
  const arctic = (words: string): Promise<string> => cluster.arctic("exit", words);
  for (const gateway of GATEWAYS) {
    const flags = `--peer ${gateway} --group ${gateway === "entry" ? "clients" : "servers"}`;
    const { real, seen } = MAPPED_LANS[gateway];
    await arctic(`networks add ${LANS[gateway]}.0/24 --name ${gateway} ${flags}`);
    await arctic(`networks add ${ROUTED_LANS[gateway]}.0/24 --name ${gateway}-routed ${flags}`);
    await arctic(`networks add ${real}.0/24 --as ${seen}.0/24 --name ${gateway}-mapped ${flags}`);
  }
  await arctic(`networks add ${MASQUERADED_LAN}.0/24 --name masqueraded --peer exit --group servers --masquerade`);
  await arctic(`access allow --name work --from clients --to servers ${RULE}`);
  for (const gateway of GATEWAYS) {
    const { name, address } = DEVICES[gateway];
    const path = `${sites.folder}/${name}.txt`;
    await arctic(`devices add ${name} --peer ${gateway} --address ${address} --group clients --dns none --out ${path}`);
    await startTunnel(sites, name, [await readFile(path, "utf8")]);
  }
  const own = `--requires-interface --desired-ipv4 ${SERVICE.address}/24 --fully-transparent`;
  await arctic(`services create --name own-address --source-peer entry --target-peer exit ${own}`);
  await shell(sites, MACHINES.entry, `ip route add ${SERVICE.servers}.0/24 via ${SERVICE.address}`);
}

/**
 * Makes the provider count the users' packets that reach it unencrypted, and the ICMP errors about them. Returns a
 * function that lists the packets since its last call.
 */
export async function watchLeaks(sites: Sites): Promise<() => Promise<string[]>> {
  const seen = Object.values(MAPPED_LANS).map((lan) => lan.seen);
  const machines = [...GATEWAYS.flatMap(subnetsAt), ...seen].map((subnet) => `${subnet}.10`);
  const users = `{ ${[...machines, ...Object.values(DEVICES).map(({ address }) => address)].join(", ")} }`;
  const note = "add @packets { ip saddr . ip daddr . ip protocol }";
  const table = `table ip leaks {
    set packets { type ipv4_addr . ipv4_addr . inet_proto; flags dynamic; }
    chain arriving {
      type filter hook prerouting priority raw;
      iifname != "wan*" return
      ip saddr ${users} ${note}
      ip daddr ${users} ${note}
    }
  }`;
  await sites.inside("wire", "nft", "-f", await sites.file("leaks.nft", `${table}\n`));
  return async () => {
    const listing = await shell(sites, "wire", "nft list set ip leaks packets", "nft flush set ip leaks packets");
    return [...listing.matchAll(/([\d.]{7,}) \. ([\d.]{7,}) \. (\w+)/g)].map(
      ([, source, destination, protocol]) => `${protocol} from ${source} to ${destination}`,
    );
  };
}

async function makeKeys(sites: Sites): Promise<{ privateKey: string; publicKey: string }> {
  const privateKey = (await shell(sites, "wire", "wg genkey")).trim();
  const publicKey = (await shell(sites, "wire", `echo ${privateKey} | wg pubkey`)).trim();
  return { privateKey, publicKey };
}

/**
 * For each line of input, the child writes the peer's endpoint again. `wireguard-go` then stops sending from a former
 * address, as the kernel's WireGuard does by itself.
 */
async function startTunnel(sites: Sites, place: Place, lines: readonly string[]): Promise<Child> {
  const name = `wg-${place}`;
  const path = await sites.file(`${name}.conf`, `${lines.join("\n")}\n`);
  const rewrite = `wg show ${name} endpoints | while read key at; do wg set ${name} peer $key endpoint $at; done`;
  const child = sites.start(place, "sh", "-ec", `wg-quick up ${path}; echo is up; while read _; do ${rewrite}; done`);
  await child.waitFor(/^is up$/m);
  return child;
}
