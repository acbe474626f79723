import { createHash } from "node:crypto";
import { type Cidr, formatCidr, Prefixes, parseCidr } from "../../../base/addresses/cidr.ts";
import type {
  DesiredNeighbour,
  DesiredObjects,
  DesiredRoute,
  DesiredRule,
  ServiceInterface,
} from "../../desired/desired.ts";
import { familiesOf, type HostConfig, type HostInfo } from "../../desired/host-info.ts";
import { vrfsOf } from "../../desired/host-links.ts";
import { HOST_MARK, HOST_MARK_BIT, HOST_MARK_MASK } from "../../desired/mark.ts";
import {
  DEVICE_LINK,
  DEVICE_TABLES,
  LAST_RESORT_METRIC,
  nextHopTable,
  ROUTER_TABLE,
  serviceTable,
  VETH_TABLE,
} from "../../desired/names.ts";
import { innerCidr, innerMacOf, VETH, VETH_GATEWAY } from "../../desired/veth.ts";
import type { CapturedRoute, Captures, RivalRoute } from "./captures.ts";
import type { OpenedLinks } from "./forwarding.ts";
import type { LanRouter } from "./lan-routers.ts";

/**
 * The host's routing rules and tables that lead into the veth. Each source network has a table of its destinations. A
 * `throw` route in that table hands a more specific host route back to the host's own rules. Each destination also has
 * an `unreachable` fallback route, so that nothing takes the default route while the veth is missing.
 */

export interface RoutingInput {
  readonly captures: Captures;
  readonly interfaces: readonly ServiceInterface[];
  readonly openedLinks: OpenedLinks;
  readonly hasExits: boolean;
  readonly hasDevices: boolean;
  readonly hasHostRules: boolean;
  readonly routers: readonly LanRouter[];
  readonly hostInfo: HostInfo;
  readonly config: HostConfig;
  /** The families that services use. */
  readonly families: readonly (4 | 6)[];
}

/** The order of the rules. Each step has its own priority. */
const STEPS = [
  "first",
  "unmarked",
  "hairpin",
  "marked",
  "own_exempt",
  "exempt",
  "interfaces",
  "networks",
  "own",
  "everything",
  "end",
  "devices",
  "no_devices",
  "closed",
] as const;
type Step = (typeof STEPS)[number];

const USUAL_PRIORITY = 897;
/** After the kernel's own last rule. */
const LAST_PRIORITY = 32_768;
const FIRST_SOURCE_TABLE = 1_000_000;
const SOURCE_TABLES = 9_000_000;
const owner = "host";

/** Computes the host's routes, rules and neighbour entries. Pure. */
export function hostRouting(input: RoutingInput): Pick<DesiredObjects, "routes" | "rules" | "neighbours"> {
  const parts = familiesOf(input.hostInfo).flatMap((family): Parts[] => {
    const first = firstPriority(family, input.hostInfo);
    const priority = (step: Step): number => first + STEPS.indexOf(step);
    const rule: MakeRule = (step, match, action) => ({
      family,
      priority: priority(step),
      owner,
      ...match,
      action: typeof action === "number" ? `lookup ${action}` : isStep(action) ? `goto ${priority(action)}` : action,
    });
    const ofDevices = input.hasDevices && family === 6 ? [deviceIpv6Parts(rule)] : [];
    if (!input.families.includes(family)) return ofDevices;
    return [
      fixedParts(family, rule, input),
      networkParts(family, rule, input),
      interfaceParts(family, rule, input),
      routerParts(family, rule, input),
      ...ofDevices,
    ];
  });
  return {
    routes: parts.flatMap(({ routes }) => routes),
    rules: parts.flatMap(({ rules }) => rules),
    neighbours: parts.flatMap(({ neighbours = [] }) => neighbours),
  };
}

type Match = Partial<Omit<DesiredRule, "family" | "priority" | "action">>;
/** The action is a table, a step to continue at, or the name of a rule's type. */
type MakeRule = (step: Step, match: Match, action: number | Step | "nop" | "blackhole") => DesiredRule;

interface Parts {
  readonly routes: readonly DesiredRoute[];
  readonly rules: readonly DesiredRule[];
  readonly neighbours?: readonly DesiredNeighbour[];
}

const isStep = (text: string): text is Step => STEPS.some((step) => step === text);

/**
 * Returns a priority ahead of other programs' rules. Otherwise a VPN's catch-all rule would take the services' packets.
 */
function firstPriority(family: 4 | 6, { foreignRulePriorities }: HostInfo): number {
  const foreign = foreignRulePriorities[family].filter((priority) => priority > 0);
  return Math.max(1, Math.min(USUAL_PRIORITY, ...foreign.map((priority) => priority - STEPS.length)));
}

function fixedParts(family: 4 | 6, rule: MakeRule, input: RoutingInput): Parts {
  const { captures, openedLinks, hasExits, config, hostInfo } = input;
  const marked = (mark: number): Match => ({ mark, mask: HOST_MARK_MASK });
  const destinations = captures.routes.map(({ destination }) => destination).filter((one) => one.family === family);
  const hasNetworks = destinations.length > 0;
  const own = { inLink: "lo" };
  const exempt: Match[] = captures.exempt
    .filter((endpoint) => endpoint.family === family)
    .map(({ address, port, protocol, isOwnOnly }) => ({
      ...(isOwnOnly ? own : {}),
      ...(protocol && { protocol }),
      destination: address,
      dport: port,
    }));
  const ownPorts = captures.ownPorts.map(({ protocol, port }) => ({ ...own, protocol, sport: port }));
  const ownExempt = config.capturesOwnTraffic ? ownPorts : [own];
  const inner = innerCidr(family);
  return {
    neighbours: [{ link: VETH.host.name, address: VETH_GATEWAY[family], mac: VETH.inner.mac, owner }],
    routes: intoVeth(family, VETH_TABLE, "default"),
    rules: [
      // The kernel walks the rules twice for each packet that it forwards. Most have no mark, and skip the next three steps.
      rule("first", own, "hairpin"),
      rule("unmarked", { mark: 0, mask: HOST_MARK_BIT }, "exempt"),
      rule("hairpin", marked(HOST_MARK.hairpin), VETH_TABLE),
      rule("hairpin", { ...marked(HOST_MARK.veth), inLink: VETH.host.name }, "exempt"),
      rule("marked", marked(HOST_MARK.veth), VETH_TABLE),
      ...(config.exitPolicy.allowHost.length === 0 && !input.hasHostRules
        ? []
        : [rule("marked", { destination: inner.split("/")[0] ?? "" }, VETH_TABLE)]),
      // A flowtable looks up the route for a connection's replies by the interface alone.
      ...(hasExits ? [rule("marked", { outLink: VETH.host.name }, VETH_TABLE)] : []),
      rule("own_exempt", marked(HOST_MARK.ordinary), "end"),
      ...(hasNetworks ? ownExempt.map((match) => rule("own_exempt", match, "end")) : []),
      rule("exempt", {}, "nop"),
      ...(vrfsOf(hostInfo.links).length === 0 ? [] : [rule("exempt", { isInVrf: true }, "end")]),
      ...(hasNetworks
        ? [...exempt, ...policyExemptions(family, captures)].map((match) =>
            rule(match.inLink === own.inLink ? "own_exempt" : "exempt", match, "end"),
          )
        : []),
      // Skip /0 routes for the host's own packets. They would capture its traffic to its peers, its name server and its
      // operator.
      ...(destinations.some(({ prefix }) => prefix === 0) ? [rule("own", own, "end")] : []),
      rule("end", {}, "nop"),
      ...(input.hasDevices && family === 4
        ? [
            ...[marked(HOST_MARK.device), { inLink: VETH.host.name }, own].map((match) =>
              rule("devices", match, DEVICE_TABLES.open),
            ),
            rule("no_devices", {}, DEVICE_TABLES.closed),
          ]
        : []),
      ...openedLinks[family].map((inLink) => afterLocal(rule("closed", { inLink }, "blackhole"), hostInfo)),
      // The kernel sends an ICMP error only if it has a route to the client, which an exit without a default route lacks.
      ...(hasExits ? [{ ...rule("end", { ...own, protocol: "icmp" }, VETH_TABLE), priority: LAST_PRIORITY }] : []),
    ],
  };
}

/**
 * Routes marked replies through the LAN's router, or directly while that route is missing. A reverse path filter looks up
 * a reply's source with the same mark, so the mark also leads to the devices and into the veth.
 */
function routerParts(family: 4 | 6, rule: MakeRule, { routers, hasDevices }: RoutingInput): Parts {
  const own = routers.filter(({ subnet }) => subnet.family === family);
  if (own.length === 0) return { routes: [], rules: [] };
  const marked = { mark: HOST_MARK.router, mask: HOST_MARK_MASK };
  const inTable = { family, table: ROUTER_TABLE, owner };
  return {
    routes: [
      ...own.flatMap(({ link, clients, address }) =>
        clients.map(formatCidr).flatMap((destination): DesiredRoute[] => [
          { ...inTable, type: "unicast", destination, gateway: address, link },
          { ...inTable, type: "throw", destination, metric: LAST_RESORT_METRIC },
        ]),
      ),
      ...intoVeth(family, ROUTER_TABLE, "default"),
    ],
    rules: [
      ...(hasDevices && family === 4 ? [rule("hairpin", marked, DEVICE_TABLES.open)] : []),
      rule("marked", marked, ROUTER_TABLE),
    ],
  };
}

/**
 * Routes the host's IPv6 refusals to devices. Blocks the forwarding of devices' own IPv6, even without the nftables
 * table.
 */
function deviceIpv6Parts(rule: MakeRule): Parts {
  const rules = [
    rule("first", { inLink: DEVICE_LINK }, "blackhole"),
    rule("hairpin", { inLink: "lo" }, DEVICE_TABLES.open),
  ];
  return { routes: [], rules };
}

/**
 * Places a rule after `lookup local`, which ifupdown2 moves behind Arctic's rules. If two rules have the same priority,
 * the newer rule comes second.
 */
function afterLocal(rule: DesiredRule, { localRulePriorities }: HostInfo): DesiredRule {
  return { ...rule, priority: Math.max(rule.priority, localRulePriorities?.[rule.family] ?? 0) };
}

/**
 * Returns the host's own addresses if its rule `lookup local` does not come first. Arctic's tables must then leave
 * these addresses to that rule.
 */
function exposedAddresses(family: 4 | 6, { localRulePriorities, localNetworks }: HostInfo): Cidr[] {
  if (localRulePriorities?.[family] === undefined) return [];
  return localNetworks.flatMap((text) => parseCidr(text) ?? []).filter((network) => network.family === family);
}

function networkParts(family: 4 | 6, rule: MakeRule, { captures, config, hostInfo }: RoutingInput): Parts {
  const own = exposedAddresses(family, hostInfo);
  const stepOf = ({ destination }: CapturedRoute) => (destination.prefix === 0 ? "everything" : "networks");
  const groups = Map.groupBy(
    captures.routes.filter(({ destination }) => destination.family === family),
    (route) => `${stepOf(route)} ${route.source === undefined ? "all" : formatCidr(route.source)}`,
  );
  const taken = new Set<number>();
  const parts = [...groups.keys()].sort().flatMap((key): Parts[] => {
    const [route, ...others] = groups.get(key) ?? [];
    if (route === undefined) return [];
    const table = (key === "networks all" ? config.routeTable : undefined) ?? tableFor(key, taken);
    const destinations = [route, ...others].map(({ destination }) => destination);
    const match = route.source === undefined ? {} : { source: ruleNetwork(route.source) };
    return [
      { routes: tableRoutes(family, table, destinations, captures, own), rules: [rule(stepOf(route), match, table)] },
    ];
  });
  return { routes: parts.flatMap(({ routes }) => routes), rules: parts.flatMap(({ rules }) => rules) };
}

/** Derives the table number from the source, so that a table keeps its number while other tables come and go. */
function tableFor(key: string, taken: Set<number>): number {
  let table = FIRST_SOURCE_TABLE + (createHash("sha256").update(key).digest().readUInt32BE() % SOURCE_TABLES);
  while (taken.has(table)) table += 1;
  taken.add(table);
  return table;
}

function tableRoutes(
  family: 4 | 6,
  table: number,
  destinations: readonly Cidr[],
  { hostRoutes }: Captures,
  own: readonly Cidr[],
): DesiredRoute[] {
  const prefixes = new Prefixes(destinations);
  const winners = hostRoutes.filter((route) => route.selectors === undefined && wins(route, prefixes));
  const inside = own.filter((network) => prefixes.longestAround(network) !== undefined);
  const thrown = new Set([...winners.map(({ network }) => network), ...inside].map(formatCidr));
  const textOf = (network: Cidr): string => (network.prefix === 0 ? "default" : formatCidr(network));
  return [
    ...[...thrown].map((destination): DesiredRoute => ({ family, table, type: "throw", destination, owner })),
    ...destinations.map(textOf).flatMap((text) => (thrown.has(text) ? [] : intoVeth(family, table, text))),
  ];
}

function wins({ network, isConnected }: RivalRoute, destinations: Prefixes): boolean {
  const around = destinations.longestAround(network);
  return around !== undefined && (around.prefix < network.prefix || isConnected);
}

/**
 * A route in a policy table takes precedence only for the packets that use that table. Exempt only those packets,
 * because the others would take the default route.
 */
function policyExemptions(family: 4 | 6, { routes, hostRoutes }: Captures): Match[] {
  const destinations = new Prefixes(routes.map(({ destination }) => destination));
  return hostRoutes
    .filter((route) => route.selectors !== undefined && route.network.family === family && wins(route, destinations))
    .flatMap(({ network, selectors = [] }) => selectors.map((one) => ({ ...one, destination: ruleNetwork(network) })));
}

/**
 * Routes everything that a service's interface forwards to the service's own next hop. Replies from the interface's own
 * address leave through that interface.
 */
function interfaceParts(family: 4 | 6, rule: MakeRule, { interfaces, hostInfo, config }: RoutingInput): Parts {
  const parts = interfaces.map((one): Required<Parts> => {
    const { serviceIndex, service } = one.numbered;
    const of = { owner: service.service_id };
    const high = one.capturePort >> 8;
    const low = one.capturePort & 0xff;
    const gateway = family === 4 ? `169.254.${high}.${low}` : `fe80::${one.capturePort.toString(16)}`;
    const addresses = one.cidrs.filter((cidr) => cidr.includes(":") === (family === 6));
    const table = nextHopTable(serviceIndex);
    const isRouted = config.hasInnerNamespace && familiesOf(hostInfo).includes(family);
    return {
      neighbours: isRouted ? [{ link: VETH.host.name, address: gateway, mac: innerMacOf(one), ...of }] : [],
      routes: [
        ...intoVeth(family, table, "default", isRouted ? gateway : undefined),
        ...[...new Set(exposedAddresses(family, hostInfo).map(formatCidr))].map(
          (destination): DesiredRoute => ({ family, table, type: "throw", destination, owner }),
        ),
      ],
      rules: [
        rule("interfaces", { inLink: one.link, ...of }, table),
        ...addresses.map((cidr) =>
          rule("interfaces", { source: cidr.split("/")[0] ?? "", ...of }, serviceTable(serviceIndex)),
        ),
      ],
    };
  });
  return {
    routes: parts.flatMap(({ routes }) => routes),
    rules: parts.flatMap(({ rules }) => rules),
    neighbours: parts.flatMap(({ neighbours }) => neighbours),
  };
}

function intoVeth(
  family: 4 | 6,
  table: number,
  destination: string,
  gateway: string = VETH_GATEWAY[family],
): DesiredRoute[] {
  return [
    { family, table, type: "unicast", destination, gateway, link: VETH.host.name, owner },
    { family, table, type: "unreachable", destination, metric: LAST_RESORT_METRIC, owner },
  ];
}

/** Formats a network as `ip` prints it: a single address has no prefix length. */
const ruleNetwork = (network: Cidr): string =>
  formatCidr(network).replace(network.family === 4 ? /\/32$/ : /\/128$/, "");
