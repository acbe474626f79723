import { contains, without } from "@arctic/core/match";
import { type Cidr, formatCidr, parseCidr } from "../../../base/addresses/cidr.ts";
import type { Leg } from "../../contract/legs.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { type HostRoute, uplinksOf } from "../../desired/host-info.ts";
import { HOST_MARK, LABEL } from "../../desired/mark.ts";
import { INNER_ADDRESS, VETH } from "../../desired/veth.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn, type Chain, expiring, FAMILIES, FAMILY, setOf } from "../../nftables/nft-objects.ts";
import type { Captures } from "../routing/captures.ts";
import { linkSet, OUR_LINKS, setMark, VETH_NAME } from "./expressions.ts";
import { clusterTraffic } from "./leak-guard.ts";
import { step } from "./stages.ts";

/**
 * Handles the replies that the return path misses. An exit has no routes to the clients of a service, so the return
 * path relies on connection tracking, and a reply without a conntrack entry would take the default route. These steps
 * recognise such a reply by its addresses. The clients of rules do not need them, because the host captures all packets
 * to those clients.
 */

/** The two ends of a service's route. An end is undefined if it covers all addresses. */
interface Ends {
  readonly servers: Cidr | undefined;
  readonly clients: Cidr | undefined;
}

const IS_UNKNOWN = "ct state new,invalid,untracked";

/** Drops the packets of exits that would leave through an uplink because they have no conntrack entry. */
export function replyGuard(table: RouteTable, routes: readonly HostRoute[]): Chain[] {
  const uplinks = uplinksOf({ routes });
  const exits = table.legsBy("exit");
  if (exits.length === 0 || uplinks.size === 0) return [];
  const isHub = exits.length < table.legs.length;
  const services = table.serviceExits;
  const transparent = services.filter(({ fullyTransparent }) => fullyTransparent).flatMap(endsOf);
  // A hub keeps the client's address in either mode.
  const throughHub = isHub ? services.filter(({ fullyTransparent }) => !fullyTransparent).flatMap(endsOf) : [];
  const toClients = [
    ...transparent.flatMap((ends) => toUnroutedClients(ends, routes)),
    ...throughHub.flatMap((ends) => toUnroutedClients(ends, routes)).map((match) => `iifname ${VETH_NAME} ${match}`),
  ];
  const mayBeReplies = [...(isHub ? [`iifname ${VETH_NAME}`] : []), ...transparent.flatMap(matchOf)];
  return [
    { name: "stray_segment", rules: dropping(mayBeReplies) },
    step(
      "reply_guard",
      [
        // NAT skips such a packet, so it would leave with the client's private address.
        `ct state invalid iifname ${VETH_NAME} ether saddr ${VETH.masqueraded.mac} drop`,
        // These packets cannot be replies.
        "tcp flags & (syn | ack) == syn return",
        "icmp type echo-request return",
        "icmpv6 type echo-request return",
        ...dropping(toClients),
        // If a route does not name its clients, addresses cannot distinguish a reply from the servers' other traffic.
        "ct state invalid goto stray_segment",
        "ct state new meta l4proto tcp goto stray_segment",
      ],
      `${IS_UNKNOWN} oifname ${linkSet(uplinks)}`,
    ),
  ];
}

/**
 * Sends the replies of transparent services into the veth if the host's owner exempts them from connection tracking.
 * Requests are always tracked, because setting their zone overrides `notrack`. A route need not name its clients, so a
 * set records the client and the server of each request for which conntrack has seen no reply.
 */
export function untrackedReturnParts(
  serviceExits: readonly Leg[],
  routes: readonly HostRoute[],
  captures: Captures,
): TableParts {
  const services = serviceExits.filter(({ fullyTransparent }) => fullyTransparent);
  if (services.length === 0) return { sets: [], chains: [] };
  const toNamedClients = new Set(services.flatMap(endsOf).flatMap((ends) => toUnroutedClients(ends, routes)));
  const remembered = FAMILIES.map(
    (family) => `${FAMILY[family].ip} daddr . ${FAMILY[family].ip} saddr @clients${family}`,
  );
  const remember = FAMILIES.map(
    (family) => `update @clients${family} { ${FAMILY[family].ip} saddr . ${FAMILY[family].ip} daddr }`,
  );
  const intoVeth = setMark(HOST_MARK.veth);
  return {
    sets: FAMILIES.map((family) =>
      setOf(`clients${family}`, `${FAMILY[family].type} . ${FAMILY[family].type}; ${expiring("2m")}`, []),
    ),
    chains: [
      step(
        "untracked_return",
        [
          ...remember.map((statement) => `iifname ${VETH_NAME} ether saddr != ${VETH.masqueraded.mac} ${statement}`),
          "ct state new,invalid return",
          ...clusterTraffic(captures, "forwarded"),
          ...[...remembered, ...toNamedClients].map((match) => `${match} fib daddr type != local ${intoVeth} return`),
        ],
        IS_UNKNOWN,
      ),
      step(
        "own_untracked_return",
        [...clusterTraffic(captures, "own"), ...remembered.map((match) => `${match} ${intoVeth}`)],
        "ct state untracked",
      ),
      // A second safeguard, in case another program has removed the routing rules.
      step(
        "untracked_routed",
        [...clusterTraffic(captures, "own"), ...dropping(remembered)],
        `ct state untracked oifname != ${OUR_LINKS}`,
      ),
    ],
  };
}

function endsOf({ routes, interface: own }: Leg): Ends[] {
  const named = (text = ""): Cidr | undefined => {
    const network = parseCidr(text);
    return network?.prefix === 0 ? undefined : network;
  };
  return [
    ...routes.map(({ source_cidr, dest_cidr }) => ({ servers: named(dest_cidr), clients: named(source_cidr) })),
    ...(own?.networks ?? []).map((network) => ({ servers: undefined, clients: named(network) })),
  ];
}

/** Matches the packets from the servers to the clients. Empty if neither end is named. */
function matchOf({ servers, clients }: Ends): string[] {
  const sides = [...sideOf("saddr", servers), ...sideOf("daddr", clients)];
  return sides.length === 0 ? [] : [sides.join(" ")];
}

/**
 * Like `matchOf`, but only for named clients, and without clients to which the host has its own route that is at least
 * as specific.
 */
function toUnroutedClients({ servers, clients }: Ends, routes: readonly HostRoute[]): string[] {
  if (clients === undefined) return [];
  const routed = routes.map(({ network }) => network).filter((network) => contains(clients, network));
  return addressIn("daddr", without(clients, routed)).map((to) => [...sideOf("saddr", servers), to].join(" "));
}

const sideOf = (side: "saddr" | "daddr", network: Cidr | undefined): string[] =>
  network === undefined ? [] : [`${FAMILY[network.family].ip} ${side} ${formatCidr(network)}`];

const dropping = (matches: readonly string[]): string[] => [...new Set(matches)].map((match) => `${match} drop`);

/**
 * Translates the source of a service's masqueraded TCP to the host's own programs. Such a program needs a route to its
 * client, which the host has only for the networks of other sites.
 */
export function hostClientStep({ serviceExits }: RouteTable, { foreign }: Captures): Chain[] {
  const networks = addressIn("saddr", foreign).map((match) => `${match} return`);
  const translations = FAMILIES.map(
    (family) => `ct label ${LABEL.masqueraded} meta l4proto tcp snat ${FAMILY[family].ip} to ${INNER_ADDRESS[family]}`,
  );
  return serviceExits.every((leg) => leg.fullyTransparent)
    ? []
    : [step("veth_to_host", [...networks, ...translations])];
}
