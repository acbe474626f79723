import { MAPPED_DEVICE_MARK, markText, REFUSE_ROLE } from "../desired/mark.ts";
import type { DeviceMapping, Ruleset } from "../desired/ruleset.ts";
import { VETH } from "../desired/veth.ts";
import { allowedHostMatches, outsideOf } from "./exit-chains.ts";
import { addressIn, type Chain } from "./nft-objects.ts";

/**
 * Forwards traffic from this host's devices into its own mapped networks. The host routes a mapped address into the
 * veth. The inner namespace applies an exit's checks and translation, and hands the packet back. The host then treats
 * it like a packet from another site. Pegasus does not proxy these connections.
 */

const MARK = markText(MAPPED_DEVICE_MARK);
const FROM_HOST = `iifname "${VETH.inner.name}"`;

/** The rules for the other chains of the inner table. All lists are empty if there is nothing to map. */
export interface DeviceMappingRules {
  /** For the raw hook. NAT needs connection tracking, which TCP from the host otherwise skips. */
  readonly tracked: readonly string[];
  /** For `capture`, after the replies and before the entry's routes. */
  readonly captured: readonly string[];
  /** For the forward hook, where both directions have their real addresses. */
  readonly forwarded: readonly string[];
}

export function deviceMappingRules({ deviceMapping }: Ruleset): DeviceMappingRules {
  if (deviceMapping === undefined) return { tracked: [], captured: [], forwarded: [] };
  const { networks } = deviceMapping;
  const [mapped] = addressIn(
    "daddr",
    networks.map(({ seen }) => seen),
  );
  const [real] = addressIn(
    "saddr",
    networks.map(({ real }) => real),
  );
  const request = `${FROM_HOST} ip saddr @devices4 ${mapped}`;
  const answer = `${FROM_HOST} ${real} ip daddr @devices4`;
  return {
    tracked: [`${request} accept`, `${answer} accept`],
    captured: [
      `ct mark ${MARK} ct state related accept`,
      `${request} goto from_device`,
      // The host sends a server's answer from another port here (udp-answers.ts).
      `meta l4proto udp ${answer} ct mark set ${MARK} accept`,
    ],
    forwarded: [`ct mark ${MARK} goto rule_answer`],
  };
}

export const deviceMappingChains = ({ deviceMapping }: Ruleset): Chain[] =>
  deviceMapping === undefined ? [] : chainsOf(deviceMapping);

function chainsOf({ exitPolicy, masqueraded }: DeviceMapping): Chain[] {
  const refusing = (matches: readonly string[]) => matches.map((match) => `${match} goto refused`);
  return [
    {
      name: "from_device",
      rules: [
        // Drop packets that NAT would skip, because the host would send them here again.
        "ct state invalid,untracked drop",
        "ip daddr @forbidden4 goto refused",
        ...allowedHostMatches(exitPolicy, [4]).map((match) => `ip daddr @host4 ${match} goto device_exit`),
        ...refusing(["ip daddr @host4", ...outsideOf("daddr", exitPolicy.allow)]),
        "goto device_exit",
      ],
    },
    {
      name: "device_exit",
      rules: [
        ...refusing(outsideOf("saddr", exitPolicy.sources)),
        "jump to_mapped_server",
        `meta mark & ${markText(REFUSE_ROLE)} != 0 jump denied`,
        `meta mark & ${markText(REFUSE_ROLE)} != 0 goto refused`,
        `ct mark set ${MARK}`,
        ...addressIn("daddr", masqueraded).map((match) => `${match} goto exit_masqueraded`),
        "accept",
      ],
    },
  ];
}
