import { formatAddress, parseAddress } from "../addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { addressesOf, familyOf, isBehindUplinks, routesBy } from "../gateway/uplink-routing.ts";
import type { HostInfo } from "../planning/host-info.ts";
import { endpointText, type WireguardEndpoint } from "../tempest/wireguard.ts";

/** Finds the uplinks among the host's links, and the targets of their probes in the plan. Pure. */

type Host = Pick<HostInfo, "links" | "routes">;

export interface HostLine {
  readonly name: string;
  readonly addresses: readonly string[];
  /** Why it cannot be used, and what to do. */
  readonly fault: string | undefined;
}

export function hostLine(name: string, host: Host): HostLine {
  const link = host.links.find((one) => one.name === name && !one.isOurs);
  const addresses = addressesOf(name, host);
  const faults = [
    [link === undefined, "this host has no such link; it is used when it appears"],
    [link?.isUp !== true, `the link is switched off: ip link set ${name} up`],
    [link?.hasCarrier !== true, "the link has no carrier: check its cable or its modem"],
    [addresses.length === 0, "the link has no address: give it one, or check its DHCP client"],
    [routesBy(name, host).length === 0, "no route leads through the link: give it a default route"],
  ] as const;
  return { name, addresses, fault: faults.find(([applies]) => applies)?.[1] };
}

/** The line's first address of the family of another address. */
export const sourceFor = (line: HostLine | undefined, other: string): string | undefined =>
  line?.addresses.find((address) => familyOf(address) === familyOf(other));

export interface Target {
  readonly peerId: string;
  /** The tunnel's present endpoint first. A line probes the first one of a family that it has. */
  readonly endpoints: readonly WireguardEndpoint[];
}

/**
 * The tunnel ports of the plan's peers. A peer that has moved gets a new key, because the new way to it is unproven.
 * @param present the endpoints that WireGuard sends to, by peer id.
 */
export function udpTargets(
  { peers }: NetworkPlan,
  present: ReadonlyMap<string, WireguardEndpoint>,
  uplinks: readonly string[],
  host: Host,
): Map<string, Target> {
  return new Map(
    peers.flatMap(({ peer_id: peerId, addresses, tunnel }) => {
      if (tunnel === undefined) return [];
      const announced = addresses.map((address) => ({ address, port: tunnel.port }));
      const [first, ...others] = [present.get(peerId) ?? [], announced].flat().flatMap(canonical);
      if (first === undefined || !isBehindUplinks(first.address, uplinks, host)) return [];
      const endpoints = [first, ...others.filter(({ address }) => isBehindUplinks(address, uplinks, host))];
      return [[`${peerId} ${endpointText(first)}`, { peerId, endpoints }] as const];
    }),
  );
}

/** The ports of agents that have answered, and the link ports of the plan's peers. */
export function tcpTargets(plan: NetworkPlan, uplinks: readonly string[], host: Host): Map<string, WireguardEndpoint> {
  const linkPorts = plan.peers.flatMap(({ addresses: [address], pegasus }) =>
    address === undefined || pegasus === undefined ? [] : { address, port: pegasus.port },
  );
  const behind = [...plan.cluster_endpoints, ...linkPorts].filter((one) => isBehindUplinks(one.address, uplinks, host));
  return new Map(behind.map((endpoint) => [endpointText(endpoint), endpoint]));
}

function canonical({ address, port }: WireguardEndpoint): WireguardEndpoint[] {
  const parsed = parseAddress(address);
  return parsed === undefined ? [] : [{ address: formatAddress(parsed), port }];
}
