/**
 * One data plane with a device. The router stands for the internet and for a cloud's private subnet.
 *
 *     laptop ── router ── wan0 gateway lan0 ── server
 */

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { deviceIpv6Address, wireguardPublicKey } from "@arctic/core/access";
import type { DataplaneClient, PlanAccess, PlanResolver } from "@arctic/dataplane";
import { Cluster, dataplanesOn } from "@arctic/testkit/cluster/cluster.ts";
import { PEER_A, planOf } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, makeHosts, type World } from "@arctic/testkit/hosts/world.ts";

const PLACES = ["laptop", "router", "gateway", "server"] as const;
export type Place = (typeof PLACES)[number];

export const LAPTOP = "10.213.0.7";
export const LAN = "10.71.3.0/24";
export const MAPPED = "10.203.3.0/24";
export const CLOUD = "10.71.5.0/24";

const ENDS = fileURLToPath(new URL("./ends.py", import.meta.url));
const UNIT = new URL("../../../../../packaging/systemd/arctic-dataplane.service", import.meta.url);
const SERVED_AT = { laptop: "0.0.0.0", router: "10.71.5.10", gateway: "10.71.3.1", server: "10.71.3.10" } as const;

/** The gateway's only network. Rules allow traffic between the laptop and this network in both directions. */
export interface Configuration {
  readonly cidr: string;
  readonly as?: string;
  /** The default is TCP and UDP port 7000. */
  readonly ports?: string[];
  readonly isMasqueraded?: boolean;
  readonly seesMapped?: boolean;
  /** If present, another rule allows the laptop TCP and UDP port 7000 until this instant. */
  readonly allowedUntil?: string;
  readonly resolver?: PlanResolver;
  /** A second network of the gateway, without rules. */
  readonly secondCidr?: string;
}

export interface Site {
  readonly world: World<Place>;
  readonly dataplane: Child;
  readonly client: DataplaneClient;
  /** The gateway's /etc/resolv.conf. It names the router. */
  readonly resolvConf: string;
  /** Starts the data plane again after it has ended. */
  restart(): Promise<void>;
  apply(configuration: Configuration): Promise<void>;
  /** @param question such as `tcp 10.71.3.10 7000`. ends.py describes the answers. */
  ask(place: Place, question: string): Promise<string>;
  hold(place: Place, question: string): Child;
  shell(place: Place, script: string): Promise<string>;
}

export async function startSite(): Promise<Site> {
  const world = await makeHosts(PLACES);
  try {
    await wireUp(world);
    return await siteIn(world);
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

async function wireUp(world: World<Place>): Promise<void> {
  const scripts: Record<Place, string> = {
    router: `ip link add home up type veth peer name eth0 netns ${world.name("laptop")}; ip address add 192.0.2.1/24 dev home
      ip link add office up type veth peer name wan0 netns ${world.name("gateway")}; ip address add 203.0.113.1/24 dev office
      ip address add 10.71.5.10 dev lo; ip route add ${LAPTOP} via 203.0.113.2 src 10.71.5.10; sysctl -qw net.ipv4.ip_forward=1`,
    gateway: `ip link add lan0 up type veth peer name eth0 netns ${world.name("server")}; ip link set wan0 up
      ip address add 203.0.113.2/24 dev wan0; ip route add default via 203.0.113.1; ip address add 10.71.3.1/24 dev lan0
      ip address add fd71:3::1/64 dev lan0 nodad; sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
      sysctl -qw net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0`,
    laptop: "ip link set eth0 up; ip address add 192.0.2.7/24 dev eth0; ip route add default via 192.0.2.1",
    server: `ip link set eth0 up; ip address add 10.71.3.10/24 dev eth0; ip route add default via 10.71.3.1
      ip address add fd71:3::10/64 dev eth0 nodad; ip route add default via fd71:3::1`,
  };
  for (const [place, script] of Object.entries(scripts))
    await world.inside(place as Place, "sh", "-ec", `ip link set lo up; ${script}`);
}

async function siteIn(world: World<Place>): Promise<Site> {
  const settings = {
    ARCTIC_DNS_LANS: "10.71.77.0/24",
    // A device has only IPv4, but each setting may name both families.
    ARCTIC_EXIT_ALLOW_HOST: "10.71.3.1/32,fd71:3::1/128",
    ARCTIC_EXIT_ALLOW: `${MAPPED},${LAN},${CLOUD},${LAPTOP}/32,fd71:3::/64`,
    ARCTIC_EXIT_SOURCES: "10.0.0.0/8,fd71::/16",
  };
  const resolvConf = await world.file("resolv.conf", "nameserver 203.0.113.1\n");
  const withResolvConf = ["sh", "-ec", 'mount --bind "$0" /etc/resolv.conf; umask 077; exec "$@"', resolvConf];
  const capabilities = /^CapabilityBoundingSet=(.+)$/m.exec(readFileSync(UNIT, "utf8"))?.[1] ?? "";
  const withUnitsRights = [
    "setpriv",
    "--no-new-privs",
    `--bounding-set=-all${capabilities.toLowerCase().replace(/ ?cap_/g, ",+")}`,
  ];
  const wrapper = [...withResolvConf, ...withUnitsRights];
  const cluster = new Cluster({ world, gateways: dataplanesOn<Place>(["gateway"], { settings, wrapper }) });
  const gatewayKey = randomBytes(32);
  const laptopKey = randomBytes(32);
  const start = async () => {
    const dataplane = await cluster.start("gateway", "arctic-dataplane");
    const client = cluster.dataplane("gateway");
    await client.devices({ private_key: gatewayKey.toString("base64url") });
    return { dataplane, client };
  };
  let [running] = await Promise.all([
    start(),
    ...PLACES.map((place) => world.start(place, "python3", ENDS, "serve", SERVED_AT[place]).waitFor(/listening/)),
  ]);
  const apply = async (configuration: Configuration) => {
    const access = accessOf(configuration, wireguardPublicKey(laptopKey));
    await running.client.apply({ ...planOf(PEER_A, [], []), access, resolver: configuration.resolver });
  };
  await apply({ cidr: LAN });
  const file = await world.file("wg-laptop.conf", laptopFile(laptopKey, gatewayKey));
  await world.start("laptop", "sh", "-ec", `wg-quick up ${file}; echo is up; read _`).waitFor(/^is up$/m);
  return {
    world,
    get dataplane() {
      return running.dataplane;
    },
    get client() {
      return running.client;
    },
    resolvConf,
    restart: async () => {
      running = await start();
    },
    apply,
    ask: async (place, question) => (await world.inside(place, "python3", ENDS, "ask", ...question.split(" "))).trim(),
    hold: (place, question) => world.start(place, "python3", ENDS, "hold", ...question.split(" ")),
    shell: (place, script) => world.inside(place, "sh", "-ec", script),
  };
}

function accessOf(configuration: Configuration, public_key: string): PlanAccess {
  const { cidr, as, ports = ["tcp/7000", "udp/7000"], isMasqueraded, seesMapped, allowedUntil } = configuration;
  const { secondCidr } = configuration;
  const laptop = `${LAPTOP}/32`;
  return {
    address_sets: [[laptop], [as ?? cidr]],
    matches: [
      { sources: 0, destinations: 1, ports },
      { sources: 1, destinations: 0, ports },
      ...(allowedUntil
        ? [{ sources: 0, destinations: 1, ports: ["tcp/7000", "udp/7000"], expires_at: allowedUntil }]
        : []),
    ],
    captured: [],
    networks: [{ cidr, as }, { cidr: laptop }, ...(secondCidr ? [{ cidr: secondCidr }] : [])],
    devices: {
      peers: [{ public_key, cidrs: [laptop], ...(seesMapped && { sees_mapped: true }) }],
      masqueraded: isMasqueraded ? [cidr] : [],
      has_internet: false,
    },
  };
}

const laptopFile = (own: Buffer, gateway: Buffer): string => `[Interface]
PrivateKey = ${own.toString("base64")}
Address = ${LAPTOP}/32, ${deviceIpv6Address(LAPTOP)}/128
[Peer]
PublicKey = ${Buffer.from(wireguardPublicKey(gateway), "base64url").toString("base64")}
Endpoint = 203.0.113.2:51830
AllowedIPs = 10.0.0.0/8, 198.19.0.53/32, 2000::/3, fc00::/7, fe80::/10
PersistentKeepalive = 25
`;
