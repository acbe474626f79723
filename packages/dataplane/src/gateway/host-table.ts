import { contains, ICMPV6 } from "@arctic/core/match";
import { type Cidr, formatAddress, Prefixes } from "../addresses/cidr.ts";
import type { TableParts } from "../nftables/nft.ts";
import {
  addressIn,
  type Chain,
  expiring,
  FAMILIES,
  FAMILY,
  IS_FIRST,
  keyExpression,
  mapName,
  type NftSet,
  setOf,
} from "../nftables/nft-objects.ts";
import { ANSWER_KEY, REQUEST_EXPIRY, REQUEST_KEY, REQUEST_TYPE, requestMap } from "../nftables/udp-answers.ts";
import { STUN_PORT } from "../planning/allocation.ts";
import type { HostConfig, HostRoute } from "../planning/host-info.ts";
import { DEVICE_LINK, SERVICE_LINK_PREFIX, VXLAN_PREFIX } from "../planning/names.ts";
import type { CapturedRoute, Captures } from "./captures.ts";
import type { OpenedLinks } from "./forwarding.ts";
import { HOST_MARK, LABEL, TRACE_PAYLOAD } from "./host-marks.ts";
import { betweenSites, keepSource } from "./own-networks.ts";
import { FIRST, hook, LAST, RETURN_PATH_CHAINS, RETURN_PATH_SETS, setMark, VETH_NAME } from "./return-path.ts";

/** The host's nftables table. It accepts nothing that the host's firewall drops. It drops services' packets that would leave in the clear. */

export interface HostRuleset {
  readonly captures: Captures;
  /** The interfaces of services. */
  readonly serviceLinks: readonly string[];
  readonly openedLinks: OpenedLinks;
  readonly hasExits: boolean;
  /** The host's networks that exits lead into. */
  readonly exitNetworks: readonly Cidr[];
  readonly routes: readonly HostRoute[];
  /** The networks of the links without a peer on them. */
  readonly lans: readonly Cidr[];
  readonly config: HostConfig;
}

const OUR_LINKS = `"${VXLAN_PREFIX}*"`;

/** The map that leads a server's answer from another port to its client. */
const HOST_CLIENTS = "host_clients";
/** Its keys. Older kernels refuse a rule that only tests whether a map has a key. */
const HOST_REQUESTS = "host_requests";
export const ANSWER_SETS: readonly NftSet[] = [
  requestMap(HOST_CLIENTS, "ipv4_addr"),
  setOf(HOST_REQUESTS, `${REQUEST_TYPE}; ${REQUEST_EXPIRY}`, []),
];

/** The set of the destinations whose packets have lately been in a routing loop. */
export const routingLoopSet = (family: 4 | 6): string => `routing_loop${family}`;

/** Pure. */
export function hostTable(ruleset: HostRuleset): TableParts {
  const lookups = lookupsFrom(ruleset.captures.routes);
  return {
    sets: [
      ...lookups.map(({ set }) => set),
      ...RETURN_PATH_SETS,
      ...(ruleset.hasExits ? ANSWER_SETS : []),
      ...FAMILIES.map((family) =>
        setOf(routingLoopSet(family), `${FAMILY[family].type}; size 8; flags dynamic,timeout; timeout 10m`, []),
      ),
      ...FAMILIES.map((family) => setOf(`servers${family}`, `${FAMILY[family].type}; ${SERVER_EXPIRY}`, [])),
    ],
    chains: [
      ...RETURN_PATH_CHAINS,
      ...leakChains(lookups, ruleset),
      ...outsideChains(ruleset.captures),
      keepSourceChain(lookups, ruleset),
      ...forwardChains(ruleset),
      ...VETH_CHAINS,
      ...TRACE_CHAINS,
      ...(ruleset.hasExits ? UDP_ANSWER_CHAINS : []),
    ],
  };
}

/** Lets Pegasus exchange STUN on the tunnel's port, next to WireGuard. */
export function stunChains({ tunnelPort, cannotRewritePorts }: HostConfig): Chain[] {
  if (cannotRewritePorts === true) return [];
  // STUN's first bytes are never WireGuard's.
  const arrived = [1, 257].map(
    (type) => `udp dport ${tunnelPort} @th,64,16 ${type} @th,96,32 0x2112a442 udp dport set ${STUN_PORT}`,
  );
  return [
    { name: "stun_out", rules: [hook("filter", "output", -300), `udp sport ${STUN_PORT} udp sport set ${tunnelPort}`] },
    // After the rules of firewalls, which see a packet for the tunnel's port.
    { name: "stun_in", rules: [hook("filter", "input", 50), ...arrived] },
  ];
}

/** The captured routes of one family and the same prefix lengths. */
interface Lookup {
  readonly family: 4 | 6;
  readonly length: number;
  readonly hasSource: boolean;
  readonly set: NftSet;
  /** The part of a rule that matches them. */
  readonly match: string;
}

function lookupsFrom(routes: readonly CapturedRoute[]): Lookup[] {
  const groups = Map.groupBy(routes, ({ source, destination: to }) => `${to.family} ${to.prefix} ${source?.prefix}`);
  return [...groups.values()].flatMap((group): Lookup[] => {
    const [first] = group;
    if (first === undefined) return [];
    const { family, prefix: destinationLength } = first.destination;
    const lengths = { family, sourceLength: first.source?.prefix, destinationLength };
    const sides = ({ source, destination }: CapturedRoute) => [source, destination].filter((one) => one !== undefined);
    const types = sides(first).map(() => FAMILY[family].type);
    const keys = group.map((route) => sides(route).map(({ network }) => formatAddress({ family, value: network })));
    const name = mapName("captured", lengths);
    const set = setOf(
      name,
      types.join(" . "),
      keys.map((key) => key.join(" . ")),
    );
    const match = `${keyExpression(lengths)} @${name}`;
    return [{ family, length: destinationLength, hasSource: first.source !== undefined, set, match }];
  });
}

/** A rule, and its place in an order from the longest prefix to the shortest. */
interface Ranked {
  readonly rank: number;
  readonly rule: string;
}

const longestFirst = (rules: readonly Ranked[]): string[] =>
  rules.toSorted((a, b) => b.rank - a.rank).map(({ rule }) => rule);

/** Returns from the chain if a packet leaves by the link of one of these routes. */
function returnBy<R extends HostRoute>(routes: readonly R[], rankOf: (route: R) => number): Ranked[] {
  const ways = routes.flatMap((route) => route.links.map((link) => ({ link, route, rank: rankOf(route) })));
  const groups = Map.groupBy(ways, ({ link, route, rank }) => `${link} ${route.network.family} ${rank}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const networks = [first, ...others].map(({ route }) => route.network);
    return [{ rank: first.rank, rule: `oifname "${first.link}" ${addressIn("daddr", networks).join()} return` }];
  });
}

/** The safeguard beside the routes: it sees a captured packet that does not go into the veth. */
function leakChains(lookups: readonly Lookup[], { captures, config }: HostRuleset): Chain[] {
  const winners = returnBy(
    captures.hostRoutes,
    ({ network, isConnected }) => network.prefix + (isConnected ? 0.5 : -0.5),
  );
  const captured = (only: readonly Lookup[], verdict: (length: number) => string): string[] => [
    `oifname ${OUR_LINKS} return`,
    'oifname "lo" return',
    ...longestFirst([
      ...winners,
      ...only.map(({ length, match }) => ({ rank: length, rule: `${match} ${verdict(length)}` })),
    ]),
  ];
  const exempt = (isOwn: boolean): string[] =>
    FAMILIES.flatMap((family) => {
      const endpoints = captures.exempt.filter((one) => one.family === family && (isOwn || !one.isOwnOnly));
      const elements = endpoints.map(({ address, port }) => `${address} . ${port}`).join(", ");
      return elements === ""
        ? []
        : [`meta l4proto { tcp, udp } ${FAMILY[family].ip} daddr . th dport { ${elements} } accept`];
    });
  const notCaptured = [
    `ct direction reply ct label ${LABEL.outside} accept`,
    "fib daddr type { broadcast, multicast } accept",
  ];
  const ownPorts = captures.ownPorts.map(({ protocol, port }) => `${protocol} . ${port}`);
  const ownExempt = config.capturesOwnTraffic
    ? [...notCaptured, `meta l4proto . th sport { ${ownPorts.join(", ")} } accept`, ...exempt(true)]
    : ["accept"];
  const bySource = lookups.filter(({ hasSource, length }) => hasSource && length > 0);
  return [
    { name: "own_leak", rules: [...ownExempt, "drop"] },
    { name: "forwarded_leak", rules: ["fib saddr type local accept", ...notCaptured, ...exempt(false), "drop"] },
    { name: "leak", rules: ["fib saddr type local goto own_leak", "goto forwarded_leak"] },
    // A flowtable learns a flow's route in the hook `forward`. Its later packets meet no hook at all.
    {
      name: "passing",
      rules: [hook("filter", "forward", FIRST + 3), ...captured(lookups, () => "goto forwarded_leak")],
    },
    {
      name: "leaving",
      rules: [
        hook("filter", "postrouting", FIRST + 1),
        ...captured(lookups, (length) => (length > 0 ? "goto leak" : "goto forwarded_leak")),
      ],
    },
    // The kernel routes a datagram of an unbound socket before it has a source, so a rule by source misses it.
    { name: "own_rerouted", rules: [...ownExempt, setMark(HOST_MARK.veth)] },
    { name: "own_sent", rules: [hook("route", "output", LAST - 1), ...captured(bySource, () => "goto own_rerouted")] },
  ];
}

/** A connection that reaches the host by another link is answered by that link, as a port forward needs it. Not so between two networks. */
function outsideChains({ routes }: Captures): Chain[] {
  const fromDestinations = addressIn(
    "saddr",
    routes.map(({ destination }) => destination),
  );
  const answer = `ct direction reply ct label ${LABEL.outside} meta mark 0 ${setMark(HOST_MARK.ordinary)}`;
  const notBetweenSites = FAMILIES.map((family) => `${betweenSites(family)} return`);
  return [
    {
      name: "outside",
      rules: [
        hook("filter", "prerouting", LAST - 1),
        ...notBetweenSites,
        `iifname != ${OUR_LINKS} ${answer}`,
        // Such a packet comes from the network's other gateway. The host's error about it has the uplink's address.
        ...FAMILIES.map((family) => `${betweenSites(family, "daddr")} return`),
        ...fromDestinations.map(
          (match) => `ct state new iifname != ${OUR_LINKS} iifname != "lo" ${match} ct label set ${LABEL.outside}`,
        ),
      ],
    },
    { name: "own_outside", rules: [hook("route", "output", LAST - 1), ...notBetweenSites, answer] },
  ];
}

/**
 * A service that takes packets by their source or by its interface needs their real source. Docker, for one, masquerades on
 * every link. The first NAT rule that matches decides, so this one translates the source to itself.
 */
function keepSourceChain(lookups: readonly Lookup[], { serviceLinks }: HostRuleset): Chain {
  return {
    name: "keep_source",
    rules: [
      hook("nat", "postrouting", 90),
      `oifname != ${VETH_NAME} return`,
      ...lookups.filter(({ hasSource }) => hasSource).map(({ family, match }) => `${match} ${keepSource(family)}`),
      ...(serviceLinks.length === 0
        ? []
        : FAMILIES.map((family) => `iifname ${names(serviceLinks)} ${keepSource(family)}`)),
    ],
  };
}

const names = (links: readonly string[]): string => `{ ${links.map((link) => `"${link}"`).join(", ")} }`;

function forwardChains({ serviceLinks, openedLinks, exitNetworks, routes, lans }: HostRuleset): Chain[] {
  const remembered = new Prefixes(exitNetworks);
  const inside = routes.filter(
    ({ network, selectors }) => selectors?.length !== 0 && remembered.longestAround(network) !== undefined,
  );
  const byLength = Map.groupBy(exitNetworks, ({ family, prefix }) => `${family} ${prefix}`);
  const refusals = [...byLength.values()].map((networks) => ({
    rank: networks[0]?.prefix ?? 0,
    rule: `${addressIn("daddr", networks).join()} goto lost_network`,
  }));
  const closed = FAMILIES.flatMap((family) => {
    const isAll = family === 6 && openedLinks.areAll6;
    const links = isAll ? `!= ${OUR_LINKS}` : names(openedLinks[family]);
    return isAll || openedLinks[family].length > 0 ? [`meta nfproto ${FAMILY[family].nf} iifname ${links} drop`] : [];
  });
  return [
    {
      name: "routing_loop",
      rules: [
        ...FAMILIES.map((family) => `update @${routingLoopSet(family)} { ${FAMILY[family].ip} daddr }`),
        "meta l4proto tcp reject with tcp reset",
        "reject with icmpx type host-unreachable",
      ],
    },
    {
      // A packet of the host's own LAN that returns from a service and would enter one again is in a routing loop.
      name: "loop_check",
      rules: addressIn("saddr", lans).map((match) => `${match} goto routing_loop`),
    },
    // An error to a server in that network would follow the default route, too, and quotes the packet.
    { name: "lost_network", rules: [`iifname ${OUR_LINKS} reject with icmpx type host-unreachable`, "drop"] },
    {
      name: "to_exit_networks",
      rules: longestFirst([...returnBy(inside, ({ network }) => network.prefix + 0.5), ...refusals]),
    },
    {
      name: "forwarded",
      rules: [
        hook("filter", "forward", FIRST + 1),
        `iifname ${VETH_NAME} oifname ${VETH_NAME} ct state new goto loop_check`,
        `oifname ${OUR_LINKS} return`,
        `iifname ${OUR_LINKS} goto to_exit_networks`,
        ...(serviceLinks.length === 0 ? [] : [`iifname ${names(serviceLinks)} drop`]),
        // If the host loses its address in a LAN, the servers' replies to that address would follow the default route.
        ...withinOne(exitNetworks, lans).map((match) => `${match} jump to_exit_networks`),
        ...(closed.length === 0 ? [] : [`oifname "${DEVICE_LINK}" return`]),
        ...closed,
      ],
    },
  ];
}

/** Matches packets whose source and destination lie in the same network. A network around one of the LANs does not count. */
function withinOne(networks: readonly Cidr[], lans: readonly Cidr[]): string[] {
  const innermost = networks.filter((one) => !lans.some((lan) => one.prefix < lan.prefix && contains(one, lan)));
  return [...Map.groupBy(innermost, ({ family, prefix }) => `${family} ${prefix}`).values()].flatMap((alike) => {
    const [{ family, prefix } = { family: 4, prefix: 0 } as const] = alike;
    const pairs = alike.map(({ network }) => formatAddress({ family, value: network })).map((one) => `${one} . ${one}`);
    return `${keyExpression({ family, sourceLength: prefix, destinationLength: prefix })} { ${pairs.join(", ")} }`;
  });
}

const SERVER_EXPIRY = expiring("1h");

const VETH_CHAINS: readonly Chain[] = [
  {
    name: "own_source_forged",
    rules: [
      hook("filter", "prerouting", -191),
      `iifname ${OUR_LINKS} ct state new,invalid,untracked meta nfproto ipv4 fib saddr type local drop`,
    ],
  },
  {
    // These labels tell later which flows are older than their route.
    name: "entering_veth",
    rules: [
      hook("filter", "postrouting", LAST),
      `oifname != ${OUR_LINKS} return`,
      `${IS_FIRST} iifname "${SERVICE_LINK_PREFIX}*" ct label set ${LABEL.ofInterface}`,
      `${IS_FIRST} ct label set ${LABEL.captured}`,
    ],
  },
  {
    name: "unknown_server",
    rules: [...FAMILIES.map((family) => `${FAMILY[family].ip} saddr @servers${family} return`), "drop"],
  },
  {
    // Pegasus resets a segment that belongs to no connection. A scanner would take that for a machine, also if there is none.
    name: "tcp_answers",
    rules: [
      hook("filter", "prerouting", -190),
      `iifname != ${VETH_NAME} return`,
      ...FAMILIES.map(
        (family) => `tcp flags & (syn | ack) == syn | ack update @servers${family} { ${FAMILY[family].ip} saddr }`,
      ),
      "tcp flags & rst == rst ct state invalid goto unknown_server",
      "tcp flags & (rst | ack) == rst ct direction reply ct status & assured == 0 goto unknown_server",
    ],
  },
];

const IS_TRACE = `meta l4proto { icmp, ${ICMPV6} } @th,64,64 0x${TRACE_PAYLOAD}`;

/** Drops the answers to a trace's ping, which would follow the default route towards the client. A late answer has no conntrack entry. */
const TRACE_CHAINS: readonly Chain[] = [
  { name: "trace_sent", rules: [hook("filter", "output", -190), `${IS_TRACE} ct label set ${LABEL.traced}`] },
  {
    name: "trace_answered",
    rules: [
      hook("filter", "postrouting", FIRST),
      `ct direction reply ct label ${LABEL.traced} drop`,
      `ct state invalid ${IS_TRACE} drop`,
    ],
  },
];

/** Sends a server's answer from another port into the veth, to the client that asked. nftables/udp-answers.ts explains why. */
const UDP_ANSWER_CHAINS: readonly Chain[] = [
  {
    name: "udp_asked",
    rules: [
      hook("filter", "postrouting", LAST),
      `ct state new meta l4proto udp ct label ${LABEL.fromVeth} oifname != ${VETH_NAME} update @${HOST_CLIENTS} { ${REQUEST_KEY} : ct original ip saddr } update @${HOST_REQUESTS} { ${REQUEST_KEY} }`,
    ],
  },
  {
    // After the host's own port forwards, which win.
    name: "udp_answered",
    rules: [
      hook("nat", "prerouting", -90),
      `iifname ${VETH_NAME} return`,
      // A masqueraded request may have the port of a program on this host. That program keeps its datagrams.
      "meta l4proto udp fib daddr type local socket transparent 0 return",
      `meta l4proto udp ${ANSWER_KEY} @${HOST_REQUESTS} ct label set ${LABEL.toVeth} dnat ip to ${ANSWER_KEY} map @${HOST_CLIENTS}`,
    ],
  },
];
