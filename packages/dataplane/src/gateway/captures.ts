import { type Cidr, formatCidr, Prefixes, parseAddress, parseCidr } from "../addresses/cidr.ts";
import { rankRoutes } from "../contract/match.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { LINE_PROBE_PORT, STUN_PORT } from "../planning/allocation.ts";
import type { HostConfig, HostInfo, HostRoute } from "../planning/host-info.ts";
import { connectedNetworksOf } from "../planning/host-links.ts";

/**
 * Which of the host's packets belong to its services. The host needs to know only that; the inner namespace chooses the
 * service. Routing rules and the nftables table are both built from this.
 */
export interface Captures {
  readonly routes: readonly CapturedRoute[];
  /** Routes of the host that lie inside a captured destination. They win against shorter prefixes. */
  readonly hostRoutes: readonly RivalRoute[];
  /** Endpoints of the cluster that a captured destination contains. They keep their ordinary routes. */
  readonly exempt: readonly ExemptEndpoint[];
  /** The ports from which this host's agent and data plane send to peers. */
  readonly ownPorts: readonly number[];
}

export interface CapturedRoute {
  /** Undefined for all sources. */
  readonly source: Cidr | undefined;
  /** Its prefix length is 0 for all destinations. */
  readonly destination: Cidr;
}

export interface RivalRoute extends HostRoute {
  /** A network that the host is connected to also wins against a service's route of the same length. */
  readonly isConnected: boolean;
}

export interface ExemptEndpoint {
  readonly family: 4 | 6;
  readonly address: string;
  readonly port: number;
  /** Whether only the host's own packets are exempt, because no handshake has proven the endpoint. */
  readonly isOwnOnly: boolean;
}

/** Pure. */
export function capturesFrom(plan: NetworkPlan, hostInfo: HostInfo, config: HostConfig): Captures {
  const entries = plan.services.filter(({ role, is_filtered }) => role === "entry" && is_filtered !== true);
  const ofAccess = plan.access?.captured.map((route) => ({ route_id: 1, priority: 0, ...route })) ?? [];
  const ranked = rankRoutes([...entries, { routes: ofAccess }].map(({ routes }) => ({ serviceId: "", routes })));
  const all = ranked.map(({ family, source, destination = everything(family) }) => ({
    source: source?.prefix === 0 ? undefined : source,
    destination,
  }));
  const routes = [...new Map(all.map((route) => [routeKey(route), route])).values()];
  const destinations = new Prefixes(routes.map(({ destination }) => destination));
  const connected = new Set(connectedNetworksOf(hostInfo.links).map(({ network }) => formatCidr(network)));
  return {
    routes,
    hostRoutes: hostInfo.routes
      .filter(({ network }) => network.prefix > 0 && destinations.longestAround(network) !== undefined)
      .map((route) => ({ ...route, isConnected: connected.has(formatCidr(route.network)) })),
    exempt: exemptEndpoints(plan, destinations),
    ownPorts: [...new Set([...plan.agent_ports, config.pegasusPort, config.tunnelPort, STUN_PORT, LINE_PROBE_PORT])],
  };
}

export const everything = (family: 4 | 6): Cidr => ({ family, network: 0n, prefix: 0 });

/** The destinations of a service's routes. A route without one leads to all addresses of its family. */
export function destinationsOf({ routes }: Pick<NetworkPlan["services"][number], "routes">): Cidr[] {
  return routes.flatMap(
    ({ source_cidr = "", dest_cidr }) =>
      (dest_cidr === undefined ? everything(source_cidr.includes(":") ? 6 : 4) : parseCidr(dest_cidr)) ?? [],
  );
}

const routeKey = ({ source, destination }: CapturedRoute): string =>
  `${source && formatCidr(source)} ${formatCidr(destination)}`;

function exemptEndpoints(plan: NetworkPlan, destinations: Prefixes): ExemptEndpoint[] {
  const announced = plan.peers.flatMap(({ addresses, pegasus, tunnel, agent_endpoints = [] }) => {
    const agentPorts = [...plan.agent_ports, ...agent_endpoints.map(({ port }) => port)];
    const ports = [...agentPorts, pegasus?.port, tunnel?.port].filter((port) => port !== undefined);
    return addresses.flatMap((address) => ports.map((port) => ({ address, port, isOwnOnly: true })));
  });
  const proven = plan.cluster_endpoints.map((endpoint) => ({ ...endpoint, isOwnOnly: false }));
  const captured = [...announced, ...proven].flatMap(({ address: text, port, isOwnOnly }): ExemptEndpoint[] => {
    const address = parseAddress(text);
    if (address === undefined) return [];
    const { family, value } = address;
    const single = { family, network: value, prefix: family === 4 ? 32 : 128 };
    const around = destinations.longestAround(single);
    // The host's own packets never take a route to all addresses.
    if (around === undefined || (isOwnOnly && around.prefix === 0)) return [];
    return [{ family, address: formatCidr(single).split("/")[0] ?? "", port, isOwnOnly }];
  });
  return [...new Map(captured.map((one) => [`${one.address} ${one.port}`, one])).values()];
}
