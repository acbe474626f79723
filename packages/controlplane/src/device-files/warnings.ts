/** Checks a device's file before it is issued. Pure. */
import type { FILE_WARNING_CODES, FileFinding } from "@arctic/client/schema";
import {
  contains,
  DEVICE_RESOLVER_ADDRESS,
  type Device,
  lansBehind,
  PROTOCOLS,
  type Traffic,
} from "@arctic/core/access";
import { type Cidr, type IpAddress, parseAddress } from "@arctic/core/cidr";
import {
  type DeviceGateway,
  endpointOf,
  type FileSource,
  type FreshFile,
  hostOf,
  hostRoutes,
  isPrivateHost,
} from "./fresh-file.ts";
import { cidrsFrom, cidrsText, firstOf, isPublic, publicPartOf, subtract, yieldsTo } from "./routes.ts";

/** Whether the gateways carry a connection that the rules allow. */
export type IsCarried = (traffic: Traffic) => boolean;

const DNS_PORT = 53;
const LOOPBACK = cidrsFrom(["127.0.0.0/8"]);

/** Returns what would go wrong with the file. The result holds for every device that shares the file. */
export function fileWarnings(source: FileSource, device: Device, file: FreshFile, isCarried: IsCarried): FileFinding[] {
  const resolvers = file.dns.flatMap((resolver) => {
    const [cause, detail] = resolverProblem(source, device, file, resolver, isCarried) ?? [];
    if (cause === undefined) return [];
    return warning(
      "resolver_unreachable",
      { resolver, cause },
      `the device cannot reach the resolver ${resolver}: ${detail}`,
    );
  });
  if (file.isFullTunnel && file.dns.length === 0)
    resolvers.push(
      warning(
        "resolver_missing",
        {},
        "this full tunnel has no resolver, and it may cut off the local network's resolver. Specify one with --dns.",
      ),
    );
  return [...endpointWarnings(source, file), ...routeWarnings(file), ...resolvers];
}

function warning(code: (typeof FILE_WARNING_CODES)[number], facts: FileFinding["facts"], message: string): FileFinding {
  return { code, facts, message };
}

function endpointWarnings(source: FileSource, { endpoint, gateway, isEndpointAnnounced }: FreshFile): FileFinding[] {
  const warnings: FileFinding[] = [];
  if (isPrivateHost(hostOf(endpoint)))
    warnings.push(
      warning(
        "endpoint_private",
        { endpoint },
        `the endpoint ${endpoint} is private, so a device on the internet cannot reach it. Give the public address or name with --endpoint.`,
      ),
    );
  if (gateway.hasFailover && isEndpointAnnounced)
    warnings.push(
      warning(
        "endpoint_of_one_gateway",
        { endpoint, gateway: gateway.name },
        `the endpoint ${endpoint} is the one that ${gateway.name} announces, so the device may not fail over. Give the address that the gateways share with --endpoint.`,
      ),
    );
  const rival = gatewaysAt(source, endpoint).find(({ publicKey }) => publicKey !== gateway.publicKey);
  if (rival !== undefined)
    warnings.push(
      warning(
        "endpoint_shared",
        { endpoint, gateway: rival.name },
        `devices of ${rival.name} also use the endpoint ${endpoint}, but only one gateway can answer there. Give each gateway's devices their own endpoint with --endpoint.`,
      ),
    );
  return warnings;
}

const gatewaysByEndpointBySource = new WeakMap<FileSource, Map<string, Set<DeviceGateway>>>();

/** Returns the gateways whose devices use the endpoint. */
function gatewaysAt(source: FileSource, endpoint: string): DeviceGateway[] {
  const byEndpoint = gatewaysByEndpointBySource.get(source) ?? gatewaysByEndpoint(source);
  gatewaysByEndpointBySource.set(source, byEndpoint);
  return [...(byEndpoint.get(endpoint) ?? [])];
}

function gatewaysByEndpoint({ devices, defaults, gatewayOf }: FileSource): Map<string, Set<DeviceGateway>> {
  const byEndpoint = new Map<string, Set<DeviceGateway>>();
  for (const device of devices) {
    const gateway = gatewayOf(device.peer_id);
    if (gateway === undefined) continue;
    const endpoint = endpointOf(device, defaults, gateway);
    byEndpoint.set(endpoint, (byEndpoint.get(endpoint) ?? new Set()).add(gateway));
  }
  return byEndpoint;
}

function routeWarnings({
  routes,
  networks,
  connected,
  areRoutesDerived,
  isFullTunnel,
  endpoint,
}: FreshFile): FileFinding[] {
  const warnings: FileFinding[] = [];
  const hidden = cidrsText(areRoutesDerived ? networks.filter((network) => !yieldsTo(routes, network)) : []);
  if (hidden !== "")
    warnings.push(
      warning(
        "endpoint_in_network",
        { endpoint, networks: hidden },
        `the endpoint ${endpoint} is in or next to ${firstOf(hidden)}, so no wider route is possible. A device in that network cannot reach local hosts while the tunnel is up.`,
      ),
    );
  // A full tunnel also captures the cluster's public networks, which is intended.
  const lost = cidrsText(
    isFullTunnel && areRoutesDerived ? [] : subtract(publicPartOf(routes), [...connected, ...networks]),
  );
  if (lost !== "")
    warnings.push(
      warning(
        "routes_not_allowed",
        { routes: lost },
        `the routes include the public addresses ${firstOf(lost)}, which no rule allows, so the device cannot reach them. Allow them, or choose other routes with --routes.`,
      ),
    );
  return warnings;
}

function resolverProblem(
  { access, resolverDomainOf }: FileSource,
  device: Device,
  file: FreshFile,
  resolver: string,
  isCarried: IsCarried,
): readonly [cause: string, detail: string] | undefined {
  if (resolver === DEVICE_RESOLVER_ADDRESS && resolverDomainOf?.(device) !== undefined) return undefined;
  const [host] = hostRoutes([resolver]);
  if (host === undefined) return file.isFullTunnel ? ["ipv6", "a full tunnel carries no IPv6."] : undefined;
  const isIn = (networks: readonly Cidr[]) => networks.some((network) => contains(network, host));
  if (isIn([...LOOPBACK, ...cidrsFrom([...lansBehind(device), `${device.address}/32`])])) return undefined;
  if (!isIn(file.routes))
    return isPublic(host) ? undefined : ["no_route", "the file has no route to this private address."];

  const source = parseAddress(device.address) as IpAddress;
  const traffic = { source, destination: asRulesSeeIt(host, device, access), protocol: PROTOCOLS.udp, port: DNS_PORT };
  const { to, rules } = access.check(traffic);
  if (to === undefined) return ["no_network", "it is in none of the cluster's networks."];
  if (rules.length === 0) return ["no_rule", `no rule allows udp/${DNS_PORT} to it in the network ${to.name}.`];
  if (isCarried(traffic)) return undefined;
  return [
    "refused",
    `a gateway refuses it. A gateway's own address needs a rule that names it. See arctic access check DEVICE ${resolver} udp/${DNS_PORT}`,
  ];
}

/**
 * Translates a real address to its mapped address. Rules use mapped addresses, but a device also reaches its own
 * gateway's networks at their real addresses.
 */
function asRulesSeeIt(host: Cidr, { peer_id }: Device, { networks }: FileSource["access"]): IpAddress {
  for (const { cidr, addresses, as, peer_ids } of networks) {
    const [real] = as !== undefined && peer_ids.includes(peer_id) ? cidrsFrom([cidr]) : [];
    if (real !== undefined && contains(real, host))
      return { family: 4, value: host.network - real.network + addresses.network };
  }
  return { family: 4, value: host.network };
}
