/** Lists what the rules and the services let a device reach. Pure. */

import type { DeviceTunnel } from "@arctic/client/schema";
import {
  type Access,
  formatPorts,
  isCarried,
  isOwnAddress,
  joinPorts,
  overlaps,
  type ResolvedRule,
  type Selection,
  type Site,
} from "@arctic/core/access";
import { type Cidr, formatCidr } from "@arctic/core/cidr";
import { partsOf } from "@arctic/core/internal";
import { type Named, openingsOf, type ServiceTerms, waysOf } from "../records/service-openings.ts";

type Reaches = DeviceTunnel["reaches"];

const MOST_CIDRS = 4;

export function reachesOf(name: string, named: Named, services: readonly ServiceTerms[]): Reaches {
  const own = named.access.networks.filter(({ device }) => device === name);
  return [...byRules(own, named.access), ...services.flatMap((service) => byService(own, service, named))];
}

function byRules(own: readonly Site[], { rules }: Access): Reaches {
  const found = rules.flatMap((rule) => {
    const clients = own.filter((site) => rule.from.some(({ networks }) => networks.includes(site)));
    const isReached = (server: Site) => clients.some((client) => isCarried(client, server)) && isOpen(server, rule);
    return (clients.length === 0 ? [] : rule.to).flatMap((selection) =>
      [...Map.groupBy(partsOf(selection), ({ network }) => network)]
        .filter(([network]) => isReached(network))
        .map(([network, parts]) => ({
          to: network.name,
          part: partText(network, parts, selection),
          ports: rule.ports,
        })),
    );
  });
  return [...Map.groupBy(found, ({ to, part }) => `${to} ${part}`).values()].flatMap(([first, ...others]) =>
    first === undefined
      ? []
      : { ...first, ports: joinPorts([first, ...others].map(({ ports }) => ports))?.map(formatPorts) },
  );
}

/** A gateway's own address is closed unless the rule names it. */
const isOpen = (server: Site, { opens = [] }: ResolvedRule): boolean =>
  !isOwnAddress(server) || opens.some(({ network }) => network === server);

/** `undefined` for a whole network. */
function partText({ addresses }: Site, parts: readonly { cidr: Cidr }[], { cut }: Selection): string | undefined {
  if (parts[0]?.cidr.prefix === addresses.prefix) return undefined;
  const holes = cut?.holes.filter((hole) => overlaps(hole, addresses)) ?? [];
  const isCutFromWhole = cut?.whole.addresses.includes(addresses) === true || addresses.prefix === 0;
  return isCutFromWhole && holes.length > 0
    ? `except ${cidrsText(holes)}`
    : `only ${cidrsText(parts.map(({ cidr }) => cidr))}`;
}

function byService(own: readonly Site[], service: ServiceTerms, named: Named): Reaches {
  const clients = own.filter(({ peer_ids }) => peer_ids.some((peer) => peer === service.source_peer_id));
  if (clients.length === 0) return [];
  const whole = waysOf(service).map(({ source, destination }) => ({ source: [source], destination: [destination] }));
  const servers = (openingsOf(service, named) ?? whole)
    .filter(({ source }) => source.some((cidr) => clients.some(({ addresses }) => overlaps(cidr, addresses))))
    .flatMap(({ destination }) => destination);
  return servers.length === 0 ? [] : [{ to: cidrsText(servers), service: service.name }];
}

function cidrsText(cidrs: readonly Cidr[]): string {
  const more = cidrs.length > MOST_CIDRS ? ` and ${cidrs.length - MOST_CIDRS} more` : "";
  return cidrs.slice(0, MOST_CIDRS).map(formatCidr).join() + more;
}
