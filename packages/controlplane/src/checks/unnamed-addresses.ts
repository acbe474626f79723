/**
 * A service that follows the rules opens all ports for addresses outside the named networks. So a change set must not take
 * addresses out of a network while the rules decide about their connections through a service. Pure.
 */

import { Access, contains, overlaps, type Site } from "@arctic/core/access";
import { type Cidr, formatCidr } from "@arctic/core/cidr";
import { commandText } from "@arctic/core/faults";
import { without } from "@arctic/core/match";
import {
  formsOf,
  governedIn,
  isAtEnd,
  isGoverned,
  type NamingPolicy,
  namedIn,
  namesDevices,
  peerAt,
  type ServiceTerms,
  type Side,
  waysOf,
} from "../records/service-openings.ts";
import { type Draft, networksToEnforce } from "../resources/draft.ts";
import { dropsAddresses } from "../resources/network.ts";

/**
 * Returns why the draft cannot be stored, if a network that it deletes or shrinks would open a service.
 * @param policy the policy before the draft
 */
export function unnamedAddressRefusal(
  draft: Draft,
  services: readonly ServiceTerms[],
  policy: NamingPolicy,
): string | undefined {
  const names = new Set(
    draft.networks.flatMap(({ before, after }) => (before && dropsAddresses(before, after) ? before.name : [])),
  );
  const following = services.filter(({ follows_rules }) => follows_rules);
  if (names.size === 0 || following.length === 0) return undefined;
  const named = namedIn(policy);
  const after = { ...named, access: new Access(networksToEnforce(draft), []) };
  for (const service of following)
    for (const way of waysOf(service)) {
      const sitesAt = (side: Side): Site[] =>
        named.access.networks.filter(
          (site) =>
            isGoverned(site, side, service) &&
            (site.device === undefined || namesDevices(way[side], named)) &&
            isAtEnd(site, way[side], peerAt(side, service)),
        );
      for (const side of ["source", "destination"] as const) {
        const shrunk = sitesAt(side).filter(({ name }) => names.has(name));
        // If the other end has no named network, the route is open already.
        if (shrunk.length === 0 || sitesAt(side === "source" ? "destination" : "source").length === 0) continue;
        const governed = governedIn(way[side], side, service, after);
        for (const site of shrunk) {
          const [dropped] = formsOf(site, peerAt(side, service))
            .filter((cidr) => overlaps(cidr, way[side]))
            .flatMap((cidr) => without(contains(cidr, way[side]) ? way[side] : cidr, governed));
          if (dropped !== undefined) return refusalText(site, dropped, side, service);
        }
      }
    }
  return undefined;
}

function refusalText(site: Site, dropped: Cidr, side: Side, { name }: ServiceTerms): string {
  const [direction, flag] = side === "source" ? ["from", "--source-cidr"] : ["to", "--dest-cidr"];
  return (
    `the service ${name} would open all ports ${direction} ${formatCidr(dropped)}, because the rules apply to those addresses only while they are in the network ${site.name}. ` +
    `First limit the service's ${side}s (arctic routes update ${flag}), delete the service, or open its ports on purpose (${commandText(["arctic", "services", "update", name, "--no-follow-rules"])})`
  );
}
