import { setTimeout as sleep } from "node:timers/promises";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { PROBES } from "@arctic/testkit/probes/probes.ts";
import { addBystanders, bystandersIn, markPackets, type Outcomes, settingsIn } from "./bystanders.ts";
import { ALL_CONFIGURATIONS, type Configuration, type ConfigurationName } from "./configurations.ts";
import { type ArcticJoin, arcticJoin, type Join, plainJoin, ROUTES } from "./joins.ts";
import {
  addRouterFirewall,
  configure,
  dialAtSecondary,
  type Gateway,
  isOneArmed,
  type Layout,
  makeSites,
  type Place,
  PYTHON,
  SECONDARY_UPLINK,
  type Sites,
  STRANGER,
  shell,
  UNREACHABLE,
  UPLINK,
  watchWire,
} from "./sites.ts";

/**
 * Builds two sites twice: joined by plain routes, and joined by Arctic. Applies the same configurations
 * and the same event to both builds, and compares what the same probes see. No packet of the remote LAN
 * may appear on the wire. Bystanders must see the same as on hosts that are not joined: while the plan
 * is applied, after a kill, and after the clean-up.
 */

export interface Scenario {
  readonly entry: ConfigurationName;
  readonly exit: ConfigurationName;
  readonly layout: Layout;
  readonly routes: keyof typeof ROUTES;
  /** Whether the hosts are configured before the service exists, or after. */
  readonly configured: "before" | "after";
  readonly event: keyof typeof EVENTS;
  readonly mode: "masquerading" | "transparent";
  /** The address of the exit that its peers know. */
  readonly dialled: "primary" | "secondary";
}

interface Build {
  readonly sites: Sites;
  readonly join: Join;
  readonly scenario: Scenario;
}

const SERVER = { 4: "10.71.3.10", 6: "fd71:3::10" } as const;
const SOURCES = { client: ["10.71.1.10", "fd71:1::10"], guest: ["10.71.9.10", "fd71:9::10"], stranger: [STRANGER] };
/**
 * These probes keep their port or id, and start before the sites are joined, so the gateways remember their old path.
 */
const STEADY_PROBES = Object.values(SERVER).flatMap((address) => [`steady-udp ${address}`, `steady-icmp ${address}`]);
/**
 * These probes use the port numbers of the tunnel and of Pegasus, each in the other protocol. The kernel may assign
 * those ports to any program.
 */
const FROM_OWN_PORTS = [`tcp-from ${SERVER[4]} 51840`, `udp-from ${SERVER[4]} 61000`];
const AWAY_MS = 1_000;
const SETTLE_LIMIT_MS = 40_000;
const LOOKS_ALONE = 2;
const CONTROLS = Object.values(SERVER).map((address) => `client tcp ${address} 9000`);

const onBoth =
  (script: string) =>
  async ({ sites }: Build) => {
    await Promise.all([shell(sites, "entry", script), shell(sites, "exit", script)]);
  };

const away =
  (gateway: Gateway, leave: string, back: string) =>
  async ({ sites }: Build) => {
    await shell(sites, gateway, leave);
    await sleep(AWAY_MS);
    await shell(sites, gateway, back);
  };

const EVENTS = {
  none: async () => {},
  "firewall-reload": async ({ sites, join, scenario }: Build) => {
    await Promise.all([configure(sites, "entry", scenario.entry, true), configure(sites, "exit", scenario.exit, true)]);
    await Promise.all([join.afterFlush(), markPackets(sites, "entry"), markPackets(sites, "exit")]);
  },
  "exit-lan-down": away("exit", "ip link set lan0 down", "ip link set lan0 up"),
  "exit-address-gone": away(
    "exit",
    "sysctl -qw net.ipv4.conf.lan0.promote_secondaries=1; ip address delete 10.71.3.1/24 dev lan0",
    "ip address add 10.71.3.1/24 dev lan0",
  ),
  "routes-flushed": onBoth("ip route flush table all proto 97; ip -6 route flush table all proto 97"),
  "rules-flushed": onBoth("ip rule flush protocol 97; ip -6 rule flush protocol 97"),
  "entry-killed": ({ join }: Build) => join.crash("entry"),
  "exit-killed": ({ join }: Build) => join.crash("exit"),
};

/** These events may or may not end connections, even through a plain NAT, depending on when packets arrive. */
const MAY_END_CONNECTIONS: readonly Scenario["event"][] = ["exit-lan-down", "exit-address-gone"];

/** @param choose picks one of the values. */
export function scenarioFrom(choose: <T>(values: readonly T[]) => T, names: readonly ConfigurationName[]): Scenario {
  const keysOf = <T extends object>(object: T) => Object.keys(object) as (keyof T)[];
  const layout = choose(["gateways", "gateways", "one-armed", "hub", "beside-router"] as const);
  const routes = choose(keysOf(ROUTES));
  // A bridge would take the uplink away from the only interface. A static route correctly overrides a
  // service for all addresses.
  const unfit = [
    ...(isOneArmed(layout) ? ["bridge", "proxmox"] : []),
    // Only connection tracking remembers that a request came through the router.
    layout === "beside-router" ? "notrack" : "",
    routes === "everything" ? "wide-route" : "",
  ];
  const scenario: Scenario = {
    entry: choose(names.filter((name) => !unfit.includes(name))),
    exit: choose(names),
    layout,
    routes,
    configured: choose(["before", "after"] as const),
    event: choose(keysOf(EVENTS)),
    mode: choose(["masquerading", "transparent"] as const),
    dialled: choose(["primary", "secondary"] as const),
  };
  // A router cannot masquerade untracked traffic, so it cannot serve as the reference for that case.
  return scenario.exit === "notrack" ? { ...scenario, mode: "transparent" } : scenario;
}

export const scenarioText = (scenario: Scenario): string =>
  Object.entries(scenario)
    .map(([key, value]) => `${key}=${value}`)
    .join(" ");

/** Returns the differences as human-readable text. */
export async function compare(scenario: Scenario): Promise<string[]> {
  const path: Gateway[] = scenario.layout === "hub" ? ["entry", "hub", "exit"] : ["entry", "exit"];
  const making = [makeSites(scenario.layout), makeSites(scenario.layout)] as const;
  let join: ArcticJoin | undefined;
  const cleanUp = async () => {
    join?.close();
    await Promise.all(making.map(async (one) => (await one.catch(() => undefined))?.destroy()));
  };
  return withCleanup(cleanUp, async () => {
    const [plainSites, sites] = await Promise.all(making);
    // Plain routes are asymmetric beside a router, so the reference has no firewall there.
    if (scenario.layout === "beside-router") await addRouterFirewall(sites);
    const isTransparent = scenario.mode === "transparent";
    const isSecondary = scenario.dialled === "secondary";
    const [, wrongReplies] = isSecondary
      ? await Promise.all([dialAtSecondary(plainSites), dialAtSecondary(sites)])
      : [];
    const addresses = isSecondary ? { ...UPLINK, exit: SECONDARY_UPLINK } : UPLINK;
    join = await arcticJoin(sites, path, ROUTES[scenario.routes], isTransparent, addresses);
    const builds = [
      { sites: plainSites, join: plainJoin(plainSites, path, ROUTES[scenario.routes], isTransparent), scenario },
      { sites, join, scenario },
    ] as const;
    await Promise.all(builds.map((build) => addBystanders(build.sites)));
    const [untouched] = await Promise.all([setUpPlain(builds[0]), setUp(builds[1])]);
    const harm = (when: string) => harmTo(() => bystandersIn(sites), untouched.bystanders, when);
    const clearPackets = await watchWire(sites);
    const before = await settledOutcomes(builds);
    const traced = await wrongTraces(join, before.arctic, scenario);
    const after = scenario.event === "none" || before.differences.length > 0 ? [] : await differencesAfterEvent(builds);
    const logs = after.length === 0 ? [] : join.logs();
    const harmed = await harm("under the plan");
    await join.kill();
    harmed.push(...(await harm("after a kill")));
    const clear = await clearPackets();
    const misaddressed = (await wrongReplies?.()) ?? [];
    await join.cleanUp();
    harmed.push(...(await harm("after the clean-up")));
    // An address that is added again is listed last.
    if (scenario.event !== "exit-address-gone")
      harmed.push(...(await harmTo(() => settingsOf(builds[1]), untouched.settings, "after the clean-up")));
    return [...harmed, ...before.differences, ...traced, ...after, ...logs, ...clear, ...misaddressed];
  });
}

async function connect({ sites, join }: Build): Promise<void> {
  await sites.inside("client", ...PYTHON, PROBES, "try", ...STEADY_PROBES);
  await join.connect();
}

const configureBoth = ({ sites, scenario }: Build) =>
  Promise.all([configure(sites, "entry", scenario.entry), configure(sites, "exit", scenario.exit)]);

async function setUp(build: Build): Promise<void> {
  if (build.scenario.configured === "after") await connect(build);
  await configureBoth(build);
  if (build.scenario.configured === "before") await connect(build);
}

const settingsOf = ({ sites, scenario }: Build) =>
  settingsIn(sites, scenario.configured === "before" ? "priority" : "order");

/** Returns the state of the hosts before they are joined. */
async function setUpPlain(build: Build): Promise<{ bystanders: Outcomes; settings: Outcomes }> {
  await configureBoth(build);
  const bystanders = await bystandersIn(build.sites);
  // A busy machine may lose a probe, and a new interface may lose its first packets.
  const again = Object.entries(await bystandersIn(build.sites)).filter(([, outcome]) => outcome !== "no answer");
  const settings = await settingsOf(build);
  await connect(build);
  return { bystanders: { ...bystanders, ...Object.fromEntries(again) }, settings };
}

/** Probes a few times, until each outcome has matched its expected value at least once. */
async function harmTo(look: () => Promise<Outcomes>, expected: Outcomes, when: string): Promise<string[]> {
  let differing: string[] | undefined;
  for (let count = 1; ; count += 1) {
    const seen = await look();
    differing = (differing ?? Object.keys({ ...expected, ...seen })).filter((key) => seen[key] !== expected[key]);
    if (differing.length === 0 || count === 3)
      return differing.map(
        (key) => `${key}: ${expected[key] ?? "no"} without Arctic, but ${seen[key] ?? "no"} ${when}`,
      );
  }
}

async function differencesAfterEvent(builds: readonly [Build, Build]): Promise<string[]> {
  const [, { sites, scenario }] = builds;
  const held = sites.start("client", ...PYTHON, PROBES, "keep-busy", SERVER[4]);
  await held.waitFor(/holding/);
  await Promise.all(builds.map(EVENTS[scenario.event]));
  const { differences } = await settledOutcomes(builds);
  if (MAY_END_CONNECTIONS.includes(scenario.event)) return differences;
  held.process.stdin?.end();
  const outcome = await held.waitFor(/outcome: .*\n/);
  return [...differences, ...(outcome.includes("lasted") ? [] : [`an open connection ended, ${outcome.trim()}`])];
}

/** Probes both builds until they agree. A busy machine may lose a probe, and a repair takes a moment. */
async function settledOutcomes(builds: readonly [Build, Build]): Promise<{ arctic: Outcomes; differences: string[] }> {
  const endsAt = performance.now() + SETTLE_LIMIT_MS;
  const plain: Record<string, string> = {};
  const arctic: Record<string, string> = {};
  const look = async (only?: readonly string[]): Promise<string[]> => {
    const seen = await Promise.all(builds.map((build) => outcomesIn(build, only)));
    Object.assign(plain, seen[0]);
    Object.assign(arctic, seen[1]);
    // Two builds that carry no traffic would also agree, so the control probes must pass.
    const isFailedControl = (probe: string) => CONTROLS.includes(probe) && !plain[probe]?.startsWith("answered");
    return Object.keys(plain).filter((probe) => plain[probe] !== arctic[probe] || isFailedControl(probe));
  };
  let differing = await look();
  while (differing.length > 0 && performance.now() < endsAt) differing = await look();
  // All probes run at once, so on a busy machine some may time out in every round. Retry the remaining
  // probes separately.
  for (let count = 0; differing.length > 0 && count < LOOKS_ALONE; count += 1) differing = await look(differing);
  const differences = differing.map(
    (probe) => `${probe}: ${plain[probe]} by plain routes, and ${arctic[probe]} through Arctic`,
  );
  return { arctic, differences };
}

function probesOf({ routes, layout, mode, entry }: Scenario): Partial<Record<Place, string[]>> {
  const basic = (address: string) => [`tcp ${address} 9000`, `udp ${address} 9000`, `icmp ${address}`];
  const servers = Object.values(SERVER);
  // A transparent exit refuses sources in its own networks, and the wire is one of those networks.
  const takesAnySource = routes === "destination" && mode === "masquerading";
  return {
    client: [
      ...servers.flatMap((address) => [
        ...basic(address),
        `tcp ${address} 9002`,
        `udp ${address} 9002`,
        `whole ${address} 9000`,
        `fragmented ${address} 9000`,
        `traceroute ${address}`,
        `repeat 10 echo-burst ${address}`,
        ...[9002, 9003].map((port) => `connect ${address} ${port}`),
        ...[2, 20, 64].map((hopLimit) => `header ${address} ${hopLimit}`),
      ]),
      ...STEADY_PROBES,
      ...UNREACHABLE.map((address) => `connect ${address} 9000`),
      ...["cut-download", "paused-download"].map((kind) => `${kind} ${SERVER[4]}`),
      ...["close", "reset"].map((end) => `upload ${SERVER[4]} ${end}`),
      ...["http", "dns", "ftp"].map((client) => `${client} ${SERVER[4]}`),
      // docs/reference/routing.md lists these two differences at a hub.
      ...(layout === "hub" ? [] : [`tftp ${SERVER[4]}`]),
      ...(layout === "hub" && !takesAnySource ? [] : [`gre ${SERVER[4]}`, `esp ${SERVER[4]}`]),
      "tcp 10.71.1.1 9000",
      "udp 10.71.1.1 9000",
      "tcp 10.71.3.200 9000",
    ],
    // Docker gives the guests the gateway's address on the wire, unless a route names their source.
    guest: (entry === "docker" && routes === "destination" && !takesAnySource ? [SERVER[6]] : servers).flatMap(basic),
    stranger: [`tcp ${UPLINK.entry} 9000`, ...(takesAnySource ? basic(SERVER[4]) : [])],
    ...(takesAnySource ? { entry: [...servers.flatMap(basic), ...FROM_OWN_PORTS] } : {}),
  };
}

/** @param only the probes to send, each prefixed with its place. Defaults to all probes. */
async function outcomesIn({ sites, scenario }: Build, only?: readonly string[]): Promise<Outcomes> {
  const all = Object.entries(probesOf(scenario)).map(async ([place, ofPlace]) => {
    const probes = ofPlace.filter((probe) => only?.includes(`${place} ${probe}`) ?? true);
    if (probes.length === 0) return [];
    const seen = JSON.parse(await sites.inside(place as Place, ...PYTHON, PROBES, "try", ...probes)) as Outcomes;
    return Object.entries(seen).map(([probe, outcome]) => [`${place} ${probe}`, withGatewayNames(probe, outcome)]);
  });
  return Object.fromEntries((await Promise.all(all)).flat());
}

/** Each gateway has several addresses, and traceroute may show any of them. */
function withGatewayNames(probe: string, outcome: string): string {
  if (!probe.startsWith("traceroute") || outcome === "no answer") return outcome;
  return `${outcome.split(" ").length} hops, ${outcome.split("*").length - 1} silent`;
}

/**
 * For each probe that a firewall blocks, `trace` must name that firewall's host. For a probe that passes, `trace` must
 * not blame any hop.
 */
async function wrongTraces(join: ArcticJoin, outcomes: Outcomes, scenario: Scenario): Promise<string[]> {
  const traced = Object.entries(outcomes).flatMap(([probe, outcome]) => {
    const [place = "", protocol, destination = "", port] = probe.split(" ");
    const source = SOURCES[place as keyof typeof SOURCES]?.[destination.includes(":") ? 1 : 0];
    const isTraced = protocol === "tcp" || protocol === "udp" || protocol === "icmp";
    if (source === undefined || !isTraced || !Object.values<string>(SERVER).includes(destination)) return [];
    const isFailing = outcome === "no answer";
    if (!isFailing && (place !== "client" || port === "9002")) return [];
    const entry: Configuration = ALL_CONFIGURATIONS[scenario.entry];
    const isBarredAtEntry = place !== "client" && (entry.isFirewall === true || scenario.entry === "docker");
    const request = { source, destination, protocol, ...(port === undefined ? {} : { port: Number(port) }) } as const;
    return [{ probe, request, expected: isFailing ? (isBarredAtEntry ? "entry" : "exit") : undefined }];
  });
  const wrong = traced.map(async ({ probe, request, expected }) => {
    const hops = await join.trace(request);
    const failing = hops.find(({ status }) => status === "failing");
    return failing?.name === expected
      ? []
      : [`${probe}: trace should name ${expected ?? "no hop"}, but says ${JSON.stringify(hops)}`];
  });
  return (await Promise.all(wrong)).flat();
}
