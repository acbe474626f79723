import { formatCidr, networkOf } from "../../addresses/cidr.ts";
import type { Site } from "../../contract/gateway-report.ts";
import type { Chain } from "../../nftables/nft-objects.ts";
import { isPlainName } from "../../planning/host-links.ts";
import { LABEL } from "../../planning/mark.ts";
import { step } from "./stages.ts";

/**
 * Masquerades IPv4 connections into a LAN by source NAT to the address that `masquerade` would choose. The kernel
 * forgets the connections of `masquerade` when their interface goes down or loses its address, and the host then resets
 * them. Source NAT outlasts that. If the address does not return, outdated-flows.ts deletes the entries.
 *
 * Connections through an uplink's router are left to `masquerade`, which also lets them move to another uplink.
 */
export function lanMasqueradeStep({ links }: Site): Chain {
  const rules = links
    .filter(({ name }) => isPlainName(name))
    .flatMap(({ name, is_uplink, addresses }) =>
      // The first matching rule wins, and the kernel lists the primary address of a subnet first.
      addresses.flatMap((cidr) => {
        const network = networkOf(cidr);
        if (network?.family !== 4 || cidr.startsWith("169.254.")) return [];
        const subnet = formatCidr(network);
        const match = `oifname "${name}" rt ip nexthop ${subnet}${is_uplink ? ` ip daddr ${subnet}` : ""}`;
        return `ct label ${LABEL.masqueraded} ${match} ct label set ${LABEL.lanSource} snat ip to ${cidr.split("/")[0]}`;
      }),
    );
  return step("lan_masquerade", rules);
}
