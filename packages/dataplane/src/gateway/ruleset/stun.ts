import type { Chain } from "../../nftables/nft-objects.ts";
import { LINE_PROBE_PORT, STUN_PORT } from "../../planning/allocation.ts";
import type { HostConfig } from "../../planning/host-info.ts";
import { LINE_PROBE_PREFIX } from "../../planning/names.ts";
import { step } from "./stages.ts";

/** STUN's magic cookie (RFC 8489). */
const COOKIE = "2112a442";
/** A binding request and its answer. No WireGuard packet begins with these bytes. */
const IS_BINDING = "@th,64,16 { 1, 257 }";

/**
 * Lets Pegasus' STUN and the probes of uplinks share the tunnel's port with WireGuard. They then take the tunnel's path through
 * firewalls and NATs.
 */
export function stunSteps({ tunnelPort, cannotRewritePorts }: HostConfig): Chain[] {
  if (cannotRewritePorts === true) return [];
  return [
    step("stun_out", [`udp sport { ${STUN_PORT}, ${LINE_PROBE_PORT} } udp sport set ${tunnelPort}`]),
    step("stun_in", [
      `udp dport ${tunnelPort} ${IS_BINDING} @th,96,64 0x${COOKIE}${LINE_PROBE_PREFIX} udp dport set ${LINE_PROBE_PORT}`,
      `udp dport ${tunnelPort} ${IS_BINDING} @th,96,32 0x${COOKIE} udp dport set ${STUN_PORT}`,
    ]),
  ];
}
