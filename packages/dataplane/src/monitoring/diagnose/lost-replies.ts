/** Reports a LAN beside whose router this host stands, if the LAN's servers get requests but their replies do not return. */

import { fault } from "@arctic/core/faults";
import * as z from "zod";
import { addressFromBytes, formatAddress, formatCidr, type IpAddress, isInCidr } from "../../base/addresses/cidr.ts";
import type { SetCounters } from "../../base/linux/netlink/set-counters.ts";
import type { Runner } from "../../base/linux/runner.ts";
import { listFrom } from "../../base/linux/tool-json.ts";
import type { ScopedFault } from "../../plan/contract/inspection.ts";
import { NFT_TABLE } from "../../plan/desired/names.ts";
import { answeredSet, askedSet, type RoutedLan } from "../../plan/gateway/ruleset/lan-routers.ts";

/** A request or two may still be waiting for their reply. */
const UNANSWERED_PACKETS = 3;

const neighbourSchema = z.object({ dst: z.string(), lladdr: z.string().optional() });

/** A LAN is reported if none of its machines has answered, although one that was asked is present. Never throws. */
export async function lostReplyFaults(
  lans: readonly RoutedLan[],
  { setCounters, runner }: { readonly setCounters: SetCounters; readonly runner: Runner },
): Promise<ScopedFault[]> {
  const faults = lans.map(async ({ link, subnet, address, network }): Promise<ScopedFault[]> => {
    const machinesIn = (set: string, leastPackets: number): IpAddress[] =>
      setCounters(NFT_TABLE, set)
        .flatMap(({ key, packets }) => (packets < leastPackets ? [] : (addressFromBytes(key) ?? [])))
        .filter((machine) => isInCidr(subnet, machine) && isInCidr(network.real, machine));
    const asked = machinesIn(askedSet(subnet.family), UNANSWERED_PACKETS).map(formatAddress);
    if (asked.length === 0 || machinesIn(answeredSet(subnet.family), 0).length > 0) return [];
    const { code, stdout } = await runner.run(["ip", "-j", "neighbour", "show", "dev", link]);
    const present = code === 0 ? listFrom(neighbourSchema, stdout).filter(({ lladdr }) => lladdr !== undefined) : [];
    const machine = asked.sort().find((one) => present.some(({ dst }) => dst === one));
    if (machine === undefined) return [];
    const found = fault("replies_lost", { machine, router: address, network: formatCidr(network.seen) });
    return [{ ...found, severity: "warning" }];
  });
  return (await Promise.all(faults)).flat();
}
