/** Decides at which of the host's addresses the resolver answers on port 53. Pure. */

import { formatCidr } from "@arctic/core/cidr";
import { type Cidr, type IpAddress, isInCidr, parseCidr } from "../../../base/addresses/cidr.ts";
import type { PlanResolver } from "../../contract/resolver.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import type { HostInfo } from "../../desired/host-info.ts";
import { addressesOn, isForeignLink } from "../../desired/host-links.ts";
import { outwardLinks } from "../../desired/site.ts";

/** An address of the host in one of its own networks. */
export interface LanAddress {
  readonly address: IpAddress;
  readonly link: string;
  readonly network: Cidr;
}

export interface ResolverAddresses {
  /** The addresses whose port 53 leads to the resolver. */
  readonly served: readonly LanAddress[];
  /** The addresses at which another program has port 53. */
  readonly taken: readonly LanAddress[];
  /** The host's address to which queries for the resolver's fixed address are redirected. Undefined without IPv4. */
  readonly target: IpAddress | undefined;
  /** The interfaces from which no query is served. */
  readonly uplinks: ReadonlySet<string>;
  /** The clients that are served, apart from devices. */
  readonly lans: readonly Cidr[];
  /** The devices that get only public names. */
  readonly restricted: readonly Cidr[];
}

/** A former LAN may be on the host's only interface, as its network was. A further LAN never opens an uplink. */
export function resolverAddresses(
  table: RouteTable,
  host: HostInfo,
  {
    former_lans: formerLans = [],
    restricted,
    only_devices,
  }: Pick<PlanResolver, "former_lans" | "restricted" | "only_devices"> = {},
  furtherLans: readonly string[] = [],
): ResolverAddresses {
  const former = formerLans.flatMap((text) => parseCidr(text) ?? []).map((real) => ({ real, seen: real }));
  const networks = [...table.networks, ...former];
  const uplinks = outwardLinks({ networks }, host);
  const devices = new Set(table.devices.map(formatCidr));
  const lans = [
    ...networks.map(({ real }) => real).filter((lan) => !devices.has(formatCidr(lan))),
    ...furtherLans.flatMap((text) => parseCidr(text) ?? []),
  ];
  const all = host.links
    .filter((link) => isForeignLink(link) && link.isUp)
    .flatMap((link) => addressesOn(link).map((address) => ({ address, link: link.name })));
  const inLans = all.flatMap((own): LanAddress[] => {
    const network = uplinks.has(own.link) ? undefined : lans.find((lan) => isInCidr(lan, own.address));
    return network === undefined ? [] : [{ ...own, network }];
  });
  const isTaken = ({ address }: LanAddress): boolean =>
    host.dnsListeners?.some((listener) => receivesAt(listener, address)) === true;
  return {
    served: only_devices ? [] : inLans.filter((own) => !isTaken(own)),
    taken: only_devices ? [] : inLans.filter(isTaken),
    target: [...inLans, ...all].find(({ address }) => address.family === 4)?.address,
    uplinks,
    lans: only_devices ? [] : lans,
    restricted: restricted?.clients.flatMap((text) => parseCidr(text) ?? []) ?? [],
  };
}

/** A socket on IPv6's wildcard address may also receive IPv4, and /proc does not say whether it does. */
function receivesAt(listener: IpAddress, address: IpAddress): boolean {
  if (listener.value === 0n) return listener.family === 6 || address.family === 4;
  return listener.family === address.family && listener.value === address.value;
}
