import { type Cidr, formatAddress, formatCidr } from "../../base/addresses/cidr.ts";
import type { OwnNetwork } from "../contract/route-table.ts";
import { MAPPED_DEVICE_MARK, markText } from "../desired/mark.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import { type Chain, FAMILY, PRIORITY } from "./nft-objects.ts";
import { tunnelLinks } from "./tunnel-chains.ts";

/**
 * One-to-one NAT for this site's mapped networks. It applies where packets enter and leave the tunnels, and to this
 * host's devices. Pegasus does the same for TCP. This keeps destination NAT out of the host's namespace, where
 * firewalld would accept every translated packet.
 */
export function mappingChains(ruleset: Ruleset): Chain[] {
  const { mapped, countedMarks, deviceMapping } = ruleset;
  const rules = (side: Side, inTunnel: string): string[] => [
    ...tunnelLinks(ruleset).flatMap((link) => mappingRules(side, mapped).map((rule) => `${inTunnel} ${link} ${rule}`)),
    ...mappingRules(side, deviceMapping?.networks ?? []).map(
      (rule) => `ct mark ${markText(MAPPED_DEVICE_MARK)} ${rule}`,
    ),
  ];
  // Even without rules, a NAT chain makes the kernel change a client's port if a client of another site has the same
  // address and port.
  const leaving: Chain = {
    name: "map_source",
    hook: { hook: "postrouting", type: "nat", priority: PRIORITY.srcnat },
    rules: rules("saddr", "ct mark @mapping oifname"),
  };
  const arriving: Chain = {
    name: "map_destination",
    hook: { hook: "prerouting", type: "nat", priority: PRIORITY.dstnat },
    rules: rules("daddr", "iifname"),
  };
  if (countedMarks.length === 0 && deviceMapping === undefined) return [];
  return mapped.length === 0 ? [leaving] : [leaving, arriving];
}

type Side = "saddr" | "daddr";

/** The rules that give a client of this site its mapped address (`saddr`), or a server its real address (`daddr`). */
export function mappingRules(side: Side, networks: readonly OwnNetwork[]): string[] {
  return networks.map(({ real, seen }) => {
    const { ip } = FAMILY[real.family];
    return side === "saddr"
      ? `${ip} saddr ${formatCidr(real)} snat ${ip} to ${withHostBits(side, seen)}`
      : `${ip} daddr ${formatCidr(seen)} dnat ${ip} to ${withHostBits(side, real)}`;
  });
}

/** The expression that combines this network's prefix with the packet's host bits. */
function withHostBits(side: Side, { family, network, prefix }: Cidr): string {
  const { ip, bits } = FAMILY[family];
  const hostBits = formatAddress({ family, value: (1n << BigInt(bits - prefix)) - 1n });
  const base = formatAddress({ family, value: network });
  return prefix === bits ? base : `${ip} ${side} & ${hostBits} | ${base}`;
}
