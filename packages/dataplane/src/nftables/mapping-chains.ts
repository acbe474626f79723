import { type Cidr, formatAddress, formatCidr } from "../addresses/cidr.ts";
import { VXLAN_PREFIX } from "../planning/names.ts";
import type { Ruleset } from "../planning/ruleset.ts";
import { type Chain, FAMILY, PRIORITY } from "./nft-objects.ts";

/**
 * Maps the addresses of this site's networks one to one, where packets enter and leave the tunnels. Pegasus does the same for
 * TCP. So the host never translates them: firewalld would accept whatever the host has translated.
 */
export function mappingChains({ mapped, countedMarks }: Ruleset): Chain[] {
  const rules = (link: string, side: "saddr" | "daddr", from: "real" | "seen", to: "real" | "seen"): string[] =>
    mapped.map((network) => {
      const { ip } = FAMILY[network.real.family];
      const nat = `${side === "saddr" ? "snat" : "dnat"} ${ip} to ${withHostBits(side, network[to])}`;
      return `${link} "${VXLAN_PREFIX}*" ${ip} ${side} ${formatCidr(network[from])} ${nat}`;
    });
  // With a chain of this type, the kernel also changes a client's port if a client of another site has the same address and port.
  const leaving: Chain = {
    name: "map_source",
    hook: { hook: "postrouting", type: "nat", priority: PRIORITY.srcnat },
    rules: rules("ct mark @mapping oifname", "saddr", "real", "seen"),
  };
  const arriving: Chain = {
    name: "map_destination",
    hook: { hook: "prerouting", type: "nat", priority: PRIORITY.dstnat },
    rules: rules("iifname", "daddr", "seen", "real"),
  };
  return countedMarks.length === 0 ? [] : mapped.length === 0 ? [leaving] : [leaving, arriving];
}

/** The expression for the address that has the packet's host bits in this network. */
function withHostBits(side: "saddr" | "daddr", { family, network, prefix }: Cidr): string {
  const { ip, bits } = FAMILY[family];
  const [hostBits, base] = [(1n << BigInt(bits - prefix)) - 1n, network].map((value) =>
    formatAddress({ family, value }),
  );
  return prefix === bits ? `${base}` : `${ip} ${side} & ${hostBits} | ${base}`;
}
