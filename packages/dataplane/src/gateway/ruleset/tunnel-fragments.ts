import type { TableParts } from "../../nftables/nft.ts";
import { expiring, FAMILIES, FAMILY, setOf } from "../../nftables/nft-objects.ts";
import type { HostConfig } from "../../planning/host-info.ts";
import { fragmentSendersSet, tunnelBytes, UNFRAGMENTED_MTUS } from "../../planning/tunnel.ts";
import { step } from "./stages.ts";

/**
 * Records the senders of WireGuard packets that arrive in fragments, before the kernel reassembles them. The tunnel then ignores
 * their MTU probes of that size. It cannot forbid fragmentation instead, because WireGuard does not copy the DF bit.
 *
 * Each size has its own sets, because nft before 1.0.3 does not accept a length as part of a key.
 */

/** The headers of UDP and WireGuard, and the authentication tag. */
const OVERHEAD_BYTES = 8 + 16 + 16;
const IPV4_MORE_FRAGMENTS = "0x2000";

export function tunnelFragmentParts({ tunnelPort }: HostConfig): TableParts {
  const records = FAMILIES.flatMap((family) =>
    UNFRAGMENTED_MTUS.map((mtu) => {
      const { ip, type } = FAMILY[family];
      const name = fragmentSendersSet(family, mtu);
      const udpLength = OVERHEAD_BYTES + tunnelBytes(mtu);
      return {
        set: setOf(name, `${type} . inet_service; ${expiring("5s")}`, []),
        rule: `udp dport ${tunnelPort} udp length ${udpLength} update @${name} { ${ip} saddr . udp sport }`,
      };
    }),
  );
  const skipWholePackets = [
    `ip frag-off & ${IPV4_MORE_FRAGMENTS} == 0 return`,
    "meta nfproto ipv6 exthdr frag missing return",
  ];
  return {
    sets: records.map(({ set }) => set),
    chains: [step("tunnel_fragments", [...skipWholePackets, ...records.map(({ rule }) => rule)])],
  };
}
