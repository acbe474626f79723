import {
  HANDSHAKE_ONLY_MARK,
  markText,
  OWN_SERVER_MARK,
  REFUSE_ROLE,
  REFUSED_MARK,
  TPROXY_MARK,
} from "../desired/mark.ts";
import { connectedListener } from "../desired/names.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import { FORGET_FAILED_SERVERS } from "./endpoint-chains.ts";
import { meterAttempt } from "./excess-chains.ts";
import { type Chain, FAMILIES, FAMILY, IS_SYN } from "./nft-objects.ts";

/**
 * The rules that deliver TCP to Pegasus. The kernel answers a client's SYN only if the destination has answered within
 * the last second (endpoint-chains.ts). Otherwise it drops the SYN and gives Pegasus a copy. When the exit has
 * connected, Pegasus reinjects the SYN through the loopback interface.
 */

const ROLE_MASK = "0x0000000f";
export const IS_FIRST_PACKET = IS_SYN;

/** The log prefix of a reset with which a client abandons its handshake. */
export const ABANDONED_LOG_PREFIX = "abandoned";

/**
 * For the output hook of an exit. Drops the last step of a handshake that only tests the server. Pegasus resets that
 * handshake instead, so the server's program never sees a connection.
 */
export const DROP_HANDSHAKE_ACK = `meta mark & 0xfffffff0 == ${markText(HANDSHAKE_ONLY_MARK)} tcp flags & (syn | rst) == 0 drop`;

/** Matches a packet of a connection that Pegasus has, but not a packet for one of its listeners. */
export const HAS_OPEN_SOCKET = "socket transparent 1 socket wildcard 0";

/**
 * Delivers the packets of open connections to Pegasus. That includes the SYN of a client that has restarted: the kernel
 * answers it with an ACK, and the client resets the old connection (RFC 9293, section 3.5.1). A socket in TIME-WAIT
 * does not match.
 */
export const TAKE_OPEN_CONNECTIONS = `meta l4proto tcp ${HAS_OPEN_SOCKET} meta mark set ${markText(TPROXY_MARK)} accept`;

type Capture = Pick<Ruleset, "capturePort" | "packetLogGroup">;

/**
 * Delivers a TCP connection to the process that listens on the port. Without a listener, TPROXY lets the packet
 * continue and the host would forward it, so the last rule sends a reset.
 */
export function tproxyRules(port: number, { packetLogGroup: group }: Capture): string[] {
  const to = { 4: `tproxy ip to 127.0.0.1:${port}`, 6: `tproxy ip6 to [::1]:${port}` };
  const first =
    group === undefined
      ? []
      : [
          `meta l4proto tcp meta mark set meta mark & 0xfffffff0 | ${markText(TPROXY_MARK)}`,
          // The packets of an open connection do not get here, so this socket is still in its handshake.
          `tcp flags & rst == rst socket transparent 1 log prefix "${ABANDONED_LOG_PREFIX}" group ${group} queue-threshold 1`,
          ...FORGET_FAILED_SERVERS,
          ...FAMILIES.flatMap((family) => {
            const isAttempt = `${IS_FIRST_PACKET} meta mark . ${FAMILY[family].ip} daddr . tcp dport != @answered${family}`;
            return [
              `${isAttempt} ${meterAttempt(family)}`,
              `${isAttempt} ${to[family]} log prefix "${port}" group ${group} queue-threshold 1 drop`,
            ];
          }),
        ];
  return [
    ...first,
    ...FAMILIES.map(
      (family) =>
        `meta nfproto ${FAMILY[family].nf} meta l4proto tcp ${to[family]} meta mark set ${markText(TPROXY_MARK)} accept`,
    ),
    "meta l4proto tcp reject with tcp reset",
  ];
}

/**
 * Accepts the SYNs that Pegasus reinjects. They are untracked, so that other programs' NAT does not change them. A service
 * with an interface has its own port, because a worker cannot find that service by a retired worker's SYN alone.
 */
export function connectedChain({ capturePort, packetLogGroup, serviceLinks }: Ruleset): Chain[] {
  if (packetLogGroup === undefined) return [];
  const listener = connectedListener(packetLogGroup);
  const rulesFor = (port: number): string[] =>
    FAMILIES.map((family) => {
      const { nf, ip } = FAMILY[family];
      const address = family === 4 ? listener[4] : `[${listener[6]}]`;
      return `meta nfproto ${nf} meta l4proto tcp tproxy ${ip} to ${address}:${port} accept`;
    });
  const ofInterfaces = serviceLinks.flatMap((link) =>
    rulesFor(link.capturePort).map(
      (rule) => `meta mark & 0xfffffff0 == ${markText(link.mark - (link.mark % 0x10))} ${rule}`,
    ),
  );
  return [{ name: "connected", rules: [...ofInterfaces, ...rulesFor(capturePort), "drop"] }];
}

export const toConnected = ({ packetLogGroup }: Capture): string[] =>
  packetLogGroup === undefined
    ? []
    : [
        `iifname "lo" ct state untracked meta mark & ${ROLE_MASK} == ${markText(TPROXY_MARK)} ${IS_FIRST_PACKET} goto connected`,
      ];

export const untrackedRules = ({ packetLogGroup }: Capture): string[] =>
  packetLogGroup === undefined
    ? []
    : [`meta mark & ${ROLE_MASK} == ${markText(TPROXY_MARK)} ${IS_FIRST_PACKET} notrack`];

/** For the output hook: refuses a connection, or remembers that its destination has answered. */
export const connectResultRules = ({ packetLogGroup }: Capture): string[] =>
  packetLogGroup === undefined
    ? []
    : [
        `meta mark ${markText(REFUSED_MARK)} meta l4proto tcp reject with tcp reset`,
        ...FAMILIES.map((family) => {
          const element = `meta mark . ${FAMILY[family].ip} daddr . tcp dport`;
          return `ct state untracked meta mark & ${ROLE_MASK} == ${markText(TPROXY_MARK)} ${IS_FIRST_PACKET} update @answered${family} { ${element} } accept`;
        }),
      ];

/**
 * For the output hook of an exit without an inner namespace. Pegasus connects to the host's own programs from the client's address,
 * so their replies must return to Pegasus instead of taking the route to the client.
 */
export const RETURN_TO_PEGASUS: readonly string[] = [
  `oifname "lo" ct state new ct mark 0 ${IS_FIRST_PACKET} fib saddr type != local ct mark set ${markText(OWN_SERVER_MARK)}`,
  `ct direction reply ct mark ${markText(OWN_SERVER_MARK)} meta mark set ${markText(TPROXY_MARK)}`,
];

/**
 * Captures everything that a service's own interface forwards.
 * @param checks the rules that refuse a marked packet if its service may not carry it
 */
export function serviceLinkRules(mark: number, port: number, capture: Capture, checks: readonly string[]): string[] {
  const taken =
    (mark & REFUSE_ROLE) === 0
      ? [
          ...checks.map((rule) => `meta l4proto tcp meta mark set ${markText(mark)} ${rule}`),
          `meta l4proto tcp meta mark set ${markText(mark)} jump enter_unproxied`,
          ...tproxyRules(port, capture),
          `meta mark set ${markText(mark)} goto to_tunnel`,
        ]
      : ["goto refused"];
  return [
    "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, nd-router-solicit, nd-router-advert } return",
    "fib daddr type { local, broadcast, anycast, multicast } return",
    `meta mark & ${ROLE_MASK} == ${markText(TPROXY_MARK)} return`,
    ...taken,
  ];
}
