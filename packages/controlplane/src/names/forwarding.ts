/** Finds the servers of forwarded domains, and the access that the gateways' resolvers need to reach them. Pure. */
import type { PeerId } from "@arctic/core";
import type { Access, ForwardedDomain, Gateways, Rule, Site } from "@arctic/core/access";
import { formatAddress, type IpAddress, parseAddress, parseCidr } from "@arctic/core/cidr";
import { type Fault, fault } from "@arctic/core/faults";
import { answersItself, ownAddressesIn } from "@arctic/core/internal";

/** An address as rules see it, and the network that contains it. */
export interface Located {
  readonly address: IpAddress;
  readonly lan: Site;
}

const DNS_PORTS = ["udp/53", "tcp/53"];

/** Locates addresses. Leaves out those that are in no network. */
export function located(access: Access, texts: readonly string[]): Located[] {
  return [...new Set(texts)].flatMap((text) => {
    const address = parseAddress(text);
    const lan = address && access.lanAt(address);
    return address === undefined || lan === undefined ? [] : { address, lan };
  });
}

/** Returns the servers to which a domain is forwarded. */
export function forwardersOf(access: Access, { to }: Pick<ForwardedDomain, "to">): Located[] {
  return located(
    access,
    to.flatMap((target) => addressesOf(access, target) ?? []),
  );
}

/** Returns undefined for the name of an unknown server. */
function addressesOf({ servers }: Access, target: string): readonly string[] | undefined {
  return parseAddress(target) === undefined ? servers.find(({ name }) => name === target)?.addresses : [target];
}

/** Returns the gateways of the cluster's networks and devices. Each of them has a resolver. */
export function gatewayIdsOf({ networks }: Access): PeerId[] {
  return [...new Set(networks.filter(({ isInternet }) => !isInternet).flatMap(({ peer_ids }) => peer_ids))].sort();
}

/** Returns each gateway's own addresses in its LANs. */
export function addressesByGateway({ networks }: Access, gateways: Gateways): Map<PeerId, Located[]> {
  const byGateway = new Map<PeerId, Located[]>();
  for (const lan of networks.filter(({ isInternet, device }) => !isInternet && device === undefined))
    for (const peer of lan.peer_ids) {
      const own = ownAddressesIn(lan, gateways(peer)).map(({ family, value }) => ({
        address: { family, value: value + mappingOffsetOf(lan) },
        lan,
      }));
      byGateway.set(peer, [...(byGateway.get(peer) ?? []), ...own]);
    }
  return byGateway;
}

/** The difference between a network's mapped addresses and its real addresses. */
export function mappingOffsetOf({ cidr, addresses }: Site): bigint {
  return addresses.network - (parseCidr(cidr) ?? addresses).network;
}

/**
 * Returns one rule for each domain, named after the domain. It allows DNS from the gateways' own addresses to the domain's
 * servers. Both ends derive the same rules, so they need no record.
 */
export function forwardingRules(access: Access, domains: readonly ForwardedDomain[], gateways: Gateways): Rule[] {
  if (domains.length === 0) return [];
  const from = [...addressesByGateway(access, gateways).values()].flat().map(hostSelectorOf);
  return domains.map((domain) => ({
    name: domain.name,
    from,
    to: forwardersOf(access, domain).map(hostSelectorOf),
    ports: DNS_PORTS,
    opens_gateways: true,
  }));
}

function hostSelectorOf({ address }: Located): string {
  return `${formatAddress(address)}/${address.family === 4 ? 32 : 128}`;
}

/** Returns the first fault in a domain's list of servers. */
export function faultOfDomain(access: Access, { to }: Pick<ForwardedDomain, "to">): Fault | undefined {
  for (const target of answersItself({ to }) ? [] : to) {
    const addresses = addressesOf(access, target);
    if (addresses === undefined) return fault("domain_unusable", { cause: "unknown_server", server: target });
    const [facts] = addresses.flatMap((address) => access.flawOfAddress(address) ?? []);
    if (facts !== undefined) return fault("domain_unusable", facts);
  }
  return undefined;
}

/** Returns why a domain is not forwarded, at some gateways or at all of them. */
export function faultsOfDomain(access: Access, domain: ForwardedDomain, gateways: Gateways): Fault[] {
  const found = faultOfDomain(access, domain);
  if (found !== undefined) return [found];
  if (answersItself(domain)) return [];
  const servers = forwardersOf(access, domain);
  const ownByGateway = addressesByGateway(access, gateways);
  const canAsk = (peer: PeerId): boolean =>
    servers.some(({ address, lan }) => {
      const isOwnLan = lan.peer_ids.includes(peer) && lan.device === undefined;
      return isOwnLan || ownByGateway.get(peer)?.some((own) => own.address.family === address.family);
    });
  return gatewayIdsOf(access)
    .filter((peer) => gateways(peer).problem === undefined && gateways(peer).links.length > 0 && !canAsk(peer))
    .map((peer) => fault("domain_unusable", { cause: "gateway_without_address", gateway: gateways(peer).name }));
}
