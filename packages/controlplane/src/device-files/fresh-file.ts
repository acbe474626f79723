/** Derives the WireGuard file that a device would get now, from the policy and its gateway's records. Pure. */
import type { PeerId } from "@arctic/core";
import {
  type Access,
  contains,
  DEFAULT_DEVICE_MTU,
  DEVICE_RESOLVER_ADDRESS,
  type Device,
  type DeviceSettings,
  lansBehind,
  type Selection,
} from "@arctic/core/access";
import type { Cidr } from "@arctic/core/cidr";
import { memoized } from "@arctic/core/internal/base";
import { hostPortText, parseHostPort } from "../records/host-port.ts";
import { blocksWithout, cidrsFrom, isPublic, outermost, subtract, summaryOf } from "./routes.ts";

/** A gateway that serves devices. */
export interface DeviceGateway {
  readonly name: string;
  readonly publicKey: string;
  readonly port: number;
  /** The names and addresses that it announces. */
  readonly hosts: readonly string[];
  /** The addresses of its uplinks. */
  readonly uplinkAddresses: readonly string[];
  /** True if its devices can fail over to another gateway. */
  readonly hasFailover?: boolean;
  /** True if the cluster's default endpoint leads to another gateway. */
  readonly isBesideDefault?: boolean;
}

/** The parts of a cluster that files depend on. */
export interface FileSource {
  readonly access: Access;
  readonly devices: readonly Device[];
  readonly defaults: DeviceSettings;
  readonly range: string | undefined;
  /** The delegation's range, if people may sign in. */
  readonly enrolledRange?: string | undefined;
  /** Returns `undefined` if the peer serves no devices. */
  gatewayOf(peer: PeerId): DeviceGateway | undefined;
  /** Returns the cluster's domain if the device uses its gateway's resolver, unless a setting names another. */
  resolverDomainOf?(device: Device): string | undefined;
}

/** A file without the device's own key and address. Devices with the same gateway, settings and rules share it. */
export interface FreshFile {
  readonly gateway: DeviceGateway;
  readonly endpoint: string;
  /** False if a setting names the endpoint. */
  readonly isEndpointAnnounced: boolean;
  /** IPv4. A full tunnel has the single route `0.0.0.0/0`. */
  readonly routes: readonly Cidr[];
  /** False if a setting names the routes. */
  readonly areRoutesDerived: boolean;
  readonly isFullTunnel: boolean;
  readonly dns: readonly string[];
  readonly searchDomains: readonly string[];
  readonly mtu: number;
  /** The addresses that rules connect with the device, in either direction. */
  readonly connected: readonly Cidr[];
  /** The networks that the derived routes are for. */
  readonly networks: readonly Cidr[];
}

const EVERYTHING: Cidr = { family: 4, network: 0n, prefix: 0 };

/** Memoized results that all files of a cluster share. Without them, listing 1,000 devices takes seconds. */
interface Shared extends FileSource {
  networksAt(gateway: PeerId): readonly Cidr[];
  summaryOf: typeof summaryOf;
}

/** Returns a lookup that derives each distinct file once. It returns `undefined` if the device's gateway serves no devices. */
export function freshFilesOf(source: FileSource): (device: Device) => FreshFile | undefined {
  const shared: Shared = {
    ...source,
    networksAt: memoized((gateway: PeerId) => networksAt(source, gateway)),
    summaryOf: memoized(summaryOf, (network, endpoints) =>
      [network, ...endpoints].map((one) => `${one.network}/${one.prefix}`).join(),
    ),
  };
  const directions = source.access.rules.flatMap(({ from, to, ports }) => [
    { id: JSON.stringify(["to", selectorsOf(to), ports]), devices: devicesIn(from), otherSide: to },
    { id: JSON.stringify(["from", selectorsOf(from)]), devices: devicesIn(to), otherSide: from },
  ]);
  const directionsByDevice = Map.groupBy(
    directions.flatMap((direction) => [...direction.devices].map((name) => ({ name, direction }))),
    ({ name }) => name,
  );
  const directionsOf = ({ name }: Device) => directionsByDevice.get(name)?.map(({ direction }) => direction) ?? [];
  return memoized(
    (device: Device) =>
      freshFile(
        shared,
        device,
        directionsOf(device).flatMap(({ otherSide }) => otherSide),
      ),
    (device) => {
      const { peer_id, routes, dns, search_domains, endpoint, mtu } = device;
      return JSON.stringify([
        peer_id,
        lansBehind(device),
        routes,
        dns,
        search_domains,
        endpoint,
        (device as WithEndpoint).person !== undefined,
        mtu,
        source.resolverDomainOf?.(device),
        directionsOf(device).map(({ id }) => id),
      ]);
    },
  );
}

type WithEndpoint = Pick<Device, "endpoint"> & { readonly person?: object | undefined };

/** Returns the `host:port` for the device's file. */
export function endpointOf(device: WithEndpoint, defaults: DeviceSettings, gateway: DeviceGateway): string {
  const [host = ""] = gateway.hosts.toSorted((a, b) => rankOf(a) - rankOf(b));
  return chosenEndpointOf(device, defaults, gateway) ?? hostPortText({ host, port: gateway.port });
}

/** Returns the endpoint that a setting names. An enrolled device has no settings, so it skips a default that cannot work. */
function chosenEndpointOf(device: WithEndpoint, defaults: DeviceSettings, gateway: DeviceGateway): string | undefined {
  return device.endpoint ?? (device.person !== undefined && gateway.isBesideDefault ? undefined : defaults.endpoint);
}

export function hostOf(endpoint: string): string {
  return parseHostPort(endpoint)?.host.toLowerCase() ?? "";
}

/** Whether the host can be reached or resolved only from its own site. */
export function isPrivateHost(host: string): boolean {
  if (host.includes(":")) return !/^[23][0-9a-f]{3}:/.test(host);
  const [address] = hostRoutes([host]);
  if (address !== undefined) return !isPublic(address);
  return /^[^.]*$|\.(local|localdomain|lan|internal|home\.arpa)$/.test(host.replace(/\.$/, ""));
}

/** Returns a /32 for each of the hosts that is an IPv4 address. */
export function hostRoutes(hosts: readonly string[]): Cidr[] {
  return cidrsFrom(hosts.map((host) => `${host}/32`));
}

function selectorsOf(side: readonly Selection[]): string[] {
  return side.map(({ selector }) => selector);
}

function devicesIn(side: readonly Selection[]): Set<string> {
  return new Set(side.flatMap(({ networks }) => networks.flatMap(({ device }) => device ?? [])));
}

/**
 * Ranks a host as an endpoint; lower is better. A roaming device can use a public name or IPv4 address, seldom IPv6,
 * and never a private address.
 */
function rankOf(host: string): number {
  const kind = host.includes(":") ? 2 : hostRoutes([host]).length;
  return isPrivateHost(host.toLowerCase()) ? 3 + kind : kind;
}

/** @param otherSides the selections that rules connect with the device */
function freshFile(source: Shared, device: Device, otherSides: readonly Selection[]): FreshFile | undefined {
  const { defaults } = source;
  const gateway = source.gatewayOf(device.peer_id);
  if (gateway === undefined) return undefined;
  const endpoint = endpointOf(device, defaults, gateway);
  const connected = connectedAddresses(device, otherSides);
  const networks = networksToRoute(source.networksAt(device.peer_id), device, connected);
  const clusterDomain = source.resolverDomainOf?.(device);
  const dns = device.dns ?? defaults.dns ?? (clusterDomain === undefined ? [] : [DEVICE_RESOLVER_ADDRESS]);
  const given = cidrsFrom(device.routes ?? defaults.routes ?? []);
  // A whole block may cover the local network's resolver, or the other LANs of a router.
  const hasBlocks = given.length === 0 && dns[0] === DEVICE_RESOLVER_ADDRESS && lansBehind(device).length === 0;
  const host = hostOf(endpoint);
  // A public name stands for a private address only within the gateway's own subnet, whose route is more specific.
  const endpoints = endpointAddresses(host, gateway, networks).filter(
    (address) => !hasBlocks || isPrivateHost(host) || isPublic(address),
  );
  const derived = () => [
    ...(hasBlocks ? blocksWithout(endpoints) : []),
    ...networks.map((one) => source.summaryOf(one, endpoints)),
    ...otherSides.flatMap(internetRoutes),
  ];
  const wanted = given.length > 0 ? given : derived();
  const isFullTunnel = wanted.some(({ prefix }) => prefix === 0);
  const ownResolver = hostRoutes(dns.filter((address) => address === DEVICE_RESOLVER_ADDRESS));
  const ownDomains = ownResolver.length > 0 && clusterDomain !== undefined ? [clusterDomain] : [];
  const mtu = device.mtu ?? defaults.mtu ?? DEFAULT_DEVICE_MTU;
  return {
    gateway,
    endpoint,
    isEndpointAnnounced: chosenEndpointOf(device, defaults, gateway) === undefined,
    // WireGuard's tools exempt the endpoint from a default route, but not from other routes.
    routes: isFullTunnel ? [EVERYTHING] : subtract(outermost([...wanted, ...ownResolver]), endpoints),
    areRoutesDerived: given.length === 0,
    isFullTunnel,
    dns,
    // Omit the domains without a resolver: wg-quick replaces all resolvers even if `DNS` lists only domains.
    searchDomains: dns.length === 0 ? [] : (device.search_domains ?? defaults.search_domains ?? ownDomains),
    // Linux refuses an IPv6 address on an interface with a smaller MTU.
    mtu: isFullTunnel ? Math.max(mtu, DEFAULT_DEVICE_MTU) : mtu,
    connected,
    networks,
  };
}

/**
 * Returns the addresses that rules connect with the device. For a mapped network at the device's own gateway this
 * includes the real addresses, which also answer and which its resolver may return.
 */
function connectedAddresses({ peer_id, ...device }: Device, otherSides: readonly Selection[]): Cidr[] {
  const addresses = otherSides.flatMap(({ addresses, networks }) => {
    const ownMapped = networks.filter(({ as, peer_ids }) => as !== undefined && peer_ids.includes(peer_id));
    return [...addresses, ...cidrsFrom(ownMapped.map(({ cidr }) => cidr))];
  });
  return subtract(outermost(addresses.filter(({ family }) => family === 4)), cidrsFrom(lansBehind(device)));
}

/** Returns the device ranges and the cluster's networks, under the addresses that a gateway's devices use for them. */
function networksAt({ access, range = "", enrolledRange = range }: FileSource, gateway: PeerId): Cidr[] {
  const ranges = cidrsFrom([...new Set([range, enrolledRange])]);
  const texts = access.networks
    .filter(({ isInternet }) => !isInternet)
    .flatMap(({ cidr, as = cidr, peer_ids }) => (peer_ids.includes(gateway) ? [as, cidr] : as));
  const isInRange = (network: Cidr) => ranges.some((one) => contains(one, network));
  return [...ranges, ...cidrsFrom([...new Set(texts)]).filter((network) => !isInRange(network))];
}

/**
 * Private networks are routed even without a rule, so that a later rule needs no new file. A public network is routed only with
 * a rule, because the device may reach it across the internet.
 */
function networksToRoute(all: readonly Cidr[], device: Device, connected: readonly Cidr[]): Cidr[] {
  const ownLans = cidrsFrom(lansBehind(device));
  const others = all.filter((network) => !ownLans.some((lan) => contains(lan, network)));
  return outermost(others.filter((network) => !isPublic(network) || connected.some((part) => contains(network, part))));
}

/** A rule to the whole internet makes a full tunnel. A rule to a part of it routes exactly that part. */
function internetRoutes({ selector, networks: [network], addresses }: Selection): readonly Cidr[] {
  if (!network?.isInternet || network.addresses.family !== 4) return [];
  const [part = EVERYTHING] = cidrsFrom([selector]);
  return part.prefix === 0 ? [EVERYTHING] : addresses;
}

/**
 * Returns the addresses that must stay outside the tunnel. An endpoint name may resolve to any address of the gateway.
 * A private address inside a routed network is left out: the name resolves to it only for a device in that network,
 * where the local subnet's route wins.
 */
function endpointAddresses(host: string, gateway: DeviceGateway, networks: readonly Cidr[]): Cidr[] {
  const literal = hostRoutes([host]);
  if (literal.length > 0 || host.includes(":")) return literal;
  return hostRoutes([...gateway.hosts, ...gateway.uplinkAddresses]).filter(
    (address) => isPublic(address) || !networks.some((network) => contains(network, address)),
  );
}
