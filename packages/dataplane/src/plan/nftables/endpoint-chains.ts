import { EVIDENCE_MS, MUTE_MS } from "../../base/timing/nftables.ts";
import { markText, TPROXY_MARK } from "../desired/mark.ts";
import { type Chain, expiring, FAMILIES, FAMILY, type NftSet, setOf } from "./nft-objects.ts";

/**
 * The sets that keep the kernel from answering on behalf of a remote endpoint without evidence that it is alive. They
 * hold the servers whose clients may be accepted early, and the muted connections. pegasus/liveness decides what they
 * contain.
 *
 * A worker has no permission to change nftables. It sends a signal instead: a TCP packet with Pegasus' mark and without
 * flags. The output hook copies the packet's addresses into a set and drops the packet. All elements expire, so a dead
 * worker leaves nothing behind.
 */

/**
 * The TCP sequence number that encodes each signal. A mute signal has the same addresses as the socket's own packets.
 */
export const SIGNALS = {
  renew_evidence: 1,
  revoke_evidence: 2,
  mute_nothing: 3,
  mute_acknowledgements: 4,
  mute_everything: 5,
} as const;
export type Signal = keyof typeof SIGNALS;

type Family = (typeof FAMILIES)[number];

const server = (family: Family): string => `${FAMILY[family].ip} daddr . tcp dport`;
const connection = (family: Family): string =>
  `${FAMILY[family].ip} saddr . ${FAMILY[family].ip} daddr . tcp sport . tcp dport`;
const reversed = (family: Family): string =>
  `${FAMILY[family].ip} daddr . ${FAMILY[family].ip} saddr . tcp dport . tcp sport`;

export const ENDPOINT_SETS: readonly NftSet[] = FAMILIES.flatMap((family) => {
  const { type } = FAMILY[family];
  const connectionType = `${type} . ${type} . inet_service . inet_service; ${expiring(`${MUTE_MS / 1000}s`)}`;
  return [
    setOf(`answered${family}`, `mark . ${type} . inet_service; ${expiring(`${EVIDENCE_MS / 1000}s`)}`, []),
    setOf(`failed${family}`, `${type} . inet_service; ${expiring(`${EVIDENCE_MS / 1000}s`)}`, []),
    setOf(`muted_out${family}`, connectionType, []),
    setOf(`muted_in${family}`, connectionType, []),
  ];
});

/** For a SYN that has its service's mark, before the lookup in `answered`. */
export const FORGET_FAILED_SERVERS: readonly string[] = FAMILIES.map(
  (family) => `${server(family)} @failed${family} delete @answered${family} { meta mark . ${server(family)} }`,
);

/** For the prerouting hook, before a packet reaches its socket. */
export const DROP_MUTED_INPUT: readonly string[] = FAMILIES.flatMap((family) => [
  `${reversed(family)} @muted_in${family} jump muted_input`,
  `tcp flags & syn == syn ${reversed(family)} @muted_out${family} jump muted_input`,
]);

/** For the output hook, before connection tracking. */
export const SIGNALS_AND_MUTED_OUTPUT: readonly string[] = [
  `meta mark & 0x0000000f == ${markText(TPROXY_MARK)} tcp flags & (fin | syn | rst | ack) == 0 goto signal`,
  ...FAMILIES.map((family) => `${connection(family)} @muted_out${family} jump muted_output`),
];

export const ENDPOINT_CHAINS: readonly Chain[] = [
  { name: "signal", rules: [...FAMILIES.flatMap(signalRules), "drop"] },
  mutedChain("muted_input", reversed),
  mutedChain("muted_output", connection),
];

function signalRules(family: Family): string[] {
  const on = (signal: Signal, ...statements: string[]): string =>
    `tcp sequence ${SIGNALS[signal]} ${statements.join(" ")}`;
  const output = `@muted_out${family} { ${connection(family)} }`;
  const input = `@muted_in${family} { ${connection(family)} }`;
  return [
    on("renew_evidence", `update @answered${family} { meta mark . ${server(family)} }`),
    on("revoke_evidence", `update @failed${family} { ${server(family)} }`),
    on("mute_nothing", `delete ${output}`, `delete ${input}`),
    on("mute_acknowledgements", `update ${output}`, `delete ${input}`),
    on("mute_everything", `update ${output}`, `update ${input}`),
  ];
}

/**
 * Drops a muted connection's packets. A reset passes, so that an application can give up. A SYN starts a new connection
 * with the same ports, and ends the mute.
 */
function mutedChain(name: string, keyOf: (family: Family) => string): Chain {
  const unmute = FAMILIES.map((family) => {
    const key = `{ ${keyOf(family)} }`;
    return `tcp flags & syn == syn delete @muted_out${family} ${key} delete @muted_in${family} ${key}`;
  });
  return { name, rules: [...unmute, "tcp flags & (syn | rst) == 0 drop"] };
}
