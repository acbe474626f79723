/** Finds the conntrack entries of release 0.3, which mapped addresses in the host's namespace. */

import type { Tuple } from "../../base/linux/netlink/conntrack.ts";
import { atThisSite, type RouteTable } from "../../plan/contract/route-table.ts";

/** Whether a request came out of the veth with a mapped destination. The inner namespace now translates it first. */
export function wasMappedOnHost(table: RouteTable, { destination }: Tuple): boolean {
  return atThisSite(table, destination).value !== destination.value;
}
