/**
 * Finds the endpoints at which devices dial their gateways. No gateway captures that traffic, so a laptop can connect
 * from inside any site.
 */

import type { PeerId } from "@arctic/core";
import type { Access, Device } from "@arctic/core/access";
import { isInCidr, parseAddress } from "@arctic/core/cidr";
import type { NetworkPlan } from "@arctic/dataplane/internal/plan";
import { isAddress, parseHostPort } from "../records/host-port.ts";

type Endpoint = NetworkPlan["cluster_endpoints"][number];

export interface DeviceEndpointSource {
  readonly access: Access;
  readonly devices: readonly Device[];
  /** The endpoint of devices that have none of their own. */
  readonly defaultEndpoint: string | undefined;
  /** Returns the port for devices from a peer's record. */
  readonly portOf: (peer: PeerId) => number | undefined;
  /** Returns the IP addresses at which a handshake has authenticated a peer. */
  readonly provenAddressesOf: (peer: PeerId) => readonly string[];
  /** The addresses of a host name. */
  readonly resolved: (name: string) => readonly string[];
}

/**
 * Returns the proven addresses of the gateways with devices, and the endpoints that operators have signed, sorted. An
 * address that a peer merely announces is left out, because traffic to it would leave a site unencrypted.
 */
export function deviceEndpoints(source: DeviceEndpointSource): Endpoint[] {
  const { access, devices, defaultEndpoint, portOf, provenAddressesOf, resolved } = source;
  const proven = [...new Set(devices.map(({ peer_id }) => peer_id))].flatMap((peer) => {
    const port = portOf(peer);
    return port === undefined ? [] : provenAddressesOf(peer).map((address) => ({ address, port }));
  });
  const signed = [...new Set(devices.flatMap(({ endpoint }) => endpoint ?? defaultEndpoint ?? []))]
    .flatMap((text) => parseHostPort(text) ?? [])
    .flatMap(({ host, port }) => (isAddress(host) ? [host] : resolved(host)).map((address) => ({ address, port })))
    .filter(({ address }) => isOutsideNetworks(address, access));
  const byText = new Map([...proven, ...signed].map((one) => [`${one.address} ${one.port}`, one]));
  return [...byText.keys()].sort().flatMap((text) => byText.get(text) ?? []);
}

/**
 * Whether an address is outside all of the cluster's networks. Addresses inside them are reachable only through the
 * tunnels.
 */
function isOutsideNetworks(text: string, { networks }: Access): boolean {
  const address = parseAddress(text);
  return address !== undefined && !networks.some((one) => !one.isInternet && isInCidr(one.addresses, address));
}
