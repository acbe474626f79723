/** Finds the questions about the router that users' own connections have answered. */

import { NOT_PUBLIC } from "@arctic/core/internal/base";
import { type Cidr, formatAddress, type IpAddress, isInCidr, parseCidr } from "../../base/addresses/cidr.ts";
import type { DeleteFlows, TrackedFlow } from "../../base/linux/netlink/conntrack.ts";
import type { Questions } from "./questions.ts";

const PRIVATE = NOT_PUBLIC.flatMap((text) => parseCidr(text) ?? []);

/** Returns the doubted networks and destinations for which this host tracks a working connection. */
export async function provenByTraffic(
  { distant, destinations, lans, own, router }: Questions,
  doubted: readonly Cidr[],
  deleteFlows: DeleteFlows,
): Promise<Set<Cidr>> {
  const isMachine = (address: IpAddress, networks = lans): boolean =>
    networks.some((one) => isInCidr(one, address)) &&
    !own.some(({ value }) => value === address.value) &&
    formatAddress(address) !== router.address;
  const proves = ({ original, reply, hasSeenReply }: TrackedFlow, cidr: Cidr): boolean => {
    if (distant.some(({ real }) => real === cidr))
      return isInCidr(cidr, original.source) || (hasSeenReply && isInCidr(cidr, reply.source));
    if (destinations.includes(cidr))
      return (
        (isInCidr(cidr, original.destination) && isMachine(original.source)) ||
        (hasSeenReply && isInCidr(cidr, reply.destination) && isMachine(reply.source))
      );
    return isMachine(original.source, [cidr]) && !PRIVATE.some((one) => isInCidr(one, original.destination));
  };
  const proven = new Set<Cidr>();
  await deleteFlows((flow) => {
    for (const cidr of doubted) if (!proven.has(cidr) && proves(flow, cidr)) proven.add(cidr);
    return false;
  });
  return proven;
}
