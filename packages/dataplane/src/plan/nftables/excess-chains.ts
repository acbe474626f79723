import { ATTEMPT_RATE, EXCESS_LOG_PREFIX, EXCESS_SIGNAL_PROTOCOL } from "../contract/excess.ts";
import { ENTRY_ROLE, markText, PEER_MASK, TPROXY_MARK } from "../desired/mark.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import { type Chain, expiring, FAMILIES, FAMILY, IS_SYN, type NftSet, setOf } from "./nft-objects.ts";

/**
 * Diverts the new connections of a client that exceeds its share away from Pegasus. They pass through the tunnel
 * unchanged, as they would through a router. A client is in the set `excess` if it has emptied its token bucket, or if
 * a worker reports it (pegasus/shares).
 *
 * Only the SYN depends on these sets. Connection tracking steers the other packets, so a connection survives both the
 * end of the client's excess and a restart of the data plane.
 */

/** The number of diverted SYNs per second that are logged to the first worker. It uses them to identify the clients. */
const SAMPLES_PER_SECOND = 10;

const addressSets = (name: string, timeout: string): NftSet[] =>
  FAMILIES.map((family) => setOf(`${name}${family}`, `${FAMILY[family].type}; ${expiring(timeout)}`, []));

export const EXCESS_SETS: readonly NftSet[] = [
  ...addressSets("attempts", "10s"),
  ...addressSets("excess", "5s"),
  // At an exit: the clients that recently opened a connection through the tunnel. The timeout equals TIME-WAIT.
  ...addressSets("tunnelled", "1m"),
];

/** The statements that count a SYN against its client's token bucket. */
export function meterAttempt(family: 4 | 6): string {
  const client = `${FAMILY[family].ip} saddr`;
  const limit = `limit rate over ${ATTEMPT_RATE.perSecond}/second burst ${ATTEMPT_RATE.burst} packets`;
  return `update @attempts${family} { ${client} ${limit} } update @excess${family} { ${client} }`;
}

/**
 * For the raw hook: tracks the TCP from the host that goes through the tunnel. All other TCP terminates at a Pegasus
 * socket.
 */
export const TRACK_EXCESS: readonly string[] = [
  `${IS_SYN} goto track_syn`,
  // An earlier connection with the same ports may have left a socket in TIME-WAIT, which must not take the server's replies.
  ...FAMILIES.map((family) => `${FAMILY[family].ip} daddr @tunnelled${family} accept`),
  "socket transparent 1 notrack",
  "accept",
];

/** For captured TCP, before it goes to Pegasus. */
export const DIVERT_EXCESS: readonly string[] = [
  `ct mark & ${markText(ENTRY_ROLE)} != 0 ${IS_SYN} goto excess`,
  `ct mark & ${markText(ENTRY_ROLE)} != 0 goto to_tunnel`,
  ...FAMILIES.map((family) => `ct state new ${IS_SYN} ${FAMILY[family].ip} saddr @excess${family} goto excess`),
];

/** For packets that an exit allows. */
export const REMEMBER_TUNNELLED: readonly string[] = FAMILIES.map(
  (family) => `${IS_SYN} update @tunnelled${family} { ${FAMILY[family].ip} saddr }`,
);

/** For the output hook. */
export const TAKE_EXCESS_SIGNALS = `meta l4proto ${EXCESS_SIGNAL_PROTOCOL} meta mark & 0x0000000f == ${markText(TPROXY_MARK)} goto excess_signal`;

export function excessChains({ packetLogGroup: group, sharedMarks }: Ruleset): Chain[] {
  const sample = `limit rate ${SAMPLES_PER_SECOND}/second log prefix "${EXCESS_LOG_PREFIX}" group ${group} queue-threshold 1`;
  return [
    {
      name: "track_syn",
      rules: [
        ...FAMILIES.map((family) => `${FAMILY[family].ip} saddr @excess${family} jump track_excess_syn`),
        "notrack accept",
      ],
    },
    // Keep the connection with Pegasus if it has a socket in TIME-WAIT, because that socket would take the packets
    // after the SYN.
    { name: "track_excess_syn", rules: ["socket transparent 1 return", "accept"] },
    {
      name: "excess",
      rules: [
        ...(sharedMarks.length === 0 ? [] : [`meta mark & ${markText(PEER_MASK)} == 0 jump shared`]),
        ...(group === undefined ? [] : [sample]),
        // A client stays in the tunnel for as long as it exceeds the rate.
        ...FAMILIES.map(meterAttempt),
        "goto to_tunnel",
      ],
    },
    {
      name: "excess_signal",
      rules: [...FAMILIES.map((family) => `update @excess${family} { ${FAMILY[family].ip} daddr }`), "drop"],
    },
  ];
}
