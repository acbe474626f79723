/** Finds the conntrack entries of release 0.3, which mapped addresses in the host's namespace. */
import { atThisSite, type RouteTable } from "../../contract/route-table.ts";
import type { Tuple } from "../../linux/netlink/conntrack.ts";

/** Whether a request came out of the veth with a mapped destination. The inner namespace now translates it first. */
export function wasMappedOnHost(table: RouteTable, { destination }: Tuple): boolean {
  return atThisSite(table, destination).value !== destination.value;
}
