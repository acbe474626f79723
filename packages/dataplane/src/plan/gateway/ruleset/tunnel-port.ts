/** Steps for packets on the tunnel's UDP port that need handling outside WireGuard: STUN and fragments. */

import { STUN_PORT, UPLINK_PROBE_PORT } from "../../desired/allocation.ts";
import type { HostConfig } from "../../desired/host-info.ts";
import { UPLINK_PROBE_PREFIX } from "../../desired/names.ts";
import { fragmentSendersSet, tunnelBytes, UNFRAGMENTED_MTUS } from "../../desired/tunnel.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { type Chain, expiring, FAMILIES, FAMILY, setOf } from "../../nftables/nft-objects.ts";
import { step } from "./stages.ts";

/** STUN's magic cookie (RFC 8489). */
const COOKIE = "2112a442";
/** Matches a STUN binding request or response. No WireGuard packet begins with these bytes. */
const IS_BINDING = "@th,64,16 { 1, 257 }";

/**
 * Lets Pegasus' STUN and the probes of uplinks share the tunnel's port with WireGuard. They then take the tunnel's path through
 * firewalls and NATs.
 */
export function stunSteps({ tunnelPort }: HostConfig): Chain[] {
  return [
    step("stun_out", [`udp sport { ${STUN_PORT}, ${UPLINK_PROBE_PORT} } udp sport set ${tunnelPort}`]),
    step(
      "stun_in",
      [
        `@th,96,64 0x${COOKIE}${UPLINK_PROBE_PREFIX} udp dport set ${UPLINK_PROBE_PORT}`,
        `udp dport ${tunnelPort} udp dport set ${STUN_PORT}`,
      ],
      `udp dport ${tunnelPort} @th,96,32 0x${COOKIE} ${IS_BINDING}`,
    ),
  ];
}

/** The headers of UDP and WireGuard, and the authentication tag. */
const OVERHEAD_BYTES = 8 + 16 + 16;
const IPV4_MORE_FRAGMENTS = "0x2000";

/**
 * Records the senders of WireGuard packets that arrive in fragments, before the kernel reassembles them. The tunnel
 * then ignores those senders' MTU probes of that size. Forbidding fragmentation is not an option, because WireGuard
 * does not copy the DF bit.
 *
 * Each size has its own sets, because nft before 1.0.3 does not accept a length as part of a key.
 */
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
  const isFragment = [`ip frag-off & ${IPV4_MORE_FRAGMENTS} != 0`, "meta nfproto ipv6 exthdr frag exists"];
  return {
    sets: records.map(({ set }) => set),
    chains: [
      step(
        "tunnel_fragments",
        records.map(({ rule }) => rule),
        ...isFragment,
      ),
    ],
  };
}
