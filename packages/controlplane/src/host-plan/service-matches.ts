/** Tells the data plane which connections a service may carry, if those are not all that its routes match. */

import { atItsSite, contains, formatPorts, overlaps, type Site } from "@arctic/core/access";
import { type Cidr, formatCidr } from "@arctic/core/cidr";
import { memoized } from "@arctic/core/internal/base";
import { type Match, without } from "@arctic/core/match";
import type { PlanAccess } from "@arctic/dataplane/internal/plan";
import {
  isAt,
  type Named,
  openingsOf,
  peerAt,
  type ServiceTerms,
  type Side,
  touches,
  waysOf,
} from "../records/service-openings.ts";

/** Connections in the plan's text form. */
export interface ServiceMatch {
  readonly sources: readonly string[];
  readonly destinations: readonly string[];
  readonly ports?: string[];
  readonly expires_at?: string;
}

/** The agent computes its plan every second, and rules and services seldom change. */
const cacheByNamed = new WeakMap<Named, (service: ServiceTerms) => ServiceMatch[] | undefined>();

/** Returns what the service opens and what the rules allow on its routes, or `undefined` if it needs no limits. */
export function serviceMatches(service: ServiceTerms, named: Named): readonly ServiceMatch[] | undefined {
  const cached =
    cacheByNamed.get(named) ??
    memoized(
      (terms: ServiceTerms) => matchesOf(terms, named),
      (terms) => JSON.stringify(terms),
    );
  cacheByNamed.set(named, cached);
  return cached(service);
}

/** Adds the matches of services to the plan's. Equal lists of networks share one address set. */
export function withServiceMatches(
  access: PlanAccess,
  matchesByService: ReadonlyMap<string, readonly ServiceMatch[]>,
): PlanAccess {
  const sets = [...access.address_sets];
  const indexOfText = memoized(
    (list: readonly string[]) => sets.push([...list]) - 1,
    (list) => list.join(),
  );
  const indexOf = memoized(indexOfText);
  const added = [...matchesByService].flatMap(([service_id, matches]) =>
    matches.map((match) => ({
      ...match,
      service_id,
      sources: indexOf(match.sources),
      destinations: indexOf(match.destinations),
    })),
  );
  return { ...access, address_sets: sets, matches: [...access.matches, ...added] };
}

function matchesOf(service: ServiceTerms, named: Named): ServiceMatch[] | undefined {
  const openings = openingsOf(service, named);
  if (openings === undefined) return undefined;
  const ways = waysOf(service);
  const sideAt = (side: Side) => {
    const mapped = named.access.networks.filter((site) => site.as !== undefined && isAt(site, peerAt(side, service)));
    const reals = mapped.map((site) => atItsSite(site.addresses, site));
    const texts = (cidrs: readonly Cidr[]) => (touches(cidrs, side, ways) ? cidrs.map(formatCidr) : []);
    return {
      opened: (cidrs: readonly Cidr[]) => {
        const added = realParts(cidrs, mapped);
        return texts([...cidrs.flatMap((cidr) => without(cidr, added)), ...added]);
      },
      // A rule that names a mapped network's real addresses means another site.
      ruled: memoized((cidrs: readonly Cidr[]) =>
        texts([...cidrs.flatMap((cidr) => without(cidr, reals)), ...realParts(cidrs, mapped)]),
      ),
    };
  };
  const from = sideAt("source");
  const to = sideAt("destination");
  const opened = openings.map(({ source, destination }) => ({
    sources: from.opened(source),
    destinations: to.opened(destination),
  }));
  const ruled = named.access.rules.flatMap((rule) =>
    rule.from.flatMap((clients) =>
      rule.to.map((servers) => ({
        sources: from.ruled(clients.addresses),
        destinations: to.ruled(servers.addresses),
        ...limitsOf(rule.ports, rule.expires_at),
      })),
    ),
  );
  return [...opened, ...ruled].filter(({ sources, destinations }) => sources.length > 0 && destinations.length > 0);
}

/** The ports and the expiry of a match, as the plan writes them. */
export function limitsOf(
  ports: Match["ports"],
  expiresAt: string | undefined,
): Pick<ServiceMatch, "ports" | "expires_at"> {
  return {
    ...(ports && { ports: ports.map(formatPorts) }),
    ...(expiresAt && { expires_at: new Date(expiresAt).toISOString() }),
  };
}

/** The real addresses of those parts of the networks that lie in a mapped network. */
function realParts(cidrs: readonly Cidr[], mapped: readonly Site[]): Cidr[] {
  return mapped.flatMap((site) =>
    cidrs
      .filter((cidr) => overlaps(cidr, site.addresses))
      .map((cidr) => atItsSite(contains(cidr, site.addresses) ? site.addresses : cidr, site)),
  );
}
