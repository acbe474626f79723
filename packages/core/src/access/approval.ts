/** Computes which parts of a service an operator's approval covers. */
import { parseCidr } from "../encoding/cidr.ts";
import type { ServiceBody } from "../kinds/service.ts";
import { contains } from "./match.ts";
import type { Approval } from "./values.ts";

type Route = Pick<ServiceBody["routes"][number], "source_cidr" | "dest_cidr">;

/**
 * The routes of a service that an approval covers. A service may be narrower than its approval. Returns `undefined` if its
 * source, target or flags go beyond the approval.
 */
export function approvedRoutes(
  approval: Approval,
  source: string,
  body: ServiceBody,
): ServiceBody["routes"] | undefined {
  const hasApprovedInterface =
    approval.requires_interface &&
    approval.desired_ipv4_cidr === body.desired_ipv4_cidr &&
    approval.desired_ipv6_cidr === body.desired_ipv6_cidr;
  const isCovered =
    approval.source_peer_id === source &&
    approval.target_peer_id === body.target_peer_id &&
    (hasApprovedInterface || !body.requires_interface) &&
    (approval.fully_transparent || !body.fully_transparent);
  if (!isCovered) return undefined;
  return body.routes.filter((route) => approval.routes.some((approved) => covers(approved, route)));
}

function covers(approved: Route, route: Route): boolean {
  const isIpv6 = ({ source_cidr, dest_cidr }: Route) => `${source_cidr}${dest_cidr}`.includes(":");
  const isInside = (outer: string | undefined, inner: string | undefined): boolean => {
    if (outer === inner || outer === undefined) return true;
    const wide = parseCidr(outer);
    const narrow = parseCidr(inner ?? "");
    return wide !== undefined && narrow !== undefined && contains(wide, narrow);
  };
  return (
    (approved.source_cidr ?? approved.dest_cidr) !== undefined &&
    isIpv6(approved) === isIpv6(route) &&
    isInside(approved.source_cidr, route.source_cidr) &&
    isInside(approved.dest_cidr, route.dest_cidr)
  );
}
