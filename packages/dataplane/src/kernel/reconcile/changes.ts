import { CHANGES_TIMING } from "../../base/timing/reconcile.ts";
import type {
  DesiredLimit,
  DesiredLink,
  DesiredNeighbour,
  DesiredObjects,
  DesiredRoute,
  DesiredRule,
} from "../../plan/desired/desired.ts";
import { type HostLink, mayBeOurs } from "../../plan/desired/host-links.ts";
import { classId, ROUTE_PROTOCOL, VXLAN_PORT } from "../../plan/desired/names.ts";
import { VETH } from "../../plan/desired/veth.ts";
import type { ObservedKernel, ObservedLimit, ObservedNeighbour, ObservedRoute, ObservedRule } from "./observed.ts";

/** One line for `ip -batch` or `tc -batch`, and the owner that needs it. */
export interface KernelChange {
  readonly line: string;
  /** Present if `ip` needs the family as an option. */
  readonly family?: 4 | 6;
  readonly owner: string;
}

export interface LinkRemoval extends KernelChange {
  readonly link: string;
}

/** The arguments of `ip` or `tc` that make this change alone. */
export const argumentsOf = ({ family, line }: KernelChange): string =>
  family === undefined ? line : `-${family} ${line}`;

export interface Changes {
  /** Interfaces to delete or to recreate. This runs first, so that no interface remains without its rules. */
  readonly linkRemovals: readonly LinkRemoval[];
  /**
   * New interfaces, still down. This step also sets the alias: after a crash, an interface without it would seem to
   * belong to another program.
   */
  readonly creations: readonly KernelChange[];
  /**
   * Routing rules, the veth, and the routes that lead into the veth, refuse packets or deliver them locally. This runs
   * before nftables, whose marked packets need them.
   */
  readonly foundations: readonly KernelChange[];
  /**
   * Brings up the other interfaces and adds the routes through them. This runs after nftables, so that no packet
   * arrives before the rules for it.
   */
  readonly additions: readonly KernelChange[];
  /** Lines for `tc`. They run once the interfaces exist. */
  readonly limits: readonly KernelChange[];
  /** Routes and rules to delete. This runs after nftables, so that no marked packet loses its route. */
  readonly removals: readonly KernelChange[];
}

/** Returns the changes that lead from the observed to the desired state. The lists are empty if both agree. */
export function changesBetween(wanted: DesiredObjects, observed: ObservedKernel): Changes {
  const linksByName = new Map(observed.links.map((link) => [link.name, link]));
  const taken = wanted.links.filter((link) => isForeign(link, linksByName.get(link.name), wanted));
  const desired = withoutLinks(wanted, new Set(taken.map(nameOf)));
  const recreated = new Set(desired.links.filter((link) => mustRecreate(link, linksByName.get(link.name))).map(nameOf));
  const wantedNames = new Set(desired.links.map(nameOf));
  // Skip TUN devices, which disappear with their process. Delete upper interfaces first, because deleting a lower
  // interface also deletes them.
  const gone = observed.links
    .filter(({ isOurs, kind, name }) => isOurs && kind !== "tun" && !wantedNames.has(name))
    .sort((a, b) => Number(a.lower === undefined) - Number(b.lower === undefined));
  const lost = new Set([...recreated, ...gone.map((link) => link.name)]);
  // When an interface loses its last address, the kernel deletes its routes and its neighbour entries.
  const readdressed = desired.links.filter(
    (link) => surplusAddresses(link, linksByName.get(link.name), desired.addresses).length > 0,
  );
  const unrouted = new Set([...lost, ...readdressed.map(nameOf)]);
  const routes = observed.routes.filter((route) => route.link === undefined || !unrouted.has(route.link));
  const neighbours = observed.neighbours.filter((neighbour) => !unrouted.has(neighbour.link));
  const missingRoutes = routesWithout(desired.routes, routes, isSameRoute);
  const missingNeighbours = without(desired.neighbours, neighbours, neighbourKey);
  const ofLinks = desired.links.map((link) => ({
    link: link.name,
    ...linkChanges(link, recreated.has(link.name), linksByName.get(link.name), desired),
  }));
  const missing = (isWanted: (object: { readonly link?: string }) => boolean): KernelChange[] => [
    ...ofLinks.filter(isWanted).flatMap(({ rest }) => rest),
    ...missingNeighbours.filter(isWanted).map(addNeighbour),
    ...missingRoutes.filter(isWanted).map(addRoute),
  ];
  return {
    linkRemovals: [
      ...gone.map((link) => removeLink(link.name, "host")),
      ...desired.links
        .filter((link) => recreated.has(link.name) && linksByName.has(link.name))
        .map((link) => removeLink(link.name, link.owner)),
    ],
    creations: [
      ...ofLinks.flatMap(({ creations }) => creations),
      // Try to create these interfaces although their names are taken. The kernel refuses, so the report names the
      // conflict.
      ...taken.flatMap((link) => creation(link).map((line) => ({ line, owner: link.owner }))),
    ],
    foundations: [...missing(isFoundation), ...without(desired.rules, observed.rules, ruleKey).map(addRule)],
    additions: missing((object) => !isFoundation(object)),
    limits: limitChanges(desired, observed, lost),
    removals: [
      ...without(observed.rules, desired.rules, ruleKey).map((rule) => ruleChange("delete", rule, "host")),
      // Skip a route that a desired route has already replaced.
      ...routesWithout(routes, desired.routes, isSamePlace).map(deleteRoute),
    ],
  };
}

/**
 * Whether the interface with this name belongs to another program. If Arctic's own interface has lost its alias, its
 * addresses identify it.
 */
function isForeign(link: DesiredLink, found: HostLink | undefined, { addresses }: DesiredObjects): boolean {
  if (found === undefined || found.isOurs) return false;
  if (link.kind !== "given") return found.mac !== link.mac;
  const hasOurAddress = addresses.some(
    (ours) => ours.link === link.name && found.addresses.some(({ cidr }) => cidr === ours.cidr),
  );
  return !hasOurAddress && !mayBeOurs(found);
}

function withoutLinks(desired: DesiredObjects, names: ReadonlySet<string>): DesiredObjects {
  if (names.size === 0) return desired;
  const isElsewhere = ({ link = "" }: { readonly link?: string }): boolean => !names.has(link);
  return {
    ...desired,
    links: desired.links.filter(({ name }) => !names.has(name)),
    neighbours: desired.neighbours.filter(isElsewhere),
    routes: desired.routes.filter(isElsewhere),
  };
}

/** Returns the items whose key does not occur in `others`. */
function without<A, B>(items: readonly A[], others: readonly B[], keyOf: (item: NoInfer<A | B>) => string): A[] {
  const keys = new Set(others.map(keyOf));
  return items.filter((item) => !keys.has(keyOf(item)));
}

const removeLink = (link: string, owner: string): LinkRemoval => ({ line: `link delete dev ${link}`, link, owner });

const isFoundation = ({ link }: { readonly link?: string }): boolean =>
  link === undefined || link === "lo" || link === VETH.host.name;

const nameOf = (link: { readonly name: string }): string => link.name;

function mustRecreate(desired: DesiredLink, found: HostLink | undefined): boolean {
  if (desired.kind === "given") return false;
  if (found === undefined || found.kind !== desired.kind || found.mac !== desired.mac) return true;
  if (desired.kind === "veth") return false;
  if (found.lower !== desired.lower) return true;
  if (desired.kind === "macvlan") return false;
  const { vxlan } = found;
  return (
    vxlan?.vni !== desired.vni ||
    vxlan.local !== desired.local ||
    vxlan.remote !== desired.remote ||
    vxlan.port !== VXLAN_PORT
  );
}

function linkChanges(
  link: DesiredLink,
  isNew: boolean,
  found: HostLink | undefined,
  { addresses }: DesiredObjects,
): { readonly creations: KernelChange[]; readonly rest: KernelChange[] } {
  const { name, owner } = link;
  if (link.kind === "given" && found === undefined) return { creations: [], rest: [] };
  const kept = isNew ? undefined : found;
  // Disable automatic addresses, except for an interface on the LAN, which needs a link-local address.
  const isOnLan = link.kind === "macvlan" && link.lower !== VETH.inner.name;
  const creations = [
    ...(isNew ? creation(link) : []),
    ...(kept?.alias === link.alias ? [] : [`link set dev ${name} alias ${link.alias}`]),
    ...(kept?.alias === link.alias || isOnLan ? [] : [`link set dev ${name} addrgenmode none`]),
  ];
  const rest = [
    ...(!isNew && "mtu" in link && kept?.mtu !== link.mtu ? [`link set dev ${name} mtu ${link.mtu}`] : []),
    ...surplusAddresses(link, kept, addresses),
    ...missingAddresses(link, kept, addresses),
    ...(kept?.isUp === true ? [] : [`link set dev ${name} up`]),
  ];
  const owned = (line: string): KernelChange => ({ line, owner });
  return { creations: creations.map(owned), rest: rest.map(owned) };
}

function creation(link: DesiredLink): string[] {
  switch (link.kind) {
    case "given":
      return [];
    case "veth": {
      const { name, mac, namespace } = link.peer;
      const where = namespace === undefined ? "" : ` netns ${namespace}`;
      return [`link add name ${link.name} address ${link.mac} type veth peer name ${name} address ${mac}${where}`];
    }
    case "macvlan":
      return [`link add name ${link.name} link ${link.lower} address ${link.mac} type macvlan mode bridge`];
    case "vxlan":
      return [
        `link add name ${link.name} mtu ${link.mtu} address ${link.mac} type vxlan id ${link.vni} local ${link.local} remote ${link.remote} dstport ${VXLAN_PORT} nolearning dev ${link.lower}`,
      ];
  }
}

function missingAddresses(
  link: DesiredLink,
  kept: HostLink | undefined,
  addresses: DesiredObjects["addresses"],
): string[] {
  return addresses
    .filter((address) => address.link === link.name && !kept?.addresses.some((own) => own.cidr === address.cidr))
    .map(({ cidr, metric, hasNoRoute }) => {
      // No other host sees the addresses of a `given` interface, so duplicate address detection is unnecessary.
      const options = [
        ...(metric === undefined ? [] : [`metric ${metric}`]),
        ...(hasNoRoute ? ["noprefixroute"] : []),
        ...(link.kind === "given" && cidr.includes(":") ? ["nodad"] : []),
        // Link scope keeps programs from choosing the address as their source.
        ...(cidr.startsWith("169.254.") ? ["scope link"] : []),
      ];
      return [`address add ${cidr} dev ${link.name}`, ...options].join(" ");
    });
}

function surplusAddresses(
  link: DesiredLink,
  kept: HostLink | undefined,
  addresses: DesiredObjects["addresses"],
): string[] {
  const wanted = new Set(addresses.filter((address) => address.link === link.name).map((address) => address.cidr));
  return (kept?.addresses ?? [])
    .filter((own) => !wanted.has(own.cidr) && !own.isAutomatic && !own.cidr.startsWith("fe80:"))
    .map((own) => `address delete ${own.cidr} dev ${link.name}`);
}

const neighbourKey = ({ link, address, mac }: ObservedNeighbour): string => `${link} ${address} ${mac}`;

function addNeighbour({ link, address, mac, owner }: DesiredNeighbour): KernelChange {
  return { line: `neighbour replace ${address} lladdr ${mac} dev ${link} nud permanent`, owner };
}

/** The kernel's default metrics. */
const DEFAULT_METRIC = { 4: 0, 6: 1024 } as const;

type Route = DesiredRoute | ObservedRoute;

/** Like {@link without}. A plan has thousands of routes, and a text key for each would take most of the comparison's time. */
function routesWithout<R extends Route>(
  routes: readonly R[],
  others: readonly Route[],
  isSame: (one: Route, other: Route) => boolean,
): R[] {
  const byTable = new Map(
    [...Map.groupBy(others, tableOf)].map(([table, own]) => [
      table,
      Map.groupBy(own, ({ destination }) => destination),
    ]),
  );
  return routes.filter((route) => {
    const near = byTable.get(tableOf(route))?.get(route.destination) ?? [];
    return !near.some((other) => isSame(route, other));
  });
}

const tableOf = ({ table = "main" }: Route): string => String(table);
const metricOf = ({ family, metric = DEFAULT_METRIC[family] }: Route): number => metric;
/** The kernel reports `lo` for unreachable IPv6 routes. */
const linkOf = ({ type, link }: Route): string | undefined =>
  type === "unreachable" || type === "throw" ? undefined : link;

/** This function and `isSameRoute` compare routes that have the same table and destination. */
const isSamePlace = (one: Route, other: Route): boolean =>
  one.family === other.family && metricOf(one) === metricOf(other);
const isSameRoute = (one: Route, other: Route): boolean =>
  isSamePlace(one, other) &&
  one.type === other.type &&
  one.gateway === other.gateway &&
  one.mtu === other.mtu &&
  linkOf(one) === linkOf(other);

function addRoute(route: DesiredRoute): KernelChange {
  const { type, destination, gateway, link, metric, mtu, table, owner } = route;
  const line = [
    "route replace",
    ...(type === "unicast" ? [] : [type]),
    destination,
    ...(gateway === undefined ? [] : [`via ${gateway}`]),
    ...(link === undefined ? [] : [`dev ${link}`]),
    ...(gateway === undefined ? [] : ["onlink"]),
    ...(metric === undefined ? [] : [`metric ${metric}`]),
    // IPv6 applies a route's MTU to forwarded packets only if it is locked.
    ...(mtu === undefined ? [] : [`mtu lock ${mtu}`]),
    ...(table === undefined ? [] : [`table ${table}`]),
    `proto ${ROUTE_PROTOCOL}`,
  ].join(" ");
  return { line, family: route.family, owner };
}

function deleteRoute(route: ObservedRoute): KernelChange {
  const { type, destination, gateway, metric, table } = route;
  const link = linkOf(route);
  const line = [
    "route delete",
    ...(type === "unicast" ? [] : [type]),
    destination,
    ...(gateway === undefined ? [] : [`via ${gateway}`]),
    ...(link === undefined ? [] : [`dev ${link}`]),
    ...(metric === 0 ? [] : [`metric ${metric}`]),
    `table ${table}`,
    `proto ${ROUTE_PROTOCOL}`,
  ].join(" ");
  return { line, family: route.family, owner: "host" };
}

/** Returns a key that is equal for rules with the same `ip` line, and much cheaper to compute than that line. */
function ruleKey(rule: ObservedRule): string {
  const { family, priority, action, source, destination, inLink, outLink, sport, dport, protocol, mark, mask } = rule;
  const marked = mark === undefined || mask === undefined ? "" : `${mark}/${mask}`;
  return `${family} ${priority} ${action} ${source} ${destination} ${inLink} ${outLink} ${sport} ${dport} ${protocol} ${rule.isInVrf === true} ${marked}`;
}

const addRule = (rule: DesiredRule): KernelChange => ruleChange("add", rule, rule.owner);

function ruleChange(verb: "add" | "delete", rule: ObservedRule, owner: string): KernelChange {
  const { family, priority, action, mark, mask } = rule;
  const fields = {
    from: rule.source,
    to: rule.destination,
    iif: rule.inLink,
    oif: rule.outLink,
    sport: rule.sport,
    dport: rule.dport,
  };
  const match = [
    ...Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [`${name} ${value}`])),
    ...(rule.protocol === undefined
      ? []
      : [`ipproto ${{ tcp: 6, udp: 17, icmp: family === 4 ? 1 : 58 }[rule.protocol]}`]),
    ...(rule.isInVrf === true ? ["l3mdev"] : []),
    ...(mark === undefined || mask === undefined ? [] : [markMatch(mark, mask)]),
  ];
  const line = [`rule ${verb}`, ...match, `${action} priority ${priority} protocol ${ROUTE_PROTOCOL}`].join(" ");
  return { line, family, owner };
}

const markMatch = (mark: number, mask: number): string => `fwmark 0x${mark.toString(16)}/0x${mask.toString(16)}`;

const MIN_BURST_BYTES = 15_000;
const MIN_QUEUE_BYTES = 3_000;
/** `tc` prints rounded rates. */
const ROUNDING = 0.002;

/**
 * Bandwidth limits for everything except TCP: one HTB class per service on the VXLAN device, selected by
 * `meta priority`. Interfaces in `lost` are being recreated and have no qdiscs yet.
 */
function limitChanges(desired: DesiredObjects, observed: ObservedKernel, lost: ReadonlySet<string>): KernelChange[] {
  const shaped = new Set(observed.links.filter(({ qdisc }) => qdisc === "htb").map(nameOf));
  return desired.links
    .filter((link) => link.kind === "vxlan")
    .flatMap(({ name, owner }) => {
      const wanted = desired.limits.filter((limit) => limit.link === name);
      const isKept = !lost.has(name) && shaped.has(name);
      const existing = isKept ? observed.limits.filter((limit) => limit.link === name) : [];
      if (wanted.length === 0) return isKept ? [{ line: `qdisc delete dev ${name} root`, owner }] : [];
      return [
        ...(isKept ? [] : [{ line: `qdisc replace dev ${name} root handle 1: htb default 0`, owner }]),
        ...wanted.filter((limit) => !existing.some((found) => isSameLimit(limit, found))).flatMap(classChanges),
        ...existing
          .filter((found) => !wanted.some((limit) => limit.serviceIndex === found.serviceIndex))
          .map((found) => ({ line: `class delete dev ${name} classid ${classId(found.serviceIndex)}`, owner })),
      ];
    });
}

/**
 * Sets a class's rate and the size of its queue. The queue is a token bucket filter that never throttles. Unlike a
 * FIFO, it splits a GSO batch of datagrams that does not fit as a whole.
 */
export function classChanges({ link, serviceIndex, bitsPerSecond, owner }: DesiredLimit): KernelChange[] {
  const burst = Math.max(MIN_BURST_BYTES, Math.round((bitsPerSecond / 8) * CHANGES_TIMING.burstS));
  const queue = Math.max(MIN_QUEUE_BYTES, Math.round((bitsPerSecond / 8) * CHANGES_TIMING.queueS));
  const id = classId(serviceIndex);
  return [
    `class replace dev ${link} parent 1: classid ${id} htb rate ${bitsPerSecond}bit burst ${burst}b cburst ${burst}b quantum 15140`,
    `qdisc replace dev ${link} parent ${id} tbf rate 1tbit burst ${Math.round(queue / 2)}b limit ${queue}b`,
  ].map((line) => ({ line, owner }));
}

function isSameLimit(limit: DesiredLimit, found: ObservedLimit): boolean {
  const isRateSame = Math.abs(limit.bitsPerSecond - found.bitsPerSecond) <= limit.bitsPerSecond * ROUNDING;
  return limit.serviceIndex === found.serviceIndex && isRateSame && found.hasQueue;
}
