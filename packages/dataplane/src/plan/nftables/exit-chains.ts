import { formatCidr } from "@arctic/core/cidr";
import { outermost } from "../../base/addresses/cidr.ts";
import type { HostAccess } from "../contract/mapped-addresses.ts";
import { LABEL, MASQUERADE_MARK, markText, peerMark, peerTag } from "../desired/mark.ts";
import type { MatchMap, Ruleset } from "../desired/ruleset.ts";
import { countDenial, type Direction, matchConditions, TO_SERVER } from "./access-chains.ts";
import { entryCondition, exitConditions } from "./client-sets.ts";
import { REMEMBER_TUNNELLED } from "./excess-chains.ts";
import { learn, takeKnown } from "./known-flows.ts";
import {
  addressIn,
  type Chain,
  exitMapsWithPrefix,
  FAMILIES,
  FAMILY,
  familyOf,
  ICMPV6,
  IS_FIRST,
  keyExpression,
  mapName,
} from "./nft-objects.ts";
import { checkService } from "./service-limits.ts";
import { FROM_PEER } from "./tunnel-chains.ts";
import { ACCEPT_ANSWERS } from "./udp-answers.ts";

/** The chains of the inner table that filter packets from other sites. */

/** The rate limit for ICMP errors to each peer: enough to inform users, but too low for an attack. */
const ICMP_ERRORS_PER_SECOND = 20;

/**
 * Tests whether a map has a key, for an unmarked packet from a tunnel. It sets and clears the mark, because older
 * kernels refuse a map lookup whose value is unused.
 */
const isKeyOf = (map: string, key: string): string => `meta mark set ${key} map @${map} meta mark set 0`;

/** The maps whose routes get their ports from the access rules. */
const filteredMaps = (maps: readonly MatchMap[]): MatchMap[] => maps.filter(({ ports }) => ports === "allowed");

/** Handles packets from a tunnel. It accepts replies to captured traffic, and packets that an exit service allows. */
export function exitChains(ruleset: Ruleset): Chain[] {
  const { exitPolicy } = ruleset;
  const lookUp = (map: MatchMap, prefix = "exit"): string[] =>
    exitConditions(ruleset, map).map(
      (condition) =>
        `${condition}ct mark set ${exitKey(map)} map @${mapName(prefix, map)} ${map.ports === "all" ? "goto exit_allowed" : "jump rule_exit"}`,
    );
  const lookUps = exitMapsWithPrefix(ruleset.exitMaps).flatMap(({ map, prefix }) => lookUp(map, prefix));
  const toInternet = filteredMaps(ruleset.exitMaps).filter(({ destinationLength }) => destinationLength === 0);
  // The rules of this site's networks do not apply to packets that come from another site.
  const borrowed = filteredMaps(ruleset.entryMaps).map(
    (map) => `${entryCondition(map)}${isKeyOf(mapName("entry", map), keyExpression(map))} goto exit_denied`,
  );
  const only = (direction: "saddr" | "daddr", networks: readonly string[]): string[] =>
    outsideOf(direction, networks).map((match) => `${match} goto exit_denied`);
  return [
    ...refusalChains(ruleset),
    ...answerChains(ruleset),
    {
      name: "exit_masqueraded",
      // The mark carries the request to masquerade across the veth. The label carries it if this part runs in the
      // host's namespace.
      rules: [`${IS_FIRST} ct label set ${LABEL.masqueraded}`, `meta mark set ${markText(MASQUERADE_MARK)} accept`],
    },
    { name: "exit_allowed", rules: [...checkService(ruleset, "exit"), learn("exit"), "goto exit_known"] },
    {
      name: "exit_known",
      rules: [
        ...REMEMBER_TUNNELLED,
        "ct mark @masqueraded goto exit_masqueraded",
        // All other packets keep their source, even if untracked, so the source must not be in this exit's own
        // networks.
        ...(exitPolicy.sources.length > 0
          ? []
          : FAMILIES.map((family) => `${FAMILY[family].ip} saddr @site${family} goto exit_denied`)),
        "accept",
      ],
    },
    {
      name: "exit_lookup",
      rules: [
        ...only("saddr", exitPolicy.sources),
        ...borrowed,
        ...lookUps,
        ...countDenial(ruleset),
        "goto exit_denied",
      ],
    },
    {
      name: "to_port_forward",
      rules: [
        ...only("saddr", exitPolicy.sources),
        ...only("daddr", exitPolicy.allow),
        ...toInternet.flatMap((map) => lookUp(map)),
      ],
    },
    {
      name: "to_host",
      rules: [
        ...allowedHostMatches(exitPolicy).map((match) => `${match} goto exit_lookup`),
        ...addressIn("daddr", ruleset.access?.portForwards ?? []).map((match) => `${match} jump to_port_forward`),
        "goto exit_denied",
      ],
    },
    {
      name: "from_tunnel",
      rules: [
        `ct direction reply ${FROM_PEER} . ct mark @tunnel_flows accept`,
        // Another gateway of the server's network may send the reply.
        ...fromNetworks(ruleset).map((match) => `ct direction reply ct mark @by_rules ${match} accept`),
        "ct direction reply drop",
        takeKnown("exit"),
        ...ACCEPT_ANSWERS,
        ...FAMILIES.flatMap((family) => [
          `${FAMILY[family].ip} saddr @forbidden${family} drop`,
          `${FAMILY[family].ip} daddr @forbidden${family} goto exit_denied`,
        ]),
        ...FAMILIES.flatMap((family) => [
          `${FAMILY[family].ip} saddr @host${family} drop`,
          `${FAMILY[family].ip} daddr @host${family} goto to_host`,
        ]),
        "fib daddr type local drop",
        ...FAMILIES.map(
          (family) =>
            `meta l4proto { tcp, udp } ${FAMILY[family].ip} daddr . th dport @cluster${family} goto exit_denied`,
        ),
        ...only("daddr", exitPolicy.allow),
        "goto exit_lookup",
      ],
    },
  ];
}

/** Matches the packets that a list in the exit's settings excludes. An empty list excludes nothing. */
export function outsideOf(direction: "saddr" | "daddr", networks: readonly string[]): string[] {
  if (networks.length === 0) return [];
  return FAMILIES.map((family) => {
    const own = networks.filter((network) => familyOf(network) === family);
    const { ip, nf } = FAMILY[family];
    return own.length === 0 ? `meta nfproto ${nf}` : `${ip} ${direction} != { ${own.join(", ")} }`;
  });
}

/** Accepts a server's answer from another port. If a rule allows it anyway, it is masqueraded like any flow of that rule. */
function answerChains(ruleset: Ruleset): Chain[] {
  const { exitMaps, access } = ruleset;
  const masquerading = filteredMaps(exitMaps)
    .filter(({ family, destinationLength }) => family === 4 && destinationLength !== 0)
    .flatMap((map) =>
      exitConditions(ruleset, map).map(
        (condition) => `${condition}meta mark set ${exitKey(map)} map @${mapName("exit", map)} meta mark @masqueraded`,
      ),
    );
  // The request may have used another gateway, or a leg that no longer exists. The answer then needs a route of its
  // own.
  const rules = [
    `${FROM_PEER} . ct mark != @tunnel_flows return`,
    ...(access === undefined ? [] : masquerading.map((match) => `${match} jump rule_masquerade`)),
    "meta mark set 0 accept",
  ];
  return [{ name: "udp_answer", rules }];
}

/** Matches the packets that exit_allow_host or a rule lets reach the host. */
export function allowedHostMatches(
  { allowHost, opened = [] }: HostAccess,
  families: readonly (4 | 6)[] = FAMILIES,
  direction: Direction = TO_SERVER,
): string[] {
  const byOwner = allowHost
    .filter(({ cidr }) => families.includes(familyOf(cidr)))
    .map(({ cidr, protocol, port }) =>
      [
        `${direction.server(familyOf(cidr))} ${cidr}`,
        ...(protocol === undefined ? [] : [`meta l4proto ${protocol === "ipv6-icmp" ? ICMPV6 : protocol}`]),
        ...(port === undefined ? [] : [`${direction.port} ${port}`]),
      ].join(" "),
    );
  const byRules = matchConditions(opened, direction, (list, family) => {
    const own = outermost(list.filter((one) => one.family === family)).map(formatCidr);
    return own.length > 0 && families.includes(family) ? `{ ${own.join(", ")} }` : undefined;
  });
  return [...byOwner, ...byRules];
}

/** Matches the packets that another gateway sends from its network to one of this host's networks. */
export const fromNetworks = (ruleset: Ruleset): string[] =>
  filteredMaps(ruleset.exitMaps).flatMap((map) =>
    exitConditions(ruleset, map).map((condition) => `${condition}${isKeyOf(mapName("exit", map), exitKey(map))}`),
  );

const exitKey = (map: MatchMap): string => [FROM_PEER, keyExpression(map)].filter(Boolean).join(" . ");

/**
 * Answers denied packets with an ICMP error through the tunnel that they came from. A map holds the tunnel's mark for
 * the client's address until the error is sent, and no error is sent without a map entry. Errors therefore reach only
 * the packet's sender, at a limited rate.
 */
function refusalChains({ tunnels }: Ruleset): Chain[] {
  const byTunnel = tunnels.map(({ peerIndex }) => `${peerTag(peerIndex)} : goto refusal_${peerIndex}`);
  return [
    ...tunnels.map(({ peerIndex }) => ({
      name: `refusal_${peerIndex}`,
      rules: [
        ...FAMILIES.map((family) => {
          const { nf, ip } = FAMILY[family];
          const wait = `add @refused${family} { ${ip} saddr : ${markText(peerMark(peerIndex))} }`;
          return `meta nfproto ${nf} limit rate ${ICMP_ERRORS_PER_SECOND}/second burst ${ICMP_ERRORS_PER_SECOND} packets ${wait} reject with icmpx type admin-prohibited`;
        }),
        "drop",
      ],
    })),
    {
      name: "exit_denied",
      rules: [
        "fib saddr type != unicast drop",
        ...(byTunnel.length === 0 ? [] : [`${FROM_PEER} vmap { ${byTunnel.join(", ")} }`]),
        "drop",
      ],
    },
  ];
}
