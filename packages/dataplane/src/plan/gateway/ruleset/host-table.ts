import { contains } from "@arctic/core/match";
import type { SiteReport } from "../../contract/gateway-report.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import type { HostConfig, HostInfo } from "../../desired/host-info.ts";
import { devicePortOf } from "../../desired/host-info.ts";
import type { Ruleset } from "../../desired/ruleset.ts";
import { joinedParts, type TableParts } from "../../nftables/nft.ts";
import { IS_FIRST } from "../../nftables/nft-objects.ts";
import { TAKE_OPEN_CONNECTIONS } from "../../nftables/pegasus-chains.ts";
import { replacedUdpTimeout, udpTimeoutParts } from "../../nftables/udp-timeouts.ts";
import type { Captures } from "../routing/captures.ts";
import type { LanRouter } from "../routing/lan-routers.ts";
import type { ResolverAddresses } from "../routing/resolver-addresses.ts";
import { lookupsFrom } from "../routing/route-lookups.ts";
import { DEVICE_GUARD, deviceParts } from "./devices.ts";
import { errorSourceChains, masqueradedTooBigStep } from "./error-sources.ts";
import { type ForwardChecks, forwardCheckParts } from "./forward-checks.ts";
import { containersOf, guestParts } from "./guests.ts";
import { internetIpv6Parts } from "./internet-ipv6.ts";
import { lanRouterParts, type RoutedLan } from "./lan-routers.ts";
import { deviceTunnelSteps, leakGuard, OUTDATED_FLOW_STEPS } from "./leak-guard.ts";
import { lanMasqueradeStep, ownAddresses, ownNetworkParts } from "./own-networks.ts";
import { refusedDatagramParts } from "./refused-datagrams.ts";
import { RESOLVER_GUARD, resolverParts } from "./resolver.ts";
import { keptReturnPath, RETURN_PATH, SERVICE_OWN_RETURN } from "./return-path.ts";
import { hostClientStep, replyGuard, untrackedReturnParts } from "./service-replies.ts";
import { NOT_OURS, notRouted, type ShortCuts, shortCutsOf } from "./short-cuts.ts";
import { KEPT_STAGES, STAGES, type Stage, step, withStages } from "./stages.ts";
import { stunSteps, tunnelFragmentParts } from "./tunnel-port.ts";
import { ANSWER_GUARD, UDP_ANSWERS } from "./udp-answers.ts";
import { vethTrafficParts } from "./veth-traffic.ts";

/**
 * Assembles the host's nftables tables from the steps of each feature, in the order that stages.ts defines. The tables
 * accept nothing that the host's firewall drops, and they drop packets that would leave for another site unencrypted.
 * All functions are pure.
 */

export interface HostRuleset extends Omit<ForwardChecks, "routes"> {
  readonly table: RouteTable;
  readonly site: SiteReport;
  /** The contents of the inner namespace's table. */
  readonly inner: Ruleset;
  readonly captures: Captures;
  readonly hasExits: boolean;
  readonly routers: readonly LanRouter[];
  readonly routedLans: readonly RoutedLan[];
  readonly resolver: ResolverAddresses | undefined;
  readonly hostInfo: HostInfo;
  readonly config: HostConfig;
}

/** The table of a host that carries or refuses traffic. */
export function hostTable(ruleset: HostRuleset): TableParts {
  const { table, site, inner, captures, hasExits, hasDevices, hostInfo, config } = ruleset;
  const { links, routes } = hostInfo;
  const { exitPolicy } = inner;
  const lookups = lookupsFrom(captures.routes);
  const portForwards = inner.access?.portForwards ?? [];
  const devicePort = hasDevices ? (devicePortOf(table, config) ?? 0) : undefined;
  const devices = hasDevices ? { ownAddress: ownAddresses(table, links, 4)[0] } : undefined;
  const containers = containersOf(table, captures, links);
  const parts: TableParts[] = [
    { sets: lookups.map(({ set }) => set), chains: leakGuard(lookups, captures, hasDevices, config) },
    { sets: [], chains: [...OUTDATED_FLOW_STEPS, ...replyGuard(table, routes), ...deviceTunnelSteps(captures)] },
    RETURN_PATH,
    { sets: [], chains: hostClientStep(table, captures) },
    lanRouterParts(ruleset.routers, ruleset.routedLans, hostInfo),
    vethTrafficParts(captures, lookups, ruleset.serviceLinks),
    forwardCheckParts({ ...ruleset, routes }),
    { sets: [], chains: errorSourceChains({ captures, devices, logGroup: config.errorLogGroup }) },
    { sets: [], chains: stunSteps(config) },
    tunnelFragmentParts(config),
    ownNetworkParts({ table, captures, links, portForwards, exitPolicy, devicePort }),
    guestParts(table, captures, links, containers),
  ];
  if (inner.masqueraded.length > 0 && config.errorLogGroup !== undefined)
    parts.push({ sets: [], chains: [masqueradedTooBigStep(config.errorLogGroup)] });
  if (table.serviceExits.length > 0) parts.push(SERVICE_OWN_RETURN);
  if (hasExits) parts.push(UDP_ANSWERS, untrackedReturnParts(table.serviceExits, routes, captures));
  if (inner.masqueraded.length > 0 || hasDevices) parts.push({ sets: [], chains: [lanMasqueradeStep(site)] });
  if (config.hasInnerNamespace) parts.push(refusedDatagramParts(table, config.hostDenialLogGroup));
  const udpTimeout = replacedUdpTimeout(hasExits, hostInfo, config);
  if (udpTimeout !== undefined && config.hasCtTimeouts === true) parts.push(udpTimeoutStep(udpTimeout));
  if (hasDevices) parts.push(deviceParts({ table, site, links, containers, config }));
  if (hasDevices && table.access?.devices?.is_shared) parts.push(sharedAddressParts(devicePort));
  if (ruleset.resolver !== undefined) parts.push(resolverParts(ruleset.resolver, hasDevices, containers));
  if (config.hasInnerNamespace && hostInfo.hasWorkersInHostNamespace) parts.push(DRAINING);
  parts.push(...[internetIpv6Parts(table, hostInfo) ?? []].flat());
  return staged(STAGES, parts, shortCutsOf(links, config.tunnelPort));
}

/** The table of a relay that carries no traffic of its own. */
export const relayTable = (config: HostConfig): TableParts => staged(STAGES, [{ sets: [], chains: stunSteps(config) }]);

/**
 * The table that survives a firewall reload. Undefined if the host has no exits, no devices, no resolver and no
 * clients that a rule sends to the internet.
 *
 * Only services get the answer guard, which drops answers for two minutes after a request, even if the plan changes
 * meanwhile. Rules do not need it, because the host captures all packets to their clients.
 */
export function keptTable(table: RouteTable, captures: Captures, hostInfo: HostInfo): TableParts | undefined {
  // The routes alone lead to the clients of rules, except where one of the host's own routes takes precedence.
  const rivals = captures.hostRoutes.filter(({ network }) => captures.foreign.some((one) => contains(one, network)));
  const parts = [
    ...(needsReturnPath(table) ? [keptReturnPath(table.serviceExits.length + rivals.length > 0)] : []),
    ...(table.serviceExits.length > 0 ? [ANSWER_GUARD] : []),
    ...(table.access?.devices === undefined ? [] : [DEVICE_GUARD]),
    ...(table.hasResolver ? [RESOLVER_GUARD] : []),
    ...[internetIpv6Parts(table, hostInfo) ?? []].flat(),
  ];
  const { forward = [] } = notRouted(hostInfo.links);
  return parts.length === 0 ? undefined : staged(KEPT_STAGES, parts, { not_routed: { forward }, not_ours: NOT_OURS });
}

/** Whether requests come out of the veth: requests of exits, or requests from devices to mapped addresses. */
export const needsReturnPath = (table: RouteTable): boolean =>
  table.legsBy("exit").length > 0 || table.mappedForDevices.length > 0;

function udpTimeoutStep(usualSeconds: number): TableParts {
  const { sets, rules } = udpTimeoutParts(usualSeconds);
  return { sets, chains: [step("udp_timeout", rules, `${IS_FIRST} meta l4proto udp iif != 0`)] };
}

/** Keeps the open connections of former workers that run in the host's namespace. */
const DRAINING: TableParts = { sets: [], chains: [step("former_workers", [TAKE_OPEN_CONNECTIONS])] };

/**
 * Lets WireGuard answer a device only from the address that the device dialled. When a shared address leaves this host,
 * WireGuard sends from the host's own address. The device would roam to that address and never fail over again.
 */
function sharedAddressParts(devicePort = 0): TableParts {
  return { sets: [], chains: [step("device_shared_address", [`udp sport ${devicePort} ct direction original drop`])] };
}

function staged(stages: readonly Stage[], parts: readonly TableParts[], shortCuts: ShortCuts = {}): TableParts {
  const { sets, chains } = joinedParts(parts);
  return { sets, chains: withStages(stages, chains, shortCuts) };
}
