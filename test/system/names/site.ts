/** One data plane at a campus. The router is its upstream resolver, the PC is the directory, and the client is in the second VLAN. */
import { writeFile } from "node:fs/promises";
import { Cluster, dataplanesOn } from "@arctic/testkit/cluster/cluster.ts";
import { PEER_A, planOf } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { placesOf } from "@arctic/testkit/layouts/layouts.ts";
import { wireSites } from "@arctic/testkit/layouts/wiring.ts";
import { CAMPUS, DIRECTORY, type Scenario, type Zones } from "./scenarios.ts";

export const UPSTREAM = `${CAMPUS.lan}.1`;
const GATEWAY = CAMPUS.gateway.address;
const CACHE = `${CAMPUS.lan}.53`;

export interface Site {
  readonly world: World<string>;
  /** Starts the scenario's servers in place of the previous scenario's. Returns the server that the LAN asks. */
  play(scenario: Scenario): Promise<string>;
  destroy(): Promise<void>;
}

export async function startSite(): Promise<Site> {
  const world = await makeHosts(placesOf([CAMPUS]));
  try {
    await wireUp(world);
    return await siteIn(world);
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

async function wireUp(world: World<string>): Promise<void> {
  await wireSites(world, [CAMPUS]);
  for (const [place, link, last] of [
    ["hq-router", "br0", 1],
    ["hq", "eth0", 5],
  ] as const)
    for (const prefix of ["2001:db8:1", "fe80"])
      await world.inside(place, "ip", "address", "add", `${prefix}::${last}/64`, "dev", link, "nodad");
}

async function siteIn(world: World<string>): Promise<Site> {
  const resolvConf = await world.file("resolv.conf", "");
  const wrapper = ["sh", "-ec", 'mount --bind "$0" /etc/resolv.conf; exec "$@"', resolvConf];
  const cluster = new Cluster({ world, gateways: dataplanesOn<string>(["hq"], { wrapper }) });
  const dataplane = await cluster.start("hq", "arctic-dataplane");
  const client = cluster.dataplane("hq");
  const upstreams: Record<Scenario["upstream"], string> = {
    IPv4: UPSTREAM,
    IPv6: "2001:db8:1::1",
    "link-local by name": "fe80::1%eth0",
    "link-local by number": `fe80::1%${Number(await world.inside("hq", "cat", "/sys/class/net/eth0/ifindex"))}`,
  };
  let servers: Child[] = [];
  return {
    world,
    play: async ({ zones, plan, upstream, cache }) => {
      await Promise.all(servers.map((server) => server.end("SIGKILL")));
      servers = await Promise.all([
        startZones(
          world,
          "hq-router",
          ["interface: 0.0.0.0", "interface: ::", "interface-automatic: yes"],
          zones.public,
        ),
        startZones(world, "hq-pc", [`interface: ${DIRECTORY}`], zones.directory),
      ]);
      await writeFile(resolvConf, `nameserver ${upstreams[upstream]}\n`);
      const access = {
        address_sets: [],
        matches: [],
        captured: [],
        networks: CAMPUS.networks.map((cidr) => ({ cidr })),
      };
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
  world: World<string>,
  place: string,
  interfaces: readonly string[],
  zones: Zones,
): Promise<Child> {
  const sections = [["", []] as const, ...Object.entries(zones)].map(async ([zone, lines]) => {
    const head = ["$TTL 300", `${zone}. SOA ns.invalid. admin.invalid. 1 300 300 300 300`, `${zone}. NS ns.invalid.`];
    const file = await world.file(`${place}-${zone}.zone`, `${[...head, ...lines].join("\n")}\n`);
    return `auth-zone:\nname: "${zone}."\nzonefile: "${file}"\nfor-downstream: no`;
  });
  return startUnbound(world, place, `${place}-zones`, [...interfaces, ...(await Promise.all(sections))]);
}

const startUnboundCache = (world: World<string>): Promise<Child> =>
  startUnbound(world, "hq-dns", "cache", [`interface: ${CACHE}`, `forward-zone:\nname: "."\nforward-addr: ${GATEWAY}`]);

async function startUnbound(
  world: World<string>,
  place: string,
  name: string,
  lines: readonly string[],
): Promise<Child> {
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

async function startDnsmasqCache(world: World<string>): Promise<Child> {
  const options = ["--bind-interfaces", `--listen-address=${CACHE}`, `--server=${GATEWAY}`];
  const child = world.start("hq-dns", "dnsmasq", "-d", "-C", "/dev/null", "-R", "-h", ...options);
  await child.waitFor(/started, version/);
  return child;
}
