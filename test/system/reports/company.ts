/**
 * The hosts of the company in the screenshots: four sites on emulated uplinks, and laptops on the internet.
 *
 *     SITE-pc ── 10.N.0.0/24 ── SITE ── SITE-wan ── internet ── laptops
 *
 * A site's PC has several addresses, and stands for all machines in its LAN.
 */
import { baseEnvironment } from "@arctic/testkit/base/programs.ts";
import { WarmCli } from "@arctic/testkit/cli/warm-cli.ts";
import { AGENT_PORT, type Gateway, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { ip } from "@arctic/testkit/hosts/backbone.ts";
import { type EmulatedLine, emulateLine } from "@arctic/testkit/hosts/emulated-line.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";

/** Each site's round trip to the internet. The first site is the headquarters. */
const ROUND_TRIP_MS = { paris: 2, berlin: 18, lisbon: 34, montreal: 86 } as const;
export type Site = keyof typeof ROUND_TRIP_MS;
export const SITES = Object.keys(ROUND_TRIP_MS) as Site[];
export const LAPTOPS = ["laptop1", "laptop2", "laptop3", "laptop4", "laptop5", "laptop6"];
export const HOSTS = ["internet", ...LAPTOPS, ...SITES.flatMap((site) => [site, `${site}-pc`, `${site}-wan`])];

/** The last parts of the addresses of each site's machines. */
const MACHINES = [10, 11, 12, 104, 117, 131];
/** The laptops' router, and the gateways' upstream resolver. */
const PROVIDER = "203.0.113.1";
const FORWARD = ["sysctl", "-qw", "net.ipv4.ip_forward=1"];

export const lanAddressOf = (site: Site, host: number): string => `10.${21 + SITES.indexOf(site)}.0.${host}`;
const wanAddressOf = (site: Site, host: number): string => `198.51.100.${16 * SITES.indexOf(site) + host}`;
const urlOf = (site: Site): string => `https://${wanAddressOf(site, 2)}:${AGENT_PORT}`;

/** Runs a command line with an operator's configuration, and returns its standard output. Throws if it fails. */
export type RunArctic = (operator: string, line: string) => Promise<string>;

/** Connects all hosts, and returns each site's uplink. */
export async function wireCompany(world: World<string>): Promise<Map<Site, EmulatedLine>> {
  for (const host of HOSTS) await ip(world, host, "link set lo up");
  await ip(world, "internet", "link add homes up type bridge", `address add ${PROVIDER}/24 dev homes`);
  await world.inside("internet", ...FORWARD);
  world.start("internet", "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--local=/#/");
  for (const [at, laptop] of LAPTOPS.entries()) {
    const cable = `link add ${laptop} up master homes type veth peer name eth0 netns ${world.name(laptop)}`;
    await ip(world, "internet", cable);
    await configure(world, laptop, [`203.0.113.${20 + at}`], PROVIDER);
  }
  const uplinks = new Map<Site, EmulatedLine>();
  for (const site of SITES) uplinks.set(site, await wireSite(world, site));
  return uplinks;
}

async function wireSite(world: World<string>, site: Site): Promise<EmulatedLine> {
  const ends = {
    site: { namespace: world.name(site), link: "wan0", cidr: `${wanAddressOf(site, 2)}/30` },
    far: { namespace: world.name("internet"), link: site, cidr: `${wanAddressOf(site, 1)}/30` },
  };
  const line = { roundTripMs: ROUND_TRIP_MS[site], lossPercent: 0, downMbit: 100, upMbit: 100, queueMs: 100 };
  const uplink = await emulateLine(world, `${site}-wan`, ends, line);
  await world.inside(site, ...FORWARD);
  await ip(
    world,
    site,
    `route add default via ${wanAddressOf(site, 1)}`,
    `link add lan0 up type veth peer name eth0 netns ${world.name(`${site}-pc`)}`,
    `address add ${lanAddressOf(site, 1)}/24 dev lan0`,
  );
  const addresses = MACHINES.map((host) => lanAddressOf(site, host));
  await configure(world, `${site}-pc`, addresses, lanAddressOf(site, 1));
  return uplink;
}

async function configure(world: World<string>, host: string, addresses: string[], router: string): Promise<void> {
  const lines = addresses.map((address) => `address add ${address}/24 dev eth0`);
  await ip(world, host, "link set eth0 up", ...lines, `route add default via ${router}`);
}

/** Starts the gateways, and joins them. The first operator is called `paris`, after the site that founds the cluster. */
export async function formCompany(world: World<string>): Promise<RunArctic> {
  const gateways = Object.fromEntries(SITES.map((site) => [site, programsOf(site)]));
  const cluster = await startCluster<Site>({ world, gateways });
  const cli = new WarmCli(["ip", "netns", "exec", world.name("internet")]);
  const arctic: RunArctic = async (operator, line) => {
    const settings = { HOME: world.folder, NO_COLOR: "1", ARCTIC_CONFIG: `${world.folder}/${operator}.json` };
    const { code, stdout, stderr } = await cli.run(line.split(" "), { ...baseEnvironment(), ...settings });
    if (code !== 0) throw new Error(`arctic ${line} ended with ${code}: ${stderr.trim()}`);
    return stdout;
  };
  await cluster.form(SITES, arctic, urlOf);
  return arctic;
}

function programsOf(site: Site): Gateway {
  return {
    "arctic-dataplane": { settings: { ARCTIC_DNS_UPSTREAMS: PROVIDER } },
    "arctic-agent": {
      settings: {
        ARCTIC_ADVERTISE: `${wanAddressOf(site, 2)}:${AGENT_PORT}`,
        ARCTIC_SIGN_IN_BEHIND_PROXY: "on",
        ARCTIC_SIGN_IN_HOST: "127.0.0.1",
      },
    },
  };
}
