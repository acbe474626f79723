import { type FactsOf, type Fault, fault } from "@arctic/core/faults";
import { formatAddress, isInCidr, networkOf, parseAddress } from "../../base/addresses/cidr.ts";
import { sourceAmong } from "../../base/addresses/source-address.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";
import { addressesOf, isBehindUplinks, ownerOf, routesBy } from "../../plan/gateway/uplink-routing.ts";
import { endpointText, type WireguardEndpoint } from "../../tempest/wireguard.ts";

/** Finds the uplinks among the host's interfaces, and the targets of their probes in the plan. Pure. */

type Host = Pick<HostInfo, "links" | "routes">;

export interface HostUplink {
  readonly name: string;
  /** The address that the kernel would use as the source comes first. */
  readonly addresses: readonly string[];
  /** Why the uplink cannot be used. */
  readonly fault: Fault<"uplink_unusable"> | undefined;
}

export function hostUplink(name: string, names: readonly string[], host: Host): HostUplink {
  const addresses = byPreference(name, host).filter((address) => ownerOf(address, names, host) === name);
  const facts = whyUnusable(name, names, host);
  return { name, addresses, fault: facts && fault("uplink_unusable", facts) };
}

function whyUnusable(name: string, names: readonly string[], host: Host): FactsOf<"uplink_unusable"> | undefined {
  const link = host.links.find((one) => one.name === name && !one.isOurs);
  if (link === undefined) return { cause: "absent" };
  if (!link.isUp) return { cause: "disabled", link: name };
  if (!link.hasCarrier) return { cause: "no_carrier" };
  const [address] = byPreference(name, host);
  if (address === undefined) return { cause: "no_address" };
  if (routesBy(name, host).length === 0) return { cause: "no_route" };
  const owner = ownerOf(address, names, host);
  return owner === name ? undefined : { cause: "address_shared", other_link: owner ?? "", address };
}

/**
 * Sorts an interface's addresses by the kernel's source selection: first the source that the widest route names, then
 * an address in the network of that route's next hop.
 */
function byPreference(name: string, host: Host): string[] {
  const routes = routesBy(name, host).toSorted((a, b) => a.network.prefix - b.network.prefix);
  const widest = [4, 6].flatMap((family) => routes.find(({ network }) => network.family === family) ?? []);
  const hops = widest.flatMap(({ gateways }) => parseAddress(gateways?.[name] ?? "") ?? []);
  const known = host.links.find((link) => link.name === name)?.addresses ?? [];
  const rankOf = (address: string): number => {
    const { cidr = "", isDeprecated } = known.find((one) => one.cidr.startsWith(`${address}/`)) ?? {};
    const network = networkOf(cidr);
    if (widest.some(({ source }) => source === address)) return 0;
    if (network?.family === 6) return isDeprecated ? 5 : 4;
    return hops.some((hop) => network !== undefined && isInCidr(network, hop)) ? 1 : 2;
  };
  return addressesOf(name, host).toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** Returns the uplink's source address for packets to `other`. */
export const sourceFor = (uplink: HostUplink | undefined, other: string): string | undefined =>
  sourceAmong(uplink?.addresses ?? [], other);

export interface Target {
  readonly peerId: string;
  /** The tunnel's current endpoint comes first. An uplink probes the first endpoint whose address family it has. */
  readonly endpoints: readonly WireguardEndpoint[];
}

/**
 * Returns the tunnel ports of the plan's peers. A peer that has moved gets a new map key, because the new path to it is
 * untested.
 * @param present the endpoints that WireGuard sends to, by peer id.
 */
export function udpTargets(
  { peers }: NetworkPlan,
  present: ReadonlyMap<string, WireguardEndpoint>,
  names: readonly string[],
  host: Host,
): Map<string, Target> {
  return new Map(
    peers.flatMap(({ peer_id: peerId, addresses, tunnel }) => {
      if (tunnel === undefined) return [];
      const announced = addresses.map((address) => ({ address, port: tunnel.port }));
      const [first, ...others] = [present.get(peerId) ?? [], announced].flat().flatMap(canonical);
      if (first === undefined || !isBehindUplinks(first.address, names, host)) return [];
      const endpoints = [first, ...others.filter(({ address }) => isBehindUplinks(address, names, host))];
      return [[`${peerId} ${endpointText(first)}`, { peerId, endpoints }] as const];
    }),
  );
}

/** The ports of agents that have answered, and the link ports of the plan's peers. */
export function tcpTargets(plan: NetworkPlan, names: readonly string[], host: Host): Map<string, WireguardEndpoint> {
  const linkPorts = plan.peers.flatMap(({ addresses: [address], pegasus }) =>
    address === undefined || pegasus === undefined ? [] : { address, port: pegasus.port },
  );
  const behind = [...plan.cluster_endpoints, ...linkPorts].filter((one) => isBehindUplinks(one.address, names, host));
  return new Map(behind.map((endpoint) => [endpointText(endpoint), endpoint]));
}

function canonical({ address, port }: WireguardEndpoint): WireguardEndpoint[] {
  const parsed = parseAddress(address);
  return parsed === undefined ? [] : [{ address: formatAddress(parsed), port }];
}
