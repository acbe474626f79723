/**
 * One data plane between a provider's resolver and a LAN. The machine in the LAN runs the directory, the cache and dig.
 *
 *     provider ── wan0 gateway lan0 ── lan
 */
import { writeFile } from "node:fs/promises";
import { Cluster, dataplanesOn } from "@arctic/testkit/cluster/cluster.ts";
import { PEER_A, planOf } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { DIRECTORY, FORWARDED, LAN, type Scenario } from "./scenarios.ts";

const PLACES = ["provider", "gateway", "lan"] as const;
export type Place = (typeof PLACES)[number];

export const PROVIDER = "203.0.113.1";
export const GATEWAY = "10.71.3.1";
const CACHE = "127.0.0.1";

export interface Site {
  readonly world: World<Place>;
  /** Starts the scenario's servers in place of the previous scenario's. Returns the server that the LAN asks. */
  play(scenario: Scenario): Promise<string>;
  destroy(): Promise<void>;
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
    provider: `ip link add eth0 up type veth peer name wan0 netns ${world.name("gateway")}
      ip address add ${PROVIDER}/24 dev eth0; ip address add 2001:db8:1::1/64 dev eth0 nodad
      ip address add fe80::1/64 dev eth0 nodad`,
    gateway: `ip link add lan0 up type veth peer name eth0 netns ${world.name("lan")}; ip link set wan0 up
      ip address add 203.0.113.2/24 dev wan0; ip address add 2001:db8:1::2/64 dev wan0 nodad
      ip address add fe80::2/64 dev wan0 nodad; ip route add default via ${PROVIDER}; ip address add ${GATEWAY}/24 dev lan0`,
    lan: `ip link set eth0 up; ip address add ${DIRECTORY}/24 dev eth0; ip route add default via ${GATEWAY}`,
  };
  for (const place of PLACES) await world.inside(place, "sh", "-ec", `ip link set lo up; ${scripts[place]}`);
}

async function siteIn(world: World<Place>): Promise<Site> {
  const resolvConf = await world.file("resolv.conf", "");
  const wrapper = ["sh", "-ec", 'mount --bind "$0" /etc/resolv.conf; exec "$@"', resolvConf];
  const cluster = new Cluster({ world, gateways: dataplanesOn<Place>(["gateway"], { wrapper }) });
  const dataplane = await cluster.start("gateway", "arctic-dataplane");
  const client = cluster.dataplane("gateway");
  const upstreams: Record<Scenario["upstream"], string> = {
    IPv4: PROVIDER,
    IPv6: "2001:db8:1::1",
    "link-local by name": "fe80::1%wan0",
    "link-local by number": `fe80::1%${Number(await world.inside("gateway", "cat", "/sys/class/net/wan0/ifindex"))}`,
  };
  let servers: Child[] = [];
  return {
    world,
    play: async ({ zones, plan, upstream, cache }) => {
      await Promise.all(servers.map((server) => server.end("SIGKILL")));
      const { public: open = [], directory = [] } = Object.groupBy(Object.entries(zones), ([zone]) =>
        zone === FORWARDED || zone.endsWith(".arpa") ? "directory" : "public",
      );
      servers = await Promise.all([
        startZones(world, "provider", ["interface: 0.0.0.0", "interface: ::", "interface-automatic: yes"], open),
        startZones(world, "lan", [`interface: ${DIRECTORY}`], directory),
      ]);
      await writeFile(resolvConf, `nameserver ${upstreams[upstream]}\n`);
      const access = { address_sets: [], matches: [], captured: [], networks: [{ cidr: LAN }] };
      // Without a resolver in between, no cache and no probe remembers the previous scenario.
      await client.apply({ ...planOf(PEER_A, [], []), access });
      await client.apply({ ...planOf(PEER_A, [], []), access, resolver: plan });
      if (cache === "no cache") return GATEWAY;
      servers.push(await (cache === "dnsmasq" ? startDnsmasqCache(world) : startUnboundCache(world)));
      return CACHE;
    },
    destroy: async () => {
      await dataplane.end("SIGTERM");
      await world.destroy();
    },
  };
}

/** Starts a recursive resolver that finds these zones in files, and denies every other name. */
async function startZones(
  world: World<Place>,
  place: Place,
  interfaces: readonly string[],
  zones: readonly (readonly [string, readonly string[]])[],
): Promise<Child> {
  const sections = [["", []] as const, ...zones].map(async ([zone, lines]) => {
    const head = ["$TTL 300", `${zone}. SOA ns.invalid. admin.invalid. 1 300 300 300 300`, `${zone}. NS ns.invalid.`];
    const file = await world.file(`${place}-${zone}.zone`, `${[...head, ...lines].join("\n")}\n`);
    return `auth-zone:\nname: "${zone}."\nzonefile: "${file}"\nfor-downstream: no`;
  });
  return startUnbound(world, place, `${place}-zones`, [...interfaces, ...(await Promise.all(sections))]);
}

const startUnboundCache = (world: World<Place>): Promise<Child> =>
  startUnbound(world, "lan", "cache", [`interface: ${CACHE}`, `forward-zone:\nname: "."\nforward-addr: ${GATEWAY}`]);

async function startUnbound(world: World<Place>, place: Place, name: string, lines: readonly string[]): Promise<Child> {
  const common = [
    "server:",
    ...["username", "chroot", "directory", "pidfile"].map((option) => `${option}: ""`),
    "use-syslog: no",
    'module-config: "iterator"',
    "access-control: 0.0.0.0/0 allow",
    "access-control: ::/0 allow",
    "unblock-lan-zones: yes",
    // Like most servers, add the addresses of an MX record's host.
    "minimal-responses: no",
  ];
  const file = await world.file(`${name}.conf`, `${[...common, ...lines].join("\n")}\n`);
  const child = world.start(place, "unbound", "-d", "-c", file);
  await child.waitFor(/start of service/);
  return child;
}

async function startDnsmasqCache(world: World<Place>): Promise<Child> {
  const options = ["--bind-interfaces", `--listen-address=${CACHE}`, `--server=${GATEWAY}`];
  const child = world.start("lan", "dnsmasq", "-d", "-C", "/dev/null", "-R", "-h", ...options);
  await child.waitFor(/started, version/);
  return child;
}
