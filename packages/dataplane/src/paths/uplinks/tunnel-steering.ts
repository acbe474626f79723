import { STUN_PORT } from "../../plan/desired/allocation.ts";
import { familyOf } from "../../plan/gateway/uplink-routing.ts";
import { FAMILY } from "../../plan/nftables/nft-objects.ts";
import type { WireguardEndpoint } from "../../tempest/wireguard.ts";

/**
 * Moves the tunnel between uplinks. WireGuard sends from the address at which it last received, and has no setting for
 * the source address. So nftables rewrites the source, the routing rules select the uplink by that source, and the peer
 * roams to the new address.
 */

export interface Steering {
  readonly tunnelPort: number;
  readonly uplinks: readonly string[];
  /** The source address to use for each peer that is known to answer probes from that address. */
  readonly sources: readonly { readonly to: WireguardEndpoint; readonly from: string }[];
  /**
   * Other peers keep their source address, because their NAT may drop packets from a new address. The source is
   * replaced only if it is in this list.
   */
  readonly evictions: readonly { readonly address: string; readonly to: string }[];
}

/** Returns the nftables rules that rewrite the tunnel's source address. Pure. */
export function steeringRules({ tunnelPort, uplinks, sources, evictions }: Steering): string[] {
  const tunnel = `oifname { ${uplinks.map((name) => `"${name}"`).join(", ")} } udp sport { ${tunnelPort}, ${STUN_PORT} }`;
  const rule = (source: string, match: string): string => {
    const { ip } = FAMILY[familyOf(source)];
    return `${tunnel} ${ip} ${match} ${ip} saddr set ${source} accept`;
  };
  const byEndpoint = new Map(sources.map(({ to, from }) => [`${to.address} . ${to.port}`, from]));
  return [
    ...[...Map.groupBy(byEndpoint, ([, from]) => from)].map(([from, own]) =>
      rule(from, `daddr . udp dport { ${own.map(([endpoint]) => endpoint).join(", ")} }`),
    ),
    ...evictions.map(({ address, to }) => rule(to, `saddr ${address}`)),
  ];
}
