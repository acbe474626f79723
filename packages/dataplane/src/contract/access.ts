import { isMatch, type Match, parsePorts, type Traffic } from "@arctic/core/match";
import { type Cidr, type IpAddress, Prefixes, parseCidr } from "../addresses/cidr.ts";
import type { NetworkPlan, PlanAccess } from "./plan.ts";

/** Whether the plan's access rules allow a connection. The kernel's rules are built from the same {@link matchesOf}. */
export type AccessCheck = (traffic: Traffic) => boolean;

/** The plan's matches. Matches that name the same set of addresses share one list. */
export function matchesOf(access: PlanAccess | undefined): Match[] {
  const sets = access?.address_sets.map((set) => set.flatMap((text) => parseCidr(text) ?? [])) ?? [];
  return (access?.matches ?? []).map(({ sources, destinations, ports }) => ({
    sources: sets[sources] ?? [],
    destinations: sets[destinations] ?? [],
    ports: ports?.flatMap((text) => parsePorts(text) ?? []),
  }));
}

/** Without access rules it allows nothing. It looks up the two addresses first, so that large sets cost no more than small ones. */
export function createAccessCheck(access: PlanAccess | undefined): AccessCheck {
  const matches = matchesOf(access);
  const bySources = Map.groupBy(matches, ({ sources }) => sources);
  const sets = new Set(matches.flatMap(({ sources, destinations }) => [sources, destinations]));
  const members = [...sets].flatMap((set) => set.map((network) => ({ set, network })));
  const prefixes = new Prefixes(members.map(({ network }) => network));
  const membersByKey = Map.groupBy(members, ({ network }) => keyOf(network));
  const setsWith = (address: IpAddress) =>
    prefixes.around(address).flatMap((one) => membersByKey.get(keyOf(one)) ?? []);
  return (traffic) => {
    const destinations = new Map(setsWith(traffic.destination).map(({ set, network }) => [set, [network]]));
    return setsWith(traffic.source).some(({ set, network }) =>
      bySources.get(set)?.some(({ destinations: wanted, ports }) => {
        const found = destinations.get(wanted);
        return found !== undefined && isMatch({ sources: [network], destinations: found, ports }, traffic);
      }),
    );
  };
}

const keyOf = ({ family, network, prefix }: Cidr): string => `${family} ${network} ${prefix}`;

/** Whether the host has to carry or to refuse any traffic. */
export function hasTraffic({ services, access }: NetworkPlan): boolean {
  return services.length > 0 || (access?.captured.length ?? 0) > 0;
}
