import { type Fault, faultText } from "@arctic/core/faults";
import { type Cidr, formatCidr, isInCidr, parseAddress } from "../../base/addresses/cidr.ts";
import type { DesiredSysctl } from "../../base/linux/sysctl.ts";
import type { NetworkFaultCode, SiteReport } from "../contract/gateway-report.ts";
import { hostFactsOf } from "../contract/host-facts.ts";
import { hasTraffic } from "../contract/legs.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { DNS_PROXY_PORT, RESOLVER_PORT, RESTRICTED_PORT } from "../contract/resolver.ts";
import type { RouteTable } from "../contract/route-table.ts";
import { type DesiredAddress, type DesiredKernel, type DesiredObjects, merged } from "../desired/desired.ts";
import { desiredFromPlan, tproxyParts } from "../desired/desired-from-plan.ts";
import { destinationsOf, exitNetworksFrom, expectedRoutesOf, lossesOf } from "../desired/exit-networks.ts";
import { disableIpv6Path, familiesOf, type HostConfig, type HostInfo, type HostRoute } from "../desired/host-info.ts";
import { connectedNetworksOf } from "../desired/host-links.ts";
import { usesDhcp } from "../desired/macvlan.ts";
import {
  ALIAS_PREFIX,
  CONNTRACK_ACCOUNTING,
  CONNTRACK_EVENTS,
  DEVICE_LINK,
  RESERVED_PORTS,
  TCP_MIGRATION,
  TCP_MTU_PROBING,
  UDP_TIMEOUT,
} from "../desired/names.ts";
import { innerEnd, innerSysctls, UDP_TIMEOUT_S, VETH } from "../desired/veth.ts";
import { type Counts, joinedParts, type TableParts, tableParts } from "../nftables/nft.ts";
import { familyOf } from "../nftables/nft-objects.ts";
import { replacedUdpTimeout } from "../nftables/udp-timeouts.ts";
import { allowedTable } from "./allowed-rules.ts";
import { outdatedFlows } from "./outdated-flows.ts";
import { type Captures, capturesFrom } from "./routing/captures.ts";
import { deviceObjects, withDeviceRoutes } from "./routing/devices.ts";
import { forwardingFrom } from "./routing/forwarding.ts";
import { hostRouting } from "./routing/host-routing.ts";
import { lanRoutersOf } from "./routing/lan-routers.ts";
import { withReservedPorts } from "./routing/reserved-ports.ts";
import { type ResolverAddresses, resolverAddresses } from "./routing/resolver-addresses.ts";
import { hostTable, keptTable, needsReturnPath, relayTable } from "./ruleset/host-table.ts";
import { type RoutedLan, routedLansOf } from "./ruleset/lan-routers.ts";
import { uplinkRouting } from "./uplink-routing.ts";

/** The complete kernel state for a plan, in the host's namespace and in the inner namespace. */
export interface DesiredState extends Pick<DesiredKernel, "tunnel" | "limits" | "markByService" | "faults"> {
  readonly host: DesiredNamespace;
  /** Undefined if the inner part runs in the host's namespace. `host` then contains it. */
  readonly inner: DesiredNamespace | undefined;
  /**
   * The table that survives a flush. Present if open connections depend on the return path into the veth, or if there
   * are devices.
   */
  readonly returnPath: TableParts | undefined;
  /** The networks that Arctic delivers packets into. The caller stores them for the next run. */
  readonly exitNetworks: readonly string[];
  /** The routes into those networks. The caller passes them to the next run. */
  readonly expectedRoutes: readonly HostRoute[];
  readonly routes: RouteTable;
  readonly site: SiteReport;
  /** The LANs whose servers need a route back to this host in their router. */
  readonly routedLans: readonly RoutedLan[];
  /** Undefined if the plan has no resolver. */
  readonly resolver: ResolverAddresses | undefined;
  /** Why this host cannot serve a network, by the network's real address range. */
  readonly networkFaults: ReadonlyMap<string, Fault<NetworkFaultCode>>;
  /** Builds the tests that identify the conntrack entries that this state makes outdated. */
  readonly outdatedFlows: () => ReturnType<typeof outdatedFlows>;
  readonly interfaces: DesiredKernel["interfaces"]["made"];
}

export interface DesiredNamespace extends DesiredObjects {
  /** Builds the nftables table, whose counters start with `counts`. Undefined if there is none. */
  readonly table: ((counts?: Counts) => TableParts) | undefined;
}

/**
 * The kernel applies a loose reverse path filter only to an interface that has an address. This address does not appear
 * in any packet.
 */
const UNUSED_CIDR = "169.254.77.2/32";

/** Computes the desired state. Pure. A requirement that cannot be met becomes a fault of the service. */
export function desiredState(plan: NetworkPlan, found: HostInfo, config: HostConfig): DesiredState {
  const state = unrestrictedState(plan, found, config);
  const allowed = ({ table, ...objects }: DesiredNamespace): DesiredNamespace => ({
    ...objects,
    table: table && ((counts) => allowedTable(table(counts), config)),
  });
  return {
    ...state,
    host: allowed(state.host),
    inner: state.inner && allowed(state.inner),
    returnPath: state.returnPath && allowedTable(state.returnPath, config),
  };
}

/** The desired state for a kernel that allows every rule. */
function unrestrictedState(plan: NetworkPlan, found: HostInfo, config: HostConfig): DesiredState {
  const hostInfo = withDeviceRoutes(plan, found, config);
  const kernel = desiredFromPlan(plan, hostInfo, config);
  const routes = kernel.table;
  const networks = exitNetworksFrom(routes, hostInfo);
  const losses = lossesOf(routes, networks, hostInfo, config);
  const reported = [...losses.ofNetworks].map(([cidr, found]) => ({
    cidr,
    code: found.code,
    facts: found.facts,
    reason: faultText(found),
  }));
  const site = { ...kernel.site, faults: reported };
  const captures = capturesFrom(plan, routes, hostInfo, config);
  // A lost route outdates no flow. The ruleset holds the flow's packets back until the route returns.
  const lasting = reported.filter(({ code }) => code !== "no_route");
  const facts = hostFactsOf({ ...site, faults: lasting, exit_policy: config.exitPolicy });
  const resolver = plan.resolver && resolverAddresses(routes, hostInfo, plan.resolver, config.dnsLans);
  const routers = lanRoutersOf(routes, hostInfo);
  const shared = {
    resolver,
    routedLans: routedLansOf(routes, routers),
    tunnel: kernel.tunnel,
    limits: kernel.limits,
    markByService: kernel.markByService,
    faults: [...kernel.faults, ...losses.ofLegs],
    routes,
    site,
    networkFaults: losses.ofNetworks,
    outdatedFlows: () =>
      outdatedFlows({
        ...config,
        ...hostInfo,
        ...kernel,
        host: facts,
        hostRoutes: hostInfo.routes,
        captures,
        resolver,
        hasGuard: hasTraffic(plan),
      }),
    returnPath: config.hasInnerNamespace ? keptTable(routes, captures, hostInfo) : undefined,
    // Do not store the routes to devices, because they come and go with the plan.
    exitNetworks: (hostInfo === found ? networks : exitNetworksFrom(routes, found)).map(formatCidr),
    expectedRoutes: expectedRoutesOf(networks, hostInfo),
    interfaces: kernel.interfaces.made,
  };
  const uplinks = uplinkRouting(plan, hostInfo);
  if (!hasTraffic(plan)) {
    const host = { ...merged(uplinks), table: plan.is_relay === true ? () => relayTable(config) : undefined };
    return { ...shared, host, inner: config.hasInnerNamespace ? { ...merged(), table: undefined } : undefined };
  }
  const { made: interfaces } = kernel.interfaces;
  const families = usedFamilies(plan, hostInfo);
  const tunnels = config.hasInnerNamespace
    ? []
    : kernel.links.filter(({ kind }) => kind === "vxlan").map(({ name }) => name);
  const serviceLinks = interfaces.map(({ link }) => link);
  const { sysctls, openedLinks } = forwardingFrom([VETH.host.name, ...serviceLinks, ...tunnels], families, hostInfo);
  const hasExits = config.hasInnerNamespace && needsReturnPath(routes);
  const hasDevices = plan.access?.devices !== undefined && config.hasInnerNamespace;
  const objects = merged(
    hostEnd([VETH.host.name, ...tunnels], families, hostInfo, config),
    hostRouting({
      captures,
      interfaces,
      openedLinks,
      hasExits,
      hasDevices,
      routers,
      hasHostRules: Boolean(routes.hostRules?.length),
      hostInfo,
      config,
      families,
    }),
    hasDevices ? deviceObjects(routes, hostInfo) : {},
    { addresses: ownAddressObjects(routes, hasDevices) },
    uplinks,
    kernel.interfaces,
    { sysctls: [...sysctls, ...hostSysctls(plan, captures, hostInfo, config)] },
  );
  const table = hostTable({
    table: routes,
    site,
    inner: kernel.ruleset,
    captures,
    serviceLinks,
    openedLinks,
    exitNetworks: losses.guarded,
    expectedRoutes: shared.expectedRoutes,
    lans: lansOf(plan, hostInfo),
    hasExits,
    hasDevices,
    routers,
    routedLans: shared.routedLans,
    resolver,
    hostInfo,
    config,
  });
  const innerTable = (counts?: Counts): TableParts => tableParts(kernel.ruleset, counts);
  if (!config.hasInnerNamespace) {
    const host = { ...merged(kernel, objects), table: (counts?: Counts) => joinedParts([table, innerTable(counts)]) };
    return { ...shared, host, inner: undefined };
  }
  const hostObjects = hostInfo.hasWorkersInHostNamespace ? merged(objects, tproxyParts(hostInfo, true)) : objects;
  const inside = merged(innerEnd(interfaces, hostInfo), kernel);
  return {
    ...shared,
    host: { ...hostObjects, table: () => table },
    inner: { ...merged({ sysctls: innerSysctls(inside.links, hostInfo) }, inside), table: innerTable },
  };
}

/**
 * Returns the connected networks of the interfaces that have no peer on them. A peer's own packets may come from a
 * connected network and continue into another service.
 */
function lansOf({ peers }: NetworkPlan, { links }: HostInfo): Cidr[] {
  const addresses = peers.flatMap((peer) => peer.addresses.flatMap((address) => parseAddress(address) ?? []));
  const connected = connectedNetworksOf(links);
  const uplinks = connected.filter(({ network }) => addresses.some((address) => isInCidr(network, address)));
  return connected.filter(({ link }) => !uplinks.some((one) => one.link === link)).map(({ network }) => network);
}

function usedFamilies({ services, access }: NetworkPlan, hostInfo: HostInfo): (4 | 6)[] {
  const used = new Set(
    services.flatMap((service) => [
      ...destinationsOf(service).map(({ family }) => family),
      ...(usesDhcp(service) || service.interface?.ipv4_cidr !== undefined ? [4] : []),
      ...(service.interface?.ipv6_cidr === undefined ? [] : [6]),
    ]),
  );
  for (const { dest_cidr } of access?.captured ?? []) used.add(familyOf(dest_cidr));
  if (access?.devices !== undefined || access?.own_addresses !== undefined) used.add(4);
  return familiesOf(hostInfo).filter((family) => used.has(family));
}

/** @param links the interfaces through which packets from other sites' clients and servers reach the host. */
function hostEnd(
  links: readonly string[],
  families: readonly (4 | 6)[],
  hostInfo: HostInfo,
  config: HostConfig,
): Partial<DesiredObjects> {
  const hasRpFilter = (hostInfo.baseSysctl("net/ipv4/conf/all/rp_filter") ?? "0") !== "0";
  const owner = "host";
  const { name, mac } = VETH.host;
  const setting = (path: string, value: string): DesiredSysctl => ({ path, value, isForeign: false, owner });
  const peer = { ...VETH.inner, namespace: config.namespacePath };
  return {
    links: [{ kind: "veth", name, mac, peer, alias: `${ALIAS_PREFIX}${owner}`, owner }],
    addresses: hasRpFilter ? links.map((link) => ({ link, cidr: UNUSED_CIDR, owner })) : [],
    sysctls: [
      setting(disableIpv6Path(name), families.includes(6) ? "0" : "1"),
      setting(`net/ipv4/conf/${name}/src_valid_mark`, "1"),
      // Accept local sources, because a remote gateway's ICMP error may come from an address that this host also has.
      // `own_source_forged` drops other such packets.
      ...links.map((link) => setting(`net/ipv4/conf/${link}/accept_local`, "1")),
      // The kernel uses the larger of the values for the interface and for `all`. 2 accepts any source that has a
      // route.
      ...links.map((link) => setting(`net/ipv4/conf/${link}/rp_filter`, hasRpFilter ? "2" : "0")),
    ],
  };
}

/**
 * The gateway's own addresses. The kernel prefers an address of the outgoing interface as a source, so both of Arctic's
 * interfaces have them. Towards devices they keep their prefix length, by which a resolver may recognise its neighbours.
 */
function ownAddressObjects({ access }: RouteTable, hasDevices: boolean): DesiredAddress[] {
  return (access?.own_addresses ?? []).flatMap((cidr) => [
    { link: VETH.host.name, cidr: cidr.replace(/\/.*/, "/32"), owner: "host" },
    ...(hasDevices ? [{ link: DEVICE_LINK, cidr, hasNoRoute: true, owner: "devices" }] : []),
  ]);
}

/** The host-wide sysctls. */
function hostSysctls(
  { services, resolver }: NetworkPlan,
  { ownPorts }: Captures,
  hostInfo: HostInfo,
  config: HostConfig,
): DesiredSysctl[] {
  // Links find the path MTU by probing (RFC 4821), because many networks filter the ICMP messages that would report it.
  const switches = [TCP_MTU_PROBING, CONNTRACK_EVENTS, ...(config.hasInnerNamespace ? [] : [TCP_MIGRATION])].filter(
    (path) => hostInfo.baseSysctl(path) === "0",
  );
  const hasExits = services.some(({ role }) => role === "exit");
  const isShort = replacedUdpTimeout(hasExits, hostInfo, config) !== undefined;
  const reservedPorts = withReservedPorts(hostInfo.baseSysctl(RESERVED_PORTS) ?? "", [
    ...ownPorts.map(({ port }) => port),
    ...(resolver === undefined ? [] : [RESOLVER_PORT, DNS_PROXY_PORT, RESTRICTED_PORT]),
  ]);
  const settings = [
    ...[...switches, ...CONNTRACK_ACCOUNTING].map((path) => ({ path, value: "1" })),
    ...(isShort ? [{ path: UDP_TIMEOUT, value: UDP_TIMEOUT_S }] : []),
    { path: RESERVED_PORTS, value: reservedPorts },
  ];
  return settings.map((setting) => ({ ...setting, isForeign: true, owner: "host" }));
}
